"""The instance behind a ``Sandbox`` with an image, which need not have Python.

It runs outside of the container, and reaches it through the node's sandbox API. No response is trusted.
"""

from __future__ import annotations

import base64
import contextlib
import json
import os
import posixpath
import threading
from http import HTTPStatus
from typing import Any
from urllib.parse import urlencode

from yr._core.http import Connection
from yr.decorator.instance_proxy import instance
from yr.exception import YRRuntimeError
from yr.sandbox.instance import CHUNK, matches

_SANDBOXES = "/api/sandbox/v1/sandboxes"
_LEASE = 60  # seconds by which a container outlives a proxy that was killed
_MAX_RESPONSE = 128 << 20
_ANY_DEPTH = 4096


def _request(method: str, path: str, body: bytes = b"", **headers: str) -> bytes:
    with contextlib.closing(Connection(os.environ["YR_AGENT_SOCKET"], None)) as api:
        api.request(method, path, body, {"X-Tenant-Id": os.environ["YR_TENANT_ID"], **headers})
        response = api.getresponse()
        data = response.read(_MAX_RESPONSE + 1)
    if response.status == HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE:
        return b""
    if response.status >= HTTPStatus.BAD_REQUEST:
        error = FileNotFoundError if response.status == HTTPStatus.NOT_FOUND else YRRuntimeError
        raise error(data[:2000].decode(errors="replace").strip())
    if len(data) > _MAX_RESPONSE:
        raise YRRuntimeError(f"the sandbox has sent more than {_MAX_RESPONSE >> 20} MiB; keep fewer files in it")
    if response.length:
        raise YRRuntimeError("the sandbox's response was cut off; try again")
    return data


@instance
class ContainerProxy:
    """Has the methods of ``SandboxInstance`` that a ``Sandbox`` calls."""

    def __init__(self, spec: dict[str, Any], working_dir: str | None) -> None:
        self._open(spec, working_dir)

    def _open(self, spec: dict[str, Any], working_dir: str | None) -> None:
        self._spec, self._dir = spec, posixpath.join("/", working_dir or "/tmp/yr_sandbox")
        created = _request("POST", _SANDBOXES, json.dumps({**spec, "idleTimeoutSeconds": _LEASE}).encode())
        self._id = json.loads(base64.b64decode(json.loads(created)["data"]))["sandboxId"]
        self.make_directory(".")
        self._stopped = threading.Event()
        threading.Thread(target=self._keep_alive, name="yr-sandbox", daemon=True).start()

    def _keep_alive(self) -> None:
        while not self._stopped.wait(_LEASE / 4):
            with contextlib.suppress(Exception):  # the user's next call reports a lasting failure
                self._invoke("describe")

    def __yr_shutdown__(self, grace_period_second: int) -> None:
        self._stopped.set()
        with contextlib.suppress(FileNotFoundError):
            _request("DELETE", f"{_SANDBOXES}/{self._id}")

    def _invoke(self, action: str, **args: Any) -> Any:
        body = json.dumps({"action": action, "args": args}).encode()
        result = json.loads(_request("POST", f"/direct/{self._id}/invoke", body))
        if error := result.get("error"):
            raise (FileNotFoundError if "no such file" in error else OSError)(error)
        return result

    def _at(self, path: str) -> str:
        return posixpath.normpath(posixpath.join(self._dir, path))

    def _url(self, route: str, path: str, **query: str) -> str:
        return f"/direct/{self._id}/{route}?{urlencode({'path': self._at(path), **query})}"

    def execute(
        self, command: str | list[str], working_dir: str | None, env: dict[str, str] | None, timeout: float | None
    ) -> dict[str, Any]:
        argv = ["/bin/sh", "-c", command] if isinstance(command, str) else list(command)
        try:
            done = self._invoke("process.exec", argv=argv, cwd=self._at(working_dir or "."), envs=env, timeout=timeout)
        except OSError as e:
            return {"returncode": -1, "stdout": "", "stderr": str(e)}
        problem = done.get("error_message", "")
        cut = "\nthe output was truncated" if done["stdout_truncated"] or done["stderr_truncated"] else ""
        code = -1 if problem else done["exit_code"]
        return {"returncode": code, "stdout": done["stdout"], "stderr": done["stderr"] + problem + cut}

    def read(self, path: str, offset: int) -> bytes:
        return _request("GET", self._url("download", path), Range=f"bytes={offset}-{offset + CHUNK - 1}")

    def write(self, path: str, data: bytes, append: bool, mode: int | None = None) -> None:
        query = {"append": "1"} if append else {}
        if mode is not None:
            query["permissions"] = f"{mode:o}"
        _request("POST", self._url("upload", path, **query), data)

    def make_directory(self, path: str) -> None:
        self._invoke("file.make_dir", path=self._at(path))

    def kind(self, path: str) -> str:
        for suffix, kind in ("/.", "directory"), ("", "file"):
            if self._invoke("file.exists", path=self._at(path) + suffix)["exists"]:
                return kind
        return ""

    def list_files(
        self, path: str, recursive: bool = False, max_depth: int | None = None, files: bool = True, dirs: bool = True
    ) -> dict[str, Any]:
        depth = 1 if not recursive else _ANY_DEPTH if max_depth is None else max_depth + 2
        found = map(_describe, self._invoke("file.list", path=self._at(path), depth=depth)["entries"])
        return {"items": [item for item in found if (dirs if item["is_directory"] else files)]}

    def search_files(self, path: str, pattern: str, excluded: list[str] | None) -> dict[str, Any]:
        top, items = self._at(path), self.list_files(path, True)["items"]
        return {"items": [item for item in items if matches(posixpath.relpath(item["path"], top), pattern, excluded)]}

    def get_working_dir(self) -> str:
        return self._dir

    def cleanup(self) -> None:
        for item in self.list_files(".")["items"]:
            self._invoke("file.remove", path=item["path"])

    def get_internal_urls(self) -> dict[int, str]:
        return {}

    def __getstate__(self) -> dict[str, Any]:
        return {"spec": self._spec, "files": _request("GET", self._url("download", ".", type="tar"))}

    def __setstate__(self, state: dict[str, Any]) -> None:
        self._open(state["spec"], None)
        _request("POST", self._url("upload", ".", type="tar"), state["files"])


def _describe(entry: dict[str, Any]) -> dict[str, Any]:
    name, directory = str(entry["name"]), entry["type"] == "dir"
    if "/" in name or name == "..":  # a download would write outside of its target
        raise YRRuntimeError(f"the sandbox has listed the invalid name {name!r:.80}")
    kind = "directory" if directory else posixpath.splitext(name)[1]
    copied = {key: entry[key] for key in ("path", "size", "modified_time")}
    return {"name": name, "is_directory": directory, "type": kind, **copied}
