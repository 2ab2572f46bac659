"""Stores files and folders of this machine as packages of the cluster."""

from __future__ import annotations

import hashlib
import io
import json
import os
import subprocess
import time
import zipfile
from pathlib import Path
from typing import Any, Callable
from urllib.parse import quote

from yr._core.transport.http import KeptConnection
from yr._programs.shipping import uv
from yr._programs.temporary import find_program
from yr.log import get_logger

_TIMEOUT = 120.0  # seconds
_LEADER_WAIT = 300.0  # seconds for which a required upload waits for the masters
_RETRY_PAUSE = 0.2  # seconds
_REPEATS = 3  # of a request whose connection ends
_NO_LEADER_CODES = (3002, 4002, 9010)


def store(where: Any, tenant: str, data: bytes, required: bool = False) -> str:
    """Upload a zip unless the tenant has it, and return its URI. Raises ``OSError``.

    A ``required`` upload waits for masters that the node cannot reach.
    """
    name = f"code-{hashlib.sha256(data).hexdigest()[:32]}.zip"
    target = f"/api/packages/ds/{name}?tenant={quote(tenant)}"
    connection = KeptConnection(where)
    deadline = time.monotonic() + _LEADER_WAIT
    try:
        while True:
            for method, body in ("GET", b""), ("PUT", data):
                status, response = _exchange(connection, method, target, body)
                if status == 200:
                    return f"ds://{name}"
            if not required or not _lacks_leader(status, response) or time.monotonic() > deadline:
                raise OSError(response.decode(errors="replace").strip())
            time.sleep(_RETRY_PAUSE)
    finally:
        connection.close()


def _exchange(connection: KeptConnection, method: str, target: str, body: bytes) -> tuple[int, bytes]:
    """Send a request, and again after a crash of the daemon. The next daemon accepts the new connection."""
    for _ in range(_REPEATS):
        try:
            return connection.exchange(method, target, "", body, _TIMEOUT)
        except ConnectionResetError:
            connection.close()
    return connection.exchange(method, target, "", body, _TIMEOUT)


def _lacks_leader(status: int, response: bytes) -> bool:
    """Return whether a node's response says that the masters have not responded to it."""
    try:
        return status in (503, 504) and json.loads(response)["code"] in _NO_LEADER_CODES
    except (ValueError, KeyError, TypeError):  # the response of a proxy
        return False


def zip_files(files: dict[str, bytes]) -> bytes:
    """Return a zip that depends only on the names and contents."""
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w") as archive:
        for name, data in sorted(files.items()):
            archive.writestr(zipfile.ZipInfo(name), data, zipfile.ZIP_DEFLATED, 1)
    return out.getvalue()


def zip_folder(path: str, *excludes: str) -> bytes:
    """Return the zip of a folder's contents, without what its .yrignore or the patterns list."""
    command = [find_program() or "yr", "pack", *(f"--exclude={pattern}" for pattern in excludes), path]
    done = subprocess.run(command, capture_output=True, check=False)
    message = done.stderr.decode(errors="replace").strip()
    if done.returncode:
        raise OSError(message)
    if message:
        get_logger().warning("%s: %s", path, message)
    return done.stdout


def zip_module(path: str, *excludes: str) -> bytes:
    """Return a zip from which a module, a package or the contents of a wheel can be imported."""
    name = os.path.basename(path)
    if not os.path.isdir(path):
        data = Path(path).read_bytes()
        return data if name.endswith((".whl", ".zip")) else zip_files({name: data})
    with zipfile.ZipFile(io.BytesIO(zip_folder(path, *excludes))) as folder:
        return zip_files({f"{name}/{file}": folder.read(file) for file in folder.namelist() if file[-1] != "/"})


def zip_project(pyproject: str) -> bytes:
    """Return the zip of the files from which uv builds an environment."""
    project = Path(pyproject)
    root = Path(uv.lock_folder(str(project.parent)))
    others = filter(Path.exists, (root / "uv.lock", root / "uv.toml"))
    return zip_files({file.name: file.read_bytes() for file in (project, *others)})


# By key of runtime_env.
PACKERS: dict[str, Callable[..., bytes]] = {"working_dir": zip_folder, "py_modules": zip_module, "uv": zip_project}
