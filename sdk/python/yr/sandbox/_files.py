"""The files of this machine, and copies between them and those of a sandbox. A sandbox's responses are not trusted."""

from __future__ import annotations

import os
import posixpath
import shutil
import stat
import warnings
from pathlib import Path
from typing import Any, Callable

from yr.err_type import ErrorCode
from yr.exception import YRRuntimeError

CHUNK = 8 << 20  # bytes of a file that travel at once

Side = Callable[..., Any]  # calls a method of Files by its name
Entry = dict[str, Any]  # has name, mode with the file's type, modified_time, and the target of a link


class Files:
    """Files of this machine. A relative path begins at ``working_dir``."""

    working_dir = "."

    def read(self, path: str, offset: int = 0, size: int = CHUNK) -> bytes:
        """A part of a file."""
        with open(self._at(path), "rb") as file:
            file.seek(offset)
            return file.read(size)

    def write(self, path: str, data: bytes, append: bool = False, mode: int | None = None) -> None:
        """Write or add to a file; directories above it are made."""
        where = self._at(path)
        where.parent.mkdir(parents=True, exist_ok=True)
        with open(where, "ab" if append else "wb") as file:
            file.write(data)
        if mode is not None:
            where.chmod(mode)

    def make_directory(self, path: str) -> None:
        """Make a directory, and those above it."""
        self._at(path).mkdir(parents=True, exist_ok=True)

    def remove(self, path: str) -> None:
        """Remove a file, or a directory with its contents, if it exists."""
        where = self._at(path)
        if where.is_dir() and not where.is_symlink():
            shutil.rmtree(where)
        else:
            where.unlink(missing_ok=True)

    def rename(self, old: str, new: str) -> None:
        """Rename a file or a directory."""
        self._at(old).rename(self._at(new))

    def kind(self, path: str) -> str:
        """``"file"``, ``"directory"`` or, if there is nothing, the empty text."""
        where = self._at(path)
        return "directory" if where.is_dir() else "file" if where.exists() else ""

    def entry(self, path: str) -> Entry:
        """Describe a file. A link has the mode of its target, if that exists."""
        where = self._at(path)
        status, link = where.lstat(), os.readlink(where) if where.is_symlink() else ""
        mode = (where.stat() if os.path.exists(where) else status).st_mode
        return {"name": where.name, "mode": mode, "modified_time": status.st_mtime, "link": link}

    def entries(self, path: str) -> list[Entry]:
        """Describe the files in a directory."""
        return [self.entry(f"{path}/{name}") for name in os.listdir(self._at(path))]

    def make_link(self, path: str, target: str) -> None:
        """Make a symbolic link."""
        self._at(path).symlink_to(target)

    def set_attributes(self, path: str, mode: int, modified: float) -> None:
        """Set permissions, and the time of modification unless it is 0."""
        self._at(path).chmod(mode)
        if modified:
            os.utime(self._at(path), (modified, modified))

    def _at(self, path: str) -> Path:
        return Path(self.working_dir, path)


def local(method: str, *args: Any) -> Any:
    """The side of this machine."""
    return getattr(Files(), method)(*args)


def _refuse(message: str) -> YRRuntimeError:
    return YRRuntimeError(code=ErrorCode.ERR_PARAM_INVALID, message=message)


class Copy:
    """One copy into a sandbox or out of it. Below its destination, a download never writes through a link."""

    def __init__(self, sandbox: Side, upload: bool, verbatim: bool) -> None:
        self._source: Side = local if upload else sandbox
        self._target: Side = sandbox if upload else local
        self._upload, self._verbatim = upload, verbatim
        try:
            self._knows_links = "mode" in sandbox("entry", "/")
        except Exception as e:
            if "entry" not in str(e):  # the instance of a node up to 0.3.0 has no such method
                raise
            self._knows_links = False
        if verbatim and not self._knows_links:
            raise _refuse("verbatim needs a sandbox that an upgraded node has started")

    def run(self, src: str, dst: str) -> None:
        """Copy a file or a directory, into ``dst`` if that is a directory."""
        if not self._source("kind", src):
            raise FileNotFoundError(f"{src} does not exist {'on this machine' if self._upload else 'in the sandbox'}")
        only_contents = self._verbatim and src.endswith("/.")
        if not only_contents and (dst.endswith("/") or self._target("kind", dst) == "directory"):
            dst = posixpath.join(dst, Path(src).name)
        self._copy(src or ".", dst or ".", self._follow(src), depth=0)

    def _follow(self, path: str) -> Entry:
        """Describe what a path leads to. The time is 0 if it is unknown."""
        if self._upload or self._knows_links:
            return {**self._source("entry", path), "link": ""}
        kind = stat.S_IFDIR if self._source("kind", path) == "directory" else stat.S_IFREG
        return {"mode": kind, "modified_time": 0, "link": ""}

    def _entries(self, path: str) -> list[Entry]:
        if self._upload or self._knows_links:
            return list(self._source("entries", path))
        return [{**item, **self._follow(item["path"])} for item in self._source("list_files", path)["items"]]

    def _copy(self, src: str, dst: str, entry: Entry, depth: int) -> None:
        mode, existed = entry["mode"] & 0o777, False
        if entry["link"]:
            self._target("make_link", dst, entry["link"])
            return
        if stat.S_ISDIR(entry["mode"]):
            existed = self._copy_directory(src, dst, depth)
        elif stat.S_ISREG(entry["mode"]) or depth == 0:
            self._copy_file(src, dst, mode)
        else:
            warnings.warn(f"{src} is a socket, a pipe or a device, and was not copied", stacklevel=2)
            return
        if self._verbatim and not existed:
            self._target("set_attributes", dst, mode, entry["modified_time"])

    def _copy_file(self, src: str, dst: str, mode: int) -> None:
        offset, is_last = 0, False
        while not is_last:
            part = bytes(self._source("read", src, offset))
            is_last = len(part) < CHUNK
            current_mode = mode if is_last else mode | stat.S_IWUSR
            self._target("write", dst, part, offset > 0, current_mode if self._upload else None)
            offset += len(part)
        if not self._upload and mode & stat.S_IXUSR and os.path.isfile(dst):
            own = os.stat(dst).st_mode  # follows the umask; whoever may read may also execute
            os.chmod(dst, own | (own & 0o444) >> 2)

    def _copy_directory(self, src: str, dst: str, depth: int) -> bool:
        """Return whether the destination had files before."""
        self._target("make_directory", dst)
        can_list = self._knows_links or not self._upload
        present = {entry["name"]: entry for entry in self._target("entries", dst)} if can_list else {}
        for name, listed in {str(entry["name"]): entry for entry in self._entries(src)}.items():
            if "/" in name or name in ("", ".", ".."):
                raise _refuse(f"the sandbox has listed the invalid name {name!r:.80}")
            source, target = f"{src}/{name}", f"{dst}/{name}"
            entry = self._resolve_link(source, listed, depth) if listed["link"] else listed
            if name in present:
                self._make_room(target, present[name], entry)
            self._copy(source, target, entry, depth + 1)
        return bool(present)

    def _resolve_link(self, path: str, entry: Entry, depth: int) -> Entry:
        """Return a link that can be kept, or else what it leads to."""
        parts = [part for part in entry["link"].split("/") if part != "."]
        ups = parts.count("..")
        stays_inside = not entry["link"].startswith("/") and ups <= depth and ".." not in parts[ups:]
        if self._verbatim or (stays_inside and self._knows_links):
            return entry
        if self._upload and self._knows_links and stat.S_ISLNK(entry["mode"]):
            return entry
        if stat.S_ISREG(entry["mode"]) or (self._upload and stat.S_ISDIR(entry["mode"])):
            return {**entry, "link": ""}
        raise _refuse(f"{path} is a link out of the copied directory, to no file; pass verbatim=True to keep the link")

    def _make_room(self, path: str, old: Entry, new: Entry) -> None:
        is_directory = stat.S_ISDIR(new["mode"]) and not new["link"]
        if stat.S_ISDIR(old["mode"]) and not old["link"]:
            if not is_directory:
                raise _refuse(f"{path} is a directory, and would be replaced by a file or a link; remove it first")
        elif stat.S_ISDIR(old["mode"]) and is_directory and self._upload:
            return  # a link, as /lib in most images
        elif old["link"] or new["link"] or not old["mode"] & stat.S_IWUSR:
            self._target("remove", path)
