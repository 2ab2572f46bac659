"""Prints what `yr doctor` asks of an interpreter. It does not import yr, which may be broken."""

import base64
import ctypes  # noqa: F401  # workers need it, and a Python built without libffi fails here
import hashlib
import importlib.util
import json
import os
import platform
import sys

OLDEST = (3, 9)


def _origin(module: str) -> str:
    spec = importlib.util.find_spec(module)
    return os.path.realpath(spec.origin) if spec and spec.origin else ""


def _is_intact(path: str, recorded: str) -> bool:
    algorithm, _, digest = recorded.partition("=")
    try:
        with open(path, "rb") as file:
            found = hashlib.new(algorithm, file.read()).digest()
    except OSError:
        return False
    return base64.urlsafe_b64encode(found).decode().rstrip("=") == digest


def _installation() -> "dict[str, object]":
    import csv
    from importlib import metadata

    def files(package: metadata.Distribution) -> "dict[str, str]":
        # Distribution.files leaves out what is missing.
        root, rows = str(package.locate_file("")), csv.reader((package.read_text("RECORD") or "").splitlines())
        return {os.path.normpath(os.path.join(root, row[0])): row[1] for row in rows if len(row) > 1 and row[1]}

    try:
        package = metadata.distribution("openyuanrong")
    except metadata.PackageNotFoundError:
        return {}
    ours, first = files(package), str(package.locate_file("yr/__init__.py"))
    sharing = {other.metadata["Name"] for other in metadata.distributions() if ours.keys() & files(other).keys()}
    return {
        "installed": os.path.realpath(first) if first in ours else "",
        "changed": sorted(path for path, recorded in ours.items() if not _is_intact(path, recorded)),
        "rivals": sorted(sharing - {"openyuanrong"}),
    }


too_old = sys.version_info < OLDEST
about = {
    "path": sys.executable,
    "version": platform.python_version(),
    "too_old": too_old,
    "missing": [name for name in ("cloudpickle", "msgpack") if not _origin(name)],
    "imported": _origin("yr"),
}
print(json.dumps(about if too_old else {**about, **_installation()}))
