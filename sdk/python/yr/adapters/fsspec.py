"""An fsspec file system for ``yr://`` paths, whose files are durable keys. See docs/datasystem.md."""

from __future__ import annotations

import contextlib
import errno
import io
import logging
import os
import shutil
import sys
from datetime import datetime, timezone
from typing import Any

from fsspec import AbstractFileSystem, register_implementation
from fsspec.compression import compr
from fsspec.core import get_compression
from fsspec.spec import AbstractBufferedFile
from fsspec.utils import stringify_path

from yr._base import edition as _edition

from ._files import ABANDONED_SECONDS, DIRECTORY, FILE, MAIN_STREAM, PART_BYTES, Entry, Files, StreamWriter, normalize
from ._leases import Lease
from ._moves import plan_copy, plan_move
from ._unwinding import propagating_failure

_log = logging.getLogger(__name__)


class YrFileSystem(AbstractFileSystem):
    """Files that appear whole when they are closed. The storage options are the arguments of ``KVClient``.

    As in an object store, a directory exists if it was made or has files.

    A write has failed if its file is closed for an exception that goes on: by ``with``, in ``finally``, or in an
    ``except`` that always raises. An exception from before the file was opened does not count. When the cluster
    cannot answer, calls raise an ``OSError`` with ``EIO``, also ``exists`` and ``find``.

    Files are stored in parts of 8 MiB. A writer renews a lease in the background, so it may take any time. After an
    hour without a renewal, later writes of the tenant delete its parts, and a writer that was only suspended then
    fails with ``EIO``.

    Writing ``a/b`` does not check whether ``a`` is a file. ``ls`` fetches the names of all files below a directory,
    at any depth.
    """

    protocol = "yr"

    def __init__(self, **options: Any) -> None:
        super().__init__(**options)
        for_fsspec = ("use_listings_cache", "listings_expiry_time", "max_paths", "asynchronous")
        self._files = Files(**{name: value for name, value in options.items() if name not in for_fsspec})

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        if isinstance(path, list):
            return [cls._strip_protocol(each) for each in path]
        return normalize(stringify_path(path))

    def info(self, path: str, **kwargs: Any) -> dict[str, Any]:
        """Describe a path. The ``kind`` of a file is "file" or "checkpoint"."""
        path = self._strip_protocol(path)
        entry = self._files.entry(path)
        if path and not entry and not self._files.has_paths_below(path):
            raise _error(errno.ENOENT, path)
        return _describe(path, entry)

    def exists(self, path: str, **kwargs: Any) -> bool:
        """Return whether a path exists. Unlike fsspec's default, it raises if the cluster cannot tell."""
        return self._type(path) is not None

    def isfile(self, path: str) -> bool:
        """Return whether a path is a file or a checkpoint."""
        entry = self._files.entry(self._strip_protocol(path))
        return entry is not None and entry.kind != DIRECTORY

    def isdir(self, path: str) -> bool:
        """Return whether a path is a directory."""
        return self._type(path) == "directory"

    def modified(self, path: str) -> datetime:
        """Return when the last write of a file began."""
        return datetime.fromtimestamp(self.info(path).get("mtime", 0), timezone.utc)

    def ls(self, path: str, detail: bool = True, **kwargs: Any) -> list[Any]:
        """List a directory, or one file."""
        path = self._strip_protocol(path)
        found = self._below(path, maxdepth=1)
        if not found:
            info = self.info(path)
            found = {path: info} if info["type"] == "file" else {}
        return list(found.values() if detail else found)

    def find(
        self, path: str, maxdepth: int | None = None, withdirs: bool = False, detail: bool = False, **kwargs: Any
    ) -> Any:
        """List a tree with one listing. Unlike fsspec's default, it raises if the cluster cannot tell."""
        if maxdepth is not None and maxdepth < 1:
            raise ValueError("maxdepth must be at least 1")
        path = self._strip_protocol(path)
        found, entry = self._below(path, maxdepth), self._files.entry(path)
        if path and (found or entry):
            found = {path: _describe(path, entry), **found}
        found = {name: info for name, info in found.items() if withdirs or info["type"] == "file"}
        return found if detail else list(found)

    def mkdir(self, path: str, create_parents: bool = True, **kwargs: Any) -> None:
        """Make a directory."""
        if not create_parents and not self.isdir(self._parent(path)):
            raise _error(errno.ENOENT, self._parent(path))
        self.makedirs(path)

    def makedirs(self, path: str, exist_ok: bool = False) -> None:
        """Make a directory, which stays when it is empty."""
        path = self._strip_protocol(path)
        if not exist_ok and self.exists(path):
            raise _error(errno.EEXIST, path)
        try:
            if path:
                self._files.make_directory(path)
        except FileExistsError:
            if not exist_ok or self.isfile(path):
                raise

    def rmdir(self, path: str) -> None:
        """Remove an empty directory."""
        if self.info(path)["type"] != "directory":
            raise _error(errno.ENOTDIR, path)
        self.rm_file(path)

    def rm_file(self, path: str) -> None:
        """Remove a file, a checkpoint or an empty directory."""
        path = self._strip_protocol(path)
        if not self.isfile(path) and self._files.has_paths_below(path):
            raise _error(errno.ENOTEMPTY, path)
        if not self._files.remove(path):
            raise _error(errno.ENOENT, path)

    def rm(self, path: Any, recursive: bool = False, maxdepth: int | None = None) -> None:
        """Remove paths, each by itself."""
        for each in reversed(self.expand_path(path, recursive=recursive, maxdepth=maxdepth)):
            if recursive:
                self._files.remove(each)
            else:
                self.rm_file(each)

    def cp_file(self, path1: str, path2: str, **kwargs: Any) -> None:
        """Copy a file, or make the copy of a directory."""
        if self.isdir(path1):
            self.makedirs(path2, exist_ok=True)
            return
        with self.open(path1, "rb") as source, self.open(path2, "wb") as target:
            shutil.copyfileobj(source, target, PART_BYTES)

    def copy(
        self,
        path1: Any,
        path2: Any,
        recursive: bool = False,
        maxdepth: int | None = None,
        on_error: str | None = None,
        **kwargs: Any,
    ) -> None:
        """Copy paths to the targets that they would have on a local disk."""
        for source, target in plan_copy(self, path1, path2, recursive, maxdepth):
            super().copy([source], [target], recursive=recursive, on_error=on_error, **kwargs)

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any) -> None:
        """Copy paths, and then remove the versions that were copied. A move that would lose a file is refused.

        A file that is written meanwhile stays, as do those below ``maxdepth``. In a transaction, the sources stay
        until the commit. An ``OSError`` is raised before any change if a directory would move into itself, two files
        have the same target, or one file's target is another source.
        """
        if self._strip_protocol(path1) == self._strip_protocol(path2):
            return
        pairs = plan_move(self, path1, path2, recursive, maxdepth)
        vacated = {source for source, _ in pairs} - {target for _, target in pairs}
        removal = _Removal(self._files, sorted(vacated, reverse=True))
        for source, target in pairs:
            if source != target:
                self.cp_file(source, target)
        if self._intrans:  # the copies are not committed yet
            self.transaction.files.append(removal)
        else:
            removal.commit()

    def remove_abandoned(self, older_than: float = ABANDONED_SECONDS) -> int:
        """Free the space of writes that never finished, and return their number.

        Later writes do this by themselves, except for a process that was killed in the instant of a commit or a
        removal, or that has the SDK of 0.4.0.

        Args:
            older_than: seconds since the start of a write. No write that is still running may be older.
        """
        return self._files.remove_abandoned(older_than)

    def open(
        self,
        path: str,
        mode: str = "rb",
        block_size: int | None = None,
        cache_options: Any = None,
        compression: str | None = None,
        **kwargs: Any,
    ) -> Any:
        """Open a file. Unlike with fsspec's default, closing a compressed file also closes the file below it."""
        if mode in ("wb", "xb") and (method := get_compression(self._strip_protocol(path), compression)):
            file = super().open(path, mode, block_size, cache_options, **kwargs)
            return _CompressedWriter(compr[method](file, mode=mode[0]), file)
        return super().open(path, mode, block_size, cache_options, compression, **kwargs)

    def _open(self, path: str, mode: str = "rb", **options: Any) -> AbstractBufferedFile:
        entry = self._files.entry(path)
        if entry and mode == "xb":
            raise _error(errno.EEXIST, path)
        if entry and entry.kind == DIRECTORY:
            raise _error(errno.EISDIR, path)
        if entry and entry.kind != FILE:
            raise OSError(errno.EINVAL, "a checkpoint cannot be opened as a file; use CheckpointReader", path)
        if mode == "rb":
            if entry is None:
                raise _error(errno.EISDIR if self.exists(path) else errno.ENOENT, path)
            return _Reader(self, self._files, entry, **options)
        if mode not in ("wb", "xb"):
            raise NotImplementedError(f"yr:// has no mode {mode!r}, because files are written whole; use r, w or x")
        return _Writer(self, self._files, Entry.new(path, FILE), entry is not None, mode=mode, **options)

    def _type(self, path: str) -> str | None:
        with contextlib.suppress(FileNotFoundError):
            return str(self.info(path)["type"])
        return None

    def _below(self, directory: str, maxdepth: int | None) -> dict[str, dict[str, Any]]:
        """Describe the files and directories below a directory, sorted by path."""
        found: dict[str, dict[str, Any]] = {}
        paths = []
        top = len(directory.split("/")) if directory else 0
        for path in self._files.paths_below(directory):
            segments = path.split("/")
            for depth in range(top + 1, len(segments) + 1)[:maxdepth]:
                name = "/".join(segments[:depth])
                if name != path:
                    found.setdefault(name, _describe(name, None))
                else:
                    paths.append(path)
        found.update((entry.path, _describe(entry.path, entry)) for entry in self._files.entries(paths))
        return dict(sorted(found.items()))


class _Reader(AbstractBufferedFile):
    """Reads the version that was current when the file was opened."""

    def __init__(self, fs: YrFileSystem, files: Files, entry: Entry, **options: Any) -> None:
        self._files, self._entry = files, entry
        self.details = _describe(entry.path, entry)
        # Parts are in shared memory, so a long read-ahead would only copy more.
        options["block_size"] = options.get("block_size") or 64 << 10
        super().__init__(fs, entry.path, **options)

    def _fetch_range(self, start: int, end: int) -> bytes:
        return self._files.read_bytes(self._entry, MAIN_STREAM, start, min(end, self._entry.size))


class _Writer(AbstractBufferedFile):
    """Writes a new version, which replaces the current one at the commit."""

    def __init__(self, fs: YrFileSystem, files: Files, entry: Entry, replaces: bool, **options: Any) -> None:
        self._files, self._entry = files, entry
        self._replaces = replaces  # the path had a file when this one was opened
        self._stream = StreamWriter(files, entry)
        self._lease: Lease | None = None  # taken before anything is stored
        self._ended = False  # discarded, or a commit was tried
        self._is_garbage = False  # the program has dropped the file without closing it
        self._must_be_closed = _edition.has(_edition.Rule.CLOSED_FILES)
        self._earlier_error = sys.exc_info()[1]  # is no failure of this write
        super().__init__(fs, entry.path, **options)

    def __exit__(self, error_type: Any, *_: Any) -> None:
        if error_type:
            self.discard()
        self.close()

    def __del__(self) -> None:
        self._is_garbage = True
        self.close()

    def _dealloc_warn(self, wrapper: object) -> None:
        """Note that a wrapper is garbage. The wrappers of ``io`` call this before they close their file."""
        self._is_garbage = True

    def close(self) -> None:
        if not self.closed and not self.forced and (reason := self._why_incomplete()):
            _log.warning("yr://%s is unchanged, because %s", self.path, reason)
            self.discard()
        self._earlier_error = None
        super().close()

    def _why_incomplete(self) -> str:
        if failure := propagating_failure(self._earlier_error):
            return f"its write was interrupted by {type(failure).__name__}"
        if self._is_garbage and self.autocommit:
            would_empty_a_file = self._replaces and self.loc == 0  # as after pyarrow has rejected its arguments
            if self._must_be_closed or would_empty_a_file:
                return "the new file was never closed; open it in a `with` statement"
            _edition.notice(_edition.Rule.CLOSED_FILES, f"yr://{self.path} was never closed, and may be incomplete")
        return ""

    def _upload_chunk(self, final: bool = False) -> None:
        try:
            self._lease = self._lease or self._files.begin(self._entry)
            self._stream.write(memoryview(self.buffer.getvalue()))
            if final:
                self._stream.finish()
        except BaseException:
            self.discard()
            raise
        if final and self.autocommit:
            self.commit()

    def commit(self) -> None:
        if not self.forced:  # a transaction ends with the file still open
            super().close()
        if self._lease and not self._ended:
            self._ended = True
            self._files.commit(self._entry._replace(size=self._stream.size), self._lease, exclusive=self.mode == "xb")

    def discard(self) -> None:
        self.closed = True
        if self._lease and not self._ended:
            self._ended = True
            self._lease.end(cleaned_up=self._stream.abort())


class _CompressedWriter(io.BufferedIOBase):
    """Closes a file after its compressor, which would leave that to the garbage collector."""

    def __init__(self, compressor: Any, file: _Writer) -> None:
        self._compressor, self._file = compressor, file
        self._dealloc_warn = file._dealloc_warn

    def __getattr__(self, name: str) -> Any:
        return getattr(self._compressor, name)

    def __del__(self) -> None:
        self._dealloc_warn(self)
        self.close()

    @property
    def closed(self) -> bool:
        return bool(self._file.closed)

    def writable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return bool(self._compressor.seekable())

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> Any:
        return self._compressor.seek(offset, whence)

    def tell(self) -> Any:
        return self._compressor.tell()

    def write(self, data: Any) -> Any:
        return self._compressor.write(data)

    def close(self) -> None:
        if not self.closed:
            with self._file:
                self._compressor.close()


class _Removal:
    """Removes, at the commit, the versions that some paths have now. Later versions stay."""

    def __init__(self, files: Files, paths: list[str]) -> None:
        self._files = files
        self._entries = list(files.entries(paths))

    def commit(self) -> None:
        for entry in self._entries:
            self._files.remove(entry.path, only=entry)

    def discard(self) -> None:
        self._entries.clear()


def _describe(path: str, entry: Entry | None) -> dict[str, Any]:
    if entry is None or entry.kind == DIRECTORY:
        return {"name": path, "type": "directory", "size": 0}
    return {"name": path, "type": "file", "size": entry.size, "mtime": entry.started, "kind": entry.kind}


def _error(code: int, path: str) -> OSError:
    return OSError(code, os.strerror(code), path)


# An installed SDK has an entry point. The copy that a node gives to its workers has none.
register_implementation("yr", YrFileSystem, clobber=True)
