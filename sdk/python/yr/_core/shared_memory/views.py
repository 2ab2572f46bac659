"""Gives a program copy-on-write views of shared memory.

Torch, ctypes and native code write to a buffer whatever its flags say. So no two views share writable memory: a small
blob is copied, and a large one is mapped privately. A new mapping takes a page fault for every 64 KiB, which doubles
the time of reading. So the mapping of a released view is reused, and keeps its pages if they are unwritten.

There are no locks: the thread that removes an entry from a table owns that entry.
"""

from __future__ import annotations

import contextlib
import ctypes
import functools
import mmap
import os
import resource
import sys
import time
import weakref
from collections import OrderedDict
from typing import Any, Callable, NamedTuple

from yr._base.origin import ours
from yr._base.pickling.copying import aligned_room
from yr._core.protocol.wire import Place
from yr._core.shared_memory.forks import Forks
from yr._core.shared_memory.memory import (
    KEPT_DESCRIPTORS,
    SPARE_SECONDS,
    Descriptor,
    Mapping,
    forget_pages,
    map_privately,
    size_class,
    unmap,
)

MAPPED_FROM = 128 << 10  # bytes; copying a smaller blob is faster
KEPT_MAPPINGS = 1024  # of views that may have ended
MOST_MAPPINGS = 30_000  # half of what the kernel allows a process by default; further views are copies
READ_RATE = 20e9  # bytes a second that no reader exceeds by much; looking for written pages is faster

_PAGEMAP_STEP = 1 << 20  # bytes of /proc/self/pagemap that are read at once
# The top byte of an entry there: bit 7 says "present", 6 "swapped", 5 "a page of the file".
_UNWRITTEN = bytes(top for top in range(256) if top & 0x20 or not top & 0xC0)
_TOP = 7 if sys.byteorder == "little" else 0
_counted = object()  # every private mapping of this process refers to it


class Private(Mapping):
    """A private mapping of a range of a segment, at the segment's offsets."""

    __slots__ = ("_counted", "length", "start")

    def __init__(self, fd: int, offset: int, length: int) -> None:
        first = offset & -mmap.PAGESIZE
        self.length = offset + length - first
        self.start = map_privately(fd, first, self.length)
        self.__del__ = functools.partial(unmap, self.start, self.length)
        self.address = self.start - first
        self.size = min(offset + length, os.fstat(fd).st_size)
        self._counted = _counted

    def detach(self) -> None:
        """Give every page a private copy, so that changes of the segment no longer show."""
        first = self.start - self.address
        if not self.populate(first, self.size - first):  # before Linux 5.14
            pages = memoryview(self.array(first, self.size - first)).cast("B")[:: mmap.PAGESIZE]
            pages[:] = pages.tobytes()

    def unwritten(self, pagemap: Descriptor) -> bool:
        """Return whether every page is still the segment's."""
        at, end = self.start // mmap.PAGESIZE * 8, -(-(self.start + self.length) // mmap.PAGESIZE) * 8
        while at < end:
            entries = os.pread(pagemap.fd, min(end - at, _PAGEMAP_STEP), at)
            if not entries or entries[_TOP::8].translate(None, _UNWRITTEN):
                return False
            at += len(entries)
        return True


class _Lent(NamedTuple):
    """A mapping, with the process's counters at the time when a view received it."""

    mapping: Private
    array: weakref.ref[Any]  # under the view
    faults: int  # page faults of this process
    cpu: float  # CPU seconds of this process
    time: float  # monotonic


class Views:
    """Makes the large views of one session. ``open_segment(segment, generation)`` fetches a descriptor."""

    def __init__(self, open_segment: Callable[[int, int], Descriptor]) -> None:
        self._open = open_segment
        self._lent: OrderedDict[tuple[int, ...], _Lent] = OrderedDict()  # oldest first
        self._descriptors: OrderedDict[tuple[int, int], tuple[Descriptor, float]] = OrderedDict()  # and when used
        self._arrays: dict[int, weakref.ref[Any]] = {}  # under all views, by the address of their mapping
        self._forks = Forks()

    def array(self, place: Place, held: tuple[Any, ...]) -> Any:
        """hot: return a ctypes array over a blob, which keeps what is ``held``; ``None`` if a copy is better."""
        if place.length < MAPPED_FROM:
            return None
        space = size_class(place.length)  # the next blob at this offset may be a little longer
        key = (place.segment, place.generation, place.offset, space)
        last = self._lent.pop(key, None)
        if last is not None and last.array() is not None:
            last = None
        usage = resource.getrusage(resource.RUSAGE_SELF)  # after the check, since a live view may still be written to
        faults, cpu = usage.ru_minflt + usage.ru_majflt, usage.ru_utime + usage.ru_stime
        # The first write to a page is a fault; some sandboxes count none.
        if last is not None and (0 < faults == last.faults or self._renew(last, faults, cpu)):
            mapping = last.mapping
        elif sys.getrefcount(_counted) > MOST_MAPPINGS:
            return None
        else:
            descriptor = self.descriptor(place)
            mapping = Private(descriptor.fd, place.offset, space)
            _open_sessions.add(self)
        array = mapping.array(place.offset, place.length)
        array.held = (mapping, *held)
        reference = self._arrays[mapping.start] = weakref.ref(array)
        _keep(self._lent, key, _Lent(mapping, reference, faults, cpu, time.monotonic()), KEPT_MAPPINGS)
        return array

    def descriptor(self, place: Place) -> Descriptor:
        """Return a descriptor of the segment in which a blob lies."""
        return self._kept((place.segment, place.generation), self._open)

    def _renew(self, last: _Lent, faults: int, cpu: float) -> bool:
        """Discard any private writes to a mapping. Return false if that fails."""
        mapping = last.mapping
        try:
            # If the last view had no time to read much, dropping the pages is cheaper than checking them.
            worth = faults and (cpu - last.cpu) * READ_RATE > mapping.length
            if worth and mapping.unwritten(self._kept((-1, os.getpid()), _open_pagemap)):
                return True
        except OSError as e:
            if not ours(e):
                raise  # else the kernel does not tell
        return forget_pages(mapping.start, mapping.length)

    def _kept(self, key: tuple[int, int], fetch: Callable[[int, int], Descriptor]) -> Descriptor:
        known = self._descriptors.pop(key, None)
        descriptor = known[0] if known else fetch(*key)
        _keep(self._descriptors, key, (descriptor, time.monotonic()), KEPT_DESCRIPTORS)
        return descriptor

    def trim(self) -> None:
        """Forget what has not been used for a while; views keep their mappings."""
        limit = time.monotonic() - SPARE_SECONDS
        tables: tuple[Any, ...] = (self._lent, self._descriptors)
        for table in tables:
            for key in list(table):
                entry = table.get(key)
                if entry is not None and entry[-1] < limit:
                    table.pop(key, None)
        for address, reference in list(self._arrays.items()):
            # Another thread may have made a view at this address since the check.
            if reference() is None and (newest := self._arrays.pop(address, reference)) is not reference:
                self._arrays.setdefault(address, newest)
        self._forks.release_ended()

    def _live(self) -> list[Any]:
        return [array for reference in list(self._arrays.values()) if (array := reference()) is not None]

    def before_fork(self) -> None:
        """Keep the objects of all views for as long as the child lives, which inherits the views."""
        self._forks.hold([array.held for array in self._live()])

    def detach(self) -> None:
        """Turn all views into copies. The node reuses their memory when the session has ended."""
        for array in self._live():
            array.held[0].detach()

    def close(self) -> None:
        """Forget everything."""
        _open_sessions.discard(self)
        self._lent.clear()
        self._descriptors.clear()


def _before_fork() -> None:
    for views in list(_open_sessions):
        views.before_fork()


_open_sessions: set[Views] = set()  # those that have made a view
os.register_at_fork(before=_before_fork, after_in_child=_open_sessions.clear)


def _open_pagemap(*key: int) -> Descriptor:
    """Open this process's pagemap. It is cached by pid, because a forked child needs its own."""
    pagemap, opened = Descriptor(), []  # type: ignore[var-annotated]
    try:
        # No signal handler can run between the call and the list, so its exception loses no descriptor.
        opened += map(os.open, ("/proc/self/pagemap",), (os.O_RDONLY,))
        pagemap.take(opened[0])
    finally:
        if opened and pagemap.fd < 0:
            os.close(opened[0])
    return pagemap


def _keep(table: OrderedDict[Any, Any], key: Any, entry: Any, most: int) -> None:
    table[key] = entry
    if len(table) > most:
        with contextlib.suppress(KeyError):  # another thread has emptied it
            table.popitem(last=False)


def copied(mapping: Mapping, place: Place, held: tuple[Any, ...]) -> Any:
    """hot: return a ctypes array with the bytes of a blob, which keeps what is ``held``."""
    source = mapping.array(place.offset, place.length)
    array = type(source).from_buffer(*aligned_room(place.length))
    ctypes.memmove(array, source, place.length)
    array.held = held
    return array
