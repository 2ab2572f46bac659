"""Which path a copy or a move takes where, and which moves would lose a file. Nothing here changes a file."""

from __future__ import annotations

import errno
from typing import Any

from fsspec import AbstractFileSystem

Pair = tuple[str, str]  # a source and its target
_WITHOUT_CONTENTS = "a directory would move without its contents; move it alone, with recursive=True"


def plan_copy(fs: AbstractFileSystem, source: Any, target: Any, recursive: bool, maxdepth: int | None) -> list[Pair]:
    """Return the files and directories that fsspec would copy on a local disk."""
    if isinstance(source, list) and isinstance(target, list) and len(source) != len(target):
        raise OSError(errno.EINVAL, f"{len(source)} sources have {len(target)} targets; give one target for each")
    dry_run = _DryRun(fs)
    if isinstance(target, str):
        target = "/" + target.removeprefix("yr://")
    AbstractFileSystem.copy(dry_run, source, target, recursive=recursive, maxdepth=maxdepth)
    return dry_run.pairs


def plan_move(fs: AbstractFileSystem, source: Any, target: Any, recursive: bool, maxdepth: int | None) -> list[Pair]:
    """Return the pairs of the same copy, or raise ``OSError`` if removing their sources afterward is not a move."""
    pairs = plan_copy(fs, source, target, recursive, maxdepth)
    if isinstance(source, str) and not recursive and fs.isdir(source):
        raise _refusal(source, target, _WITHOUT_CONTENTS, errno.ENOTEMPTY)
    types = {old: fs.info(old)["type"] for old, _ in pairs}
    origins: dict[str, str] = {}  # of files, by target
    for old, new in pairs:
        if types[old] == "file" and origins.setdefault(new, old) != old:
            raise _refusal(old, new, f"{origins[new]!r} has the same target; give each file its own")
    for old, new in pairs:
        if old == new:
            continue
        if types.get(new) == "file":
            raise _refusal(old, new, "the target is also a source; move it away first")
        if types[old] == "file":
            continue
        if not old or new.startswith(f"{old}/"):
            raise _refusal(old, new, "a directory would move into itself; choose a target outside it")
        if not isinstance(source, str) and maxdepth is None and not set(fs.find(old)) <= types.keys():
            raise _refusal(old, new, _WITHOUT_CONTENTS, errno.ENOTEMPTY)
    return pairs


class _DryRun:
    """Stands in for the file system in fsspec's ``copy``, and records the pairs."""

    def __init__(self, fs: AbstractFileSystem) -> None:
        self._fs = fs
        self.pairs: list[Pair] = []

    def __getattr__(self, name: str) -> Any:
        return getattr(self._fs, name)

    def expand_path(self, *args: Any, **options: Any) -> list[str]:
        # Without the slash, fsspec drops the name of a source in the root from its target.
        return [f"/{path}" for path in self._fs.expand_path(*args, **options)]

    def cp_file(self, source: str, target: str) -> None:
        self.pairs.append((self._fs._strip_protocol(source), self._fs._strip_protocol(target)))


def _refusal(source: str, target: str, reason: str, code: int = errno.EINVAL) -> OSError:
    return OSError(code, f"cannot move {source!r} to {target!r}: {reason}")
