"""Files and checkpoints as durable keys.

A path has one small key, its entry, which names an upload. The upload's bytes are in immutable parts, which are
durable before the entry is replaced with a compare-and-set. So a path shows one whole upload, whoever fails or writes
meanwhile. A file has one stream of parts. A checkpoint has one for its metadata and one for each rank.
"""

from __future__ import annotations

import contextlib
import errno
import json
import logging
import time
import uuid
from collections import defaultdict, deque
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from typing import Any, Callable, NamedTuple
from urllib.parse import quote, unquote

from yr.datasystem.kv_client import ExistenceOpt
from yr.datasystem.object_client import WriteMode

from ._client import MAX_KEYS, connect, has_keys, read
from ._leases import COMMITTING, REVOKED, Lease, State

FORMAT = 1
ENTRY_PREFIX = "yr.file:"  # then PATH
PART_PREFIX = "yr.part:"  # then UPLOAD:STREAM:NUMBER:PATH
ANNOUNCEMENT_PREFIX = "yr.upload:"  # then COORDINATOR:PATH
LEASE_PREFIX = "yr.lease:"  # then UPLOAD:PATH
PART_BYTES = 8 << 20  # of every part but a stream's last; it belongs to the format
MAIN_STREAM = "main"
FILE, CHECKPOINT, DIRECTORY = "file", "checkpoint", "directory"

MAX_PATH = 900  # characters after quoting, so that the key of a part has at most 1024
PARTS_AT_ONCE = 8  # that one writer has in flight, so that the disk is busy while some wait for their commit
ABANDONED_SECONDS = 24 * 3600  # after its start, an upload without an entry counts as abandoned
LEASE_SECONDS = 3600.0  # without a renewal, after which a writer counts as dead
COLLECT_SECONDS = 600.0  # between a client's searches for the uploads of dead writers
ENTRIES_AT_ONCE = 1000  # in one read of a listing

_DURABLE = WriteMode.WRITE_THROUGH_L2_CACHE
_log = logging.getLogger(__name__)


class Entry(NamedTuple):
    """One version of a path."""

    path: str
    upload: str  # KIND-SECONDS-RANDOM
    size: int = 0  # bytes of the main stream

    @classmethod
    def new(cls, path: str, kind: str) -> Entry:
        """Begin a version. Nothing is stored yet."""
        if not path:
            raise IsADirectoryError(errno.EISDIR, "the root cannot be written; give a path", "yr://")
        _quoted(path)
        return cls(path, f"{kind}-{time.time():.6f}-{uuid.uuid4().hex}")

    @property
    def kind(self) -> str:
        """FILE, CHECKPOINT or DIRECTORY."""
        return self.upload.split("-")[0]

    @property
    def started(self) -> float:
        """The Unix time at which the writer began."""
        return float(self.upload.split("-")[1])

    def part_key(self, stream: str, number: int) -> str:
        """Return the key of a part. It has the path, so that the collector can find the entry without a listing."""
        return f"{PART_PREFIX}{self.upload}:{stream}:{number}:{_quoted(self.path)}"

    def part_keys(self, stream: str, size: int) -> list[str]:
        """Return the keys of a stream of ``size`` bytes."""
        return [self.part_key(stream, offset // PART_BYTES) for offset in range(0, size, PART_BYTES)]


def normalize(path: str) -> str:
    """Return a path without ``yr://``, empty segments and ``.``."""
    return "/".join(segment for segment in path.removeprefix("yr://").split("/") if segment not in ("", "."))


class Files:
    """The files of one tenant. Threads may share it. Every failure is an ``OSError``."""

    def __init__(self, **connection: Any) -> None:
        with _os_errors("connect to", ""):
            self._client = connect(**connection)
        self._collected_at = float("-inf")  # by the monotonic clock

    def entry(self, path: str) -> Entry | None:
        """Return the current version of a path."""
        with _os_errors("look up", path):
            return self._stored(path)[1]

    def entries(self, paths: list[str]) -> Iterator[Entry]:
        """Yield the current versions of those paths that exist."""
        for batch in _batches(paths, ENTRIES_AT_ONCE):
            with _os_errors("look up", batch[0]):
                values = read(self._client, [ENTRY_PREFIX + _quoted(path) for path in batch])
            for path, stored in zip(batch, values):
                if entry := _decode(path, stored) or self.entry(path):  # a batch does not say why a value is missing
                    yield entry

    def has_paths_below(self, directory: str) -> bool:
        """Return whether a directory has any contents."""
        with _os_errors("look up", directory):
            return has_keys(self._client, _prefix_below(directory))

    def paths_below(self, directory: str) -> list[str]:
        """Return the paths below a directory, at any depth."""
        with _os_errors("list", directory):
            keys = self._client.list_keys(_prefix_below(directory))
        return [unquote(key[len(ENTRY_PREFIX) :]) for key in keys]

    def read(self, entry: Entry, stream: str, start: int, end: int) -> Iterator[memoryview]:
        """Yield the bytes from ``start`` to ``end`` in pieces. Each piece holds its part in shared memory."""
        while start < end:
            number, offset = divmod(start, PART_BYTES)
            length = min(end - start, PART_BYTES - offset)
            with _os_errors("read", entry.path):
                [part] = read(self._client, [entry.part_key(stream, number)])
            if part is None or len(part) < offset + length:
                if self.entry(entry.path) != entry:
                    raise OSError(errno.ESTALE, "replaced or removed during the read; open it again", entry.path)
                raise OSError(errno.EIO, "a part is lost; see `yr health`, and write it again", entry.path)
            yield part[offset : offset + length]
            start += length

    def read_into(self, entry: Entry, stream: str, start: int, target: memoryview) -> None:
        """Fill ``target`` with the bytes from ``start``."""
        for piece in self.read(entry, stream, start, start + len(target)):
            target[: len(piece)] = piece
            target = target[len(piece) :]

    def read_bytes(self, entry: Entry, stream: str, start: int, end: int) -> bytes:
        """Return a copy of the bytes from ``start`` to ``end``."""
        return b"".join(map(bytes, self.read(entry, stream, start, end)))

    def begin(self, entry: Entry) -> Lease:
        """Take the lease of an upload, before its first part is written. The commit ends it."""
        if time.monotonic() - self._collected_at >= COLLECT_SECONDS:
            self._collected_at = time.monotonic()
            self._collect()
        lease = Lease(self._client, f"{LEASE_PREFIX}{entry.upload}:{_quoted(entry.path)}")
        with _os_errors("write", entry.path):
            lease.acquire()
        return lease

    def announce(self, coordinator: str, entry: Entry) -> None:
        """Tell other processes which upload a coordinator has begun for a path."""
        with _os_errors("write", entry.path):
            self._client.set(_announcement_key(coordinator, entry.path), entry.upload, _DURABLE, ABANDONED_SECONDS)

    def announced(self, coordinator: str, path: str) -> Entry:
        """Return the last upload that a coordinator has announced for a path."""
        with _os_errors("write", path):
            [upload] = read(self._client, [_announcement_key(coordinator, path)])
        if upload is None:
            raise OSError(errno.ENOENT, "the coordinator saves to another path; give all ranks the same", path)
        return Entry(path, str(upload, "ascii"))

    def claim(self, entry: Entry, stream: str) -> None:
        """Become the only writer of a checkpoint's stream. The claim has a part's key, and goes with the parts."""
        with _os_errors("write", entry.path):
            if not self._client.set_if_absent(entry.part_key(f"claim-{stream}", 0), "1", _DURABLE):
                raise _written_twice(entry)

    def write_part(self, entry: Entry, stream: str, number: int, pieces: list[memoryview]) -> None:
        """Store a part durably. An existing part never changes."""
        keys = [entry.part_key(stream, number)]
        with _os_errors("write", entry.path):
            if any(self._client.exist(keys)):  # NX keeps the old value, but does not report it
                raise _written_twice(entry)
            data = pieces[0] if len(pieces) == 1 else b"".join(pieces)
            if self._client.mset(keys, [data], _DURABLE, existence_opt=ExistenceOpt.NX):
                raise RuntimeError("a part was not stored; see `yr health`")

    def make_directory(self, path: str) -> None:
        """Make the entry of a directory, unless the path has one."""
        with _os_errors("commit", path):
            if not self._swap(path, None, Entry.new(path, DIRECTORY)):
                raise _exists(path)

    def commit(
        self, entry: Entry, lease: Lease, exclusive: bool = False, streams: dict[str, int] | None = None
    ) -> None:
        """Make an upload the path's current version. ``streams`` has the sizes of those besides the main stream."""
        sizes = {MAIN_STREAM: entry.size, **(streams or {})}
        keys = [key for stream, size in sizes.items() for key in entry.part_keys(stream, size)]
        cleaned_up = False  # after a RuntimeError the entry may have been written, so the parts must stay
        with _os_errors("commit", entry.path):
            try:
                if not all(all(self._client.exist(batch)) for batch in _batches(keys)):
                    raise _parts_removed(entry)
                previous = self._publish(entry, lease, exclusive)
                cleaned_up = previous is None or self.discard(previous)
            except OSError:
                cleaned_up = self.discard(entry)
                raise
            finally:
                lease.end(cleaned_up)

    def remove(self, path: str, only: Entry | None = None) -> bool:
        """Remove a path, and return whether this call did. With ``only``, any other version stays."""
        with _os_errors("remove", path):
            while True:  # it repeats only if another writer has succeeded
                stored, previous = self._stored(path)
                if previous is None or (only and previous != only):
                    return False
                if self._swap(path, stored, None):
                    self.discard(previous)
                    return True

    def discard(self, entry: Entry, size_is_known: bool = True) -> bool:
        """Delete the parts of a version, unless it is current. Return false if unused parts may remain."""
        try:
            if self._is_current(entry):
                return True
            if entry.kind == CHECKPOINT or not size_is_known:
                self._delete(self._client.list_keys(f"{PART_PREFIX}{entry.upload}:"))
            else:
                self._delete(entry.part_keys(MAIN_STREAM, entry.size))
        except (OSError, RuntimeError) as error:
            _log.warning("unused parts of yr://%s stay; remove_abandoned() deletes them: %s", entry.path, str(error))
            return False
        return True

    def remove_abandoned(self, older_than: float) -> int:
        """Delete the uploads that began over ``older_than`` seconds ago and are not current. Return their number."""
        uploads = defaultdict(list)
        removed = 0
        with _os_errors("remove abandoned uploads of", ""):
            self._delete(list(self._leases(older_than)))
            for key in self._client.list_keys(PART_PREFIX):
                _, upload, _, _, path = key.split(":")
                uploads[Entry(unquote(path), upload)].append(key)
            for version, keys in uploads.items():
                if time.time() - version.started <= older_than:
                    continue
                if not self._is_current(version):
                    self._delete(keys)
                    removed += 1
        return removed

    def _is_current(self, entry: Entry) -> bool:
        current = self.entry(entry.path)
        return current is not None and current.upload == entry.upload

    def _stored(self, path: str) -> tuple[memoryview | None, Entry | None]:
        [stored] = read(self._client, [ENTRY_PREFIX + _quoted(path)])
        return stored, _decode(path, stored)

    def _swap(self, path: str, stored: memoryview | None, entry: Entry | None) -> bool:
        value = entry and json.dumps({"format": FORMAT, "upload": entry.upload, "size": entry.size})
        return self._client.compare_and_set(ENTRY_PREFIX + _quoted(path), stored and bytes(stored), value, _DURABLE)

    def _publish(self, entry: Entry, lease: Lease, exclusive: bool) -> Entry | None:
        """Write an entry, and return the version that it replaced."""
        while True:  # it repeats only if another writer has succeeded
            stored, previous = self._stored(entry.path)
            if previous and exclusive:
                raise _exists(entry.path)
            if not lease.change(State(COMMITTING, previous.upload if previous else "")):
                raise _parts_removed(entry)
            if self._swap(entry.path, stored, entry):
                return previous

    def _leases(self, older_than: float) -> dict[str, Entry]:
        """Return the uploads that began over ``older_than`` seconds ago, by the keys of their leases."""
        found = {}
        for key in self._client.list_keys(LEASE_PREFIX):
            _, upload, path = key.split(":")
            found[key] = Entry(unquote(path), upload)
        return {key: entry for key, entry in found.items() if time.time() - entry.started > older_than}

    def _collect(self) -> None:
        """Delete what dead writers have left: their own parts, or those of the version that they replaced."""
        try:
            for key, entry in self._leases(LEASE_SECONDS).items():
                lease = Lease(self._client, key)
                state = lease.load()
                if state is None or lease.idle_seconds() < LEASE_SECONDS or self._may_still_commit(entry, state):
                    continue
                if lease.change(state._replace(phase=REVOKED)):
                    versions = [Entry(entry.path, upload) for upload in (entry.upload, state.replaces) if upload]
                    lease.end(all(self.discard(version, size_is_known=False) for version in versions))
        except (OSError, RuntimeError) as error:
            _log.warning("the parts of killed writers stay until a later write: %s", str(error))

    def _may_still_commit(self, entry: Entry, state: State) -> bool:
        """Return whether a writer that is only paused could write its entry without another look at its lease."""
        if state.phase != COMMITTING:
            return False
        if state.replaces:  # a replaced version never returns
            return self._is_current(Entry(entry.path, state.replaces))
        return not self._is_current(entry)  # the path may be missing again later

    def _delete(self, keys: list[str]) -> None:
        for batch in _batches(keys):
            if failed := self._client.delete(batch):
                raise RuntimeError(f"{len(failed)} parts were not deleted; see `yr health`")


class StreamWriter:
    """Cuts a stream into parts and stores several at once. One thread uses it, and ends with finish or abort."""

    def __init__(self, files: Files, entry: Entry, stream: str = MAIN_STREAM) -> None:
        self.size = 0  # bytes so far
        self._files, self._entry, self._stream = files, entry, stream
        self._pieces: list[memoryview] = []  # of the part that is not full yet
        self._pool = ThreadPoolExecutor(PARTS_AT_ONCE, "yr-write")
        self._in_flight: deque[Future[None]] = deque()

    def write(self, data: memoryview) -> None:
        """Append bytes, which must not change before the writer has ended."""
        while data:
            piece = data[: PART_BYTES - self.size % PART_BYTES]
            data = data[len(piece) :]
            self._pieces.append(piece)
            self.size += len(piece)
            if self.size % PART_BYTES == 0:
                self._start(self._take_part())

    def finish(self) -> None:
        """Return when all bytes are durable."""
        if self._pieces:
            self._take_part()()
        self._pool.shutdown()
        for part in self._in_flight:
            part.result()

    def abort(self) -> bool:
        """Delete the upload, and return whether that has succeeded."""
        self._pool.shutdown()
        return self._files.discard(self._entry._replace(size=self.size))

    def _take_part(self) -> Callable[[], None]:
        """Return the call that stores the collected pieces."""
        pieces, self._pieces = self._pieces, []
        return partial(self._files.write_part, self._entry, self._stream, (self.size - 1) // PART_BYTES, pieces)

    def _start(self, store: Callable[[], None]) -> None:
        if len(self._in_flight) == PARTS_AT_ONCE:
            self._in_flight.popleft().result()
        try:
            self._in_flight.append(self._pool.submit(store))
        except RuntimeError:  # the program is exiting during an asynchronous save, and pools take no more work
            store()


def _quoted(path: str) -> str:
    quoted = quote(path, safe="").replace("~", "%7E")
    if len(quoted) > MAX_PATH:
        raise OSError(errno.ENAMETOOLONG, f"a path may have {MAX_PATH} characters after percent-encoding", path)
    return quoted


def _prefix_below(directory: str) -> str:
    return ENTRY_PREFIX + _quoted(directory) + (directory and _quoted("/"))


def _decode(path: str, stored: memoryview | None) -> Entry | None:
    if stored is None:
        return None
    fields = json.loads(bytes(stored))
    if fields["format"] != FORMAT:
        raise OSError(errno.ENOTSUP, f"a newer yr wrote it in format {fields['format']}; upgrade this SDK", path)
    return Entry(path, fields["upload"], fields["size"])


def _announcement_key(coordinator: str, path: str) -> str:
    return f"{ANNOUNCEMENT_PREFIX}{coordinator}:{_quoted(path)}"


def _written_twice(entry: Entry) -> OSError:
    return OSError(errno.EBUSY, "another writer has this version's parts; write it again, one at a time", entry.path)


def _exists(path: str) -> OSError:
    return FileExistsError(errno.EEXIST, "the path exists; remove it or choose another", path)


def _parts_removed(entry: Entry) -> OSError:
    return OSError(errno.EIO, "parts were lost, or removed while the writer stood still; write it again", entry.path)


def _batches(keys: list[str], size: int = MAX_KEYS) -> list[list[str]]:
    return [keys[start : start + size] for start in range(0, len(keys), size)]


@contextlib.contextmanager
def _os_errors(operation: str, path: str) -> Iterator[None]:
    try:
        yield
    except RuntimeError as error:
        raise OSError(errno.EIO, f"cannot {operation} yr://{path}: {error}") from error
