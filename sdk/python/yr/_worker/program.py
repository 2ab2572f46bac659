"""Prepares a worker whose program runs on another machine, and describes how the two environments differ."""

from __future__ import annotations

import importlib.util
import json
import os
import pickle
import sys
import traceback
import types
from typing import Any

_EXIT_MISSING_IMPORTS = 78  # agent/launch/uploads.go
_MAX_NAMED = 10
_UNPICKLING = frozenset(("__setstate__", "decode_args"))  # names of functions


def prepare() -> None:
    """Make the program's modules importable. If a package is missing, exit so that another node is used."""
    if folder := os.environ.pop("YR_PROGRAM_MODULES", ""):
        _install(folder)
    required = json.loads(os.environ.pop("YR_PROGRAM_IMPORTS", "") or "{}")
    if missing := [f"{name} {version}".strip() for name, version in required.items() if _locations(name) is None]:
        advice = "install that there, or name it in runtime_env's pip or uv"
        print(f"{_here()} lacks what the program has: {', '.join(missing)}; {advice}", file=sys.stderr, flush=True)
        os._exit(_EXIT_MISSING_IMPORTS)


def _install(folder: str) -> None:
    import msgpack

    with open(os.path.join(folder, "sources"), "rb") as file:
        sources = msgpack.unpackb(file.read(), unicode_errors="surrogateescape")
    packages: dict[str, dict[str, Any]] = {}
    for name, source in sources.items():
        packages.setdefault(name.partition(".")[0], {})[name] = source
    used = {}
    for top, own in packages.items():
        # A copy at another path was installed or uploaded on purpose, and has its data files and compiled parts.
        found = _locations(top)
        if not found or any(path.startswith(found) and not _has(path, text) for path, text in own.values()):
            used.update(own)
    if used:
        from yr._base.modules import Finder

        sys.meta_path.insert(0, Finder(used))


def _has(path: str, text: bytes) -> bool:
    try:
        with open(path, "rb") as file:
            return file.read() == text
    except OSError:
        return False


def _locations(name: str) -> tuple[str, ...] | None:
    """Return where this worker finds a top-level module, or None."""
    try:
        spec = importlib.util.find_spec(name)
    except (ImportError, ValueError):
        return ()
    return tuple(spec.submodule_search_locations or [spec.origin or ""]) if spec else None


def _here() -> str:
    return f"node {os.environ.get('NODE_ID', '')} (Python {sys.version.split()[0]} at {sys.executable})"


def differences(assignment: dict[str, Any] | None, error: BaseException) -> str:
    """Name this node, and the packages whose versions may explain an error of an import or of unpickling."""
    from yr._programs.shipping.imports import versions

    options = (assignment or {}).get("options") or {}
    program = json.loads(options.get("runtime_env") or "{}").get("program", {})
    theirs, ours = {**program.get("versions", {}), **program.get("imports", {})}, versions()
    if isinstance(error, ModuleNotFoundError) and error.name:
        ours = {error.name: "missing", **ours}
    differing = [
        f"{name} is {version or 'installed'} here and {theirs[name] or 'installed'} in the program"
        for name, version in ours.items()
        if theirs.get(name, version) != version
    ]
    return "; ".join([f"on {_here()}", *differing[:_MAX_NAMED]])


def note_differences(assignment: dict[str, Any] | None, error: BaseException) -> None:
    """Add the :func:`differences` to the notes of an import or unpickling error, unless a worker has done so."""
    if not _is_of_loading(error):
        return
    notes = vars(error).setdefault("__notes__", [])
    if not any(str(note).startswith("on node ") for note in notes):
        notes.append(differences(assignment, error))


def _is_of_loading(error: BaseException) -> bool:
    if type(error) is AttributeError and str(error).startswith("Can't get attribute"):
        return True
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    lacks_global = type(error) is AttributeError and isinstance(getattr(error, "obj", None), types.ModuleType)
    if lacks_global and frames and frames[-1].f_globals.get("__name__", "").startswith("yr._"):
        return True  # newer Pythons unpickle with this ordinary error, and have no frame of their own
    names = (frame.f_code.co_name for frame in frames)
    return isinstance(error, (ImportError, pickle.UnpicklingError)) or not _UNPICKLING.isdisjoint(names)
