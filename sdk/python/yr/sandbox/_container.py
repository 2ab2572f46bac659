"""A sandbox with an image, which need not have Python, through the node's sandbox API. No response is trusted."""

from __future__ import annotations

import base64
import contextlib
import json
import posixpath
import secrets
import threading
import warnings
from http import HTTPStatus
from typing import Any
from urllib.parse import quote, urlencode

from yr._core.transport.http import Connection
from yr.decorator.instance_proxy import instance
from yr.exception import YRRuntimeError
from yr.runtime_holder import global_runtime
from yr.sandbox._files import CHUNK
from yr.sandbox.instance import matches

_SANDBOXES = "/api/sandbox/v1/sandboxes"
_KEEP_ALIVE = 15  # seconds between two signs that a program still has a sandbox
_PROXY_IDLE = 60  # seconds by which a container outlives a proxy that was killed
_DELETE_TIMEOUT = 30
_MAX_RESPONSE = 128 << 20
_ANY_DEPTH = 4096

IMAGE_WORKDIR = "$WORKDIR"  # as a working directory: that of the image
PENDING = "pending"  # as a handle: an unpickled object adds its own at its first use
_SOLE_OWNER = "owner"  # as a handle: a node up to 0.3.0 counts none, so the creator deletes the sandbox
_holding = threading.Lock()


class _Failed(YRRuntimeError, OSError):
    """An action has failed in the sandbox."""


class _NotFound(_Failed, FileNotFoundError):
    """A file, or the sandbox, does not exist."""


class _Forbidden(YRRuntimeError):
    """The program may not use a route."""


def _request(method: str, path: str, body: bytes = b"", **headers: str) -> bytes:
    runtime = global_runtime.get_runtime()
    with contextlib.closing(Connection(runtime.session.path, _DELETE_TIMEOUT if method == "DELETE" else None)) as api:
        api.request(method, path, body, {"X-Tenant-Id": runtime.tenant, **headers})
        response = api.getresponse()
        data = response.read(_MAX_RESPONSE + 1)
    if response.status == HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE:
        return b""
    if response.status >= HTTPStatus.BAD_REQUEST:
        errors: dict[int, type[YRRuntimeError]] = {HTTPStatus.NOT_FOUND: _NotFound, HTTPStatus.FORBIDDEN: _Forbidden}
        error = errors.get(response.status, YRRuntimeError)
        raise error(data[:2000].decode(errors="replace").strip())
    if len(data) > _MAX_RESPONSE:
        raise YRRuntimeError(f"the sandbox has sent more than {_MAX_RESPONSE >> 20} MiB; keep fewer files in it")
    if response.length:
        raise YRRuntimeError("the sandbox's response was cut off; try again")
    return data


def find(name: str) -> dict[str, Any] | None:
    """Describe the sandbox with an ID or a name, if it exists and has an image."""
    try:
        view: dict[str, Any] = json.loads(_request("GET", f"{_SANDBOXES}/{quote(name, safe='')}"))
    except FileNotFoundError:
        return None
    return view if view["class"] == "yr.sandbox.Container" else None


def _open_envelope(response: bytes) -> Any:
    return json.loads(base64.b64decode(json.loads(response)["data"]))


def _hold(sandbox_id: str) -> tuple[str, str]:
    """Return a new handle, or "" if the sandbox counts none, and the working directory that it was created with."""
    handle = secrets.token_hex(12)
    try:
        holding = json.loads(_request("PUT", f"{_SANDBOXES}/{sandbox_id}/handles/{handle}"))
    except (_NotFound, _Forbidden):  # a node up to 0.3.0 has no such route; the next request reports any other cause
        return "", ""
    return handle if holding["held"] else "", holding["workingDir"]


class Lifetime:
    """Releases a sandbox's handle when the program ends, and can keep its idle timeout from passing until then."""

    def __init__(self, container: Container, keep_alive: bool) -> None:
        self._container, self._over = container, threading.Event()
        global_runtime.before_end.add(self.terminate)
        if keep_alive:
            threading.Thread(target=self._keep_alive, name="yr-sandbox", daemon=True).start()

    def _keep_alive(self) -> None:
        while not self._over.wait(_KEEP_ALIVE):
            with contextlib.suppress(Exception):  # the user's next call reports a lasting failure
                self._container.keep_alive()

    def release(self) -> None:
        """Let the sandbox outlive the program."""
        self._over.set()
        global_runtime.before_end.discard(self.terminate)

    def terminate(self) -> None:
        """Release the handle, unless that is over or the handle belongs to the parent of this process."""
        if self.terminate in global_runtime.before_end:
            with contextlib.suppress(Exception):  # then its idle timeout and the retention apply
                self._container.release_handle()
            self.release()


class Container:
    """Has the methods of ``SandboxInstance`` that a ``Sandbox`` calls."""

    handle = ""  # that the node counts for this object, or _SOLE_OWNER or PENDING; empty: none

    def __init__(
        self, spec: dict[str, Any], working_dir: str | None, sandbox_id: str = "", temporary: bool = False
    ) -> None:
        """Create or open a sandbox, unless an ID is given. A temporary one is deleted with its last handle."""
        self._spec, self.id = spec, sandbox_id
        if not sandbox_id:
            handle = secrets.token_hex(12) if temporary else ""
            body = json.dumps({**spec, "handle": handle, "workingDir": working_dir and str(working_dir)})
            created = _open_envelope(_request("POST", _SANDBOXES, body.encode()))
            self.id = created["sandboxId"]
            if created.get("held"):
                self.handle = handle
            elif temporary and not spec.get("name"):
                self.handle = _SOLE_OWNER
        if working_dir == IMAGE_WORKDIR:
            working_dir = self._invoke("describe").get("workdir")
            if not working_dir:
                self.release_handle()
                raise YRRuntimeError("image_workdir needs a sandbox that an upgraded node has started")
        self._dir = posixpath.join("/", working_dir or "/tmp/yr_sandbox")
        self.make_directory(".")

    def release_handle(self) -> None:
        handle, self.handle = self.handle, ""
        if handle == _SOLE_OWNER:
            self.delete()
        elif handle not in ("", PENDING):
            _request("DELETE", f"{_SANDBOXES}/{self.id}/handles/{handle}")

    def __call__(self, method: str, *args: Any) -> Any:
        if self.handle == PENDING:
            with _holding:
                if self.handle == PENDING:
                    self.handle, _ = _hold(self.id)
        return getattr(self, method)(*args)

    def arguments(self) -> tuple[dict[str, Any], str, str]:
        """Return what makes another handle of this sandbox."""
        return self._spec, self._dir, self.id

    def delete(self) -> None:
        with contextlib.suppress(FileNotFoundError):
            _request("DELETE", f"{_SANDBOXES}/{self.id}")

    def pause(self, seconds: int) -> None:
        paused = _request("POST", f"{_SANDBOXES}/{self.id}/pause", json.dumps({"ttlSeconds": seconds}).encode())
        if warning := _open_envelope(paused).get("warning"):
            warnings.warn(f"sandbox {self.id} is paused, but {warning}", stacklevel=3)

    def keep_alive(self) -> None:
        self._invoke("keepalive")

    def attach(self, argv: list[str], terminal: str, rows: int, columns: int, options: dict[str, Any]) -> str:
        cwd, env = self._at(options.get("cwd") or "."), options.get("env")
        passed = {key: options.get(key) for key in ("timeout", "no_stdin")}
        return str(self._invoke("attach.start", argv=argv, cwd=cwd, envs=env, **passed)["number"])

    def tell(self, number: str, data: bytes, close: bool, kill: bool, rows: int, columns: int) -> int:
        encoded = base64.b64encode(data).decode()
        return max(
            0, int(self._invoke("attach.input", command_id=number, data=encoded, close=close, kill=kill)["written"])
        )

    def hear(self, number: str) -> dict[str, Any]:
        news = self._invoke("attach.output", command_id=number)
        return {key: value if key == "exit_code" else base64.b64decode(value) for key, value in news.items()}

    def remove(self, path: str) -> None:
        self._invoke("file.remove", path=self._at(path))

    def rename(self, old: str, new: str) -> None:
        self._invoke("file.rename", old_path=self._at(old), new_path=self._at(new))

    def _invoke(self, action: str, **args: Any) -> Any:
        body = json.dumps({"action": action, "args": args}).encode()
        result = json.loads(_request("POST", f"/direct/{self.id}/invoke", body))
        if error := result.get("error"):
            raise (_NotFound if "no such file" in error else _Failed)(error)
        return result

    def _at(self, path: str) -> str:
        return posixpath.normpath(posixpath.join(self._dir, path))

    def _url(self, route: str, path: str, **query: str) -> str:
        return f"/direct/{self.id}/{route}?{urlencode({'path': self._at(path), **query})}"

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

    def entry(self, path: str) -> Any:
        return self._invoke("file.stat", path=self._at(path))

    def entries(self, path: str) -> Any:
        return self._invoke("file.list", path=self._at(path), depth=1)["entries"]

    def make_link(self, path: str, target: str) -> None:
        self._invoke("file.link", path=self._at(path), data=target)

    def set_attributes(self, path: str, mode: int, modified: float) -> None:
        self._invoke("file.set_attributes", path=self._at(path), mode=mode, modified_time=modified)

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


def open_existing(sandbox_id: str, working_dir: str | None, from_last_pause: bool) -> Container:
    """See ``yr.sandbox.connect``."""
    if from_last_pause:
        _request("POST", f"{_SANDBOXES}/{sandbox_id}/resume?fromLastPause=true")
    handle, stored_dir = _hold(sandbox_id)
    container = Container({}, working_dir or stored_dir, sandbox_id)
    container.handle = handle
    return container


def take_over(spec: dict[str, Any], working_dir: str, sandbox_id: str) -> Container:
    """Return the sandbox of ``ContainerProxy.hand_over``, with the proxy's handle."""
    handle = spec.pop("handle", _SOLE_OWNER)
    container = Container(spec, working_dir, sandbox_id)
    container.handle = handle
    return container


@instance
class ContainerProxy(Container):
    """A sandbox as an instance, for what needs one: references to results, checkpoints, and SDKs of 0.2.0."""

    def __init__(self, spec: dict[str, Any], working_dir: str | None, sandbox_id: str = "") -> None:
        self._open(spec, working_dir, sandbox_id)

    def _open(self, spec: dict[str, Any], working_dir: str | None, sandbox_id: str = "") -> None:
        spec = {**spec, "name": "", "idleTimeoutSeconds": _PROXY_IDLE}
        Container.__init__(self, spec, working_dir, sandbox_id, temporary=True)
        self._lifetime = None if sandbox_id else Lifetime(self, keep_alive=True)

    def __yr_shutdown__(self, grace_period_second: int) -> None:
        if self._lifetime:
            self._lifetime.terminate()

    def hand_over(self) -> tuple[dict[str, Any], str, str]:
        """Leave the sandbox to the caller."""
        if self._lifetime:
            self._lifetime.release()
        return {**self._spec, "handle": self.handle}, self._dir, self.id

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
