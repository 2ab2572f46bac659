"""Shared memory of one session: the slabs that it leased, and the segments of others that it reads.

A slab is written by this process alone, wherever its own allocator says; readers map it read-only.
Pages are the cost: a page that nobody has touched is written several times faster with ``pwrite``
into the memfd than through a fresh mapping, while a page that is mapped already is just memory. So
the first blob on cold pages is written with ``pwrite`` and its pages are mapped in the background;
recycled space is written with a copy. What is large enough for several cores is always copied: the
kernel admits one ``pwrite`` to a file at a time.

Nothing here talks to the agent: :class:`Arena` gets its slabs and descriptors from two callables. The
locks may be taken again by the thread that has them: a destructor that puts something may run at any time.
"""

from __future__ import annotations

import ctypes
import functools
import mmap
import os
import time
import weakref
from collections import deque
from types import MethodType
from typing import Any, Callable, NamedTuple

from yr._base.origin import ours
from yr._base.pickling import copying
from yr._base.switching import RLock
from yr._base.system import RUNS_NODES
from yr._core.encoding.serialization import Serialized
from yr._core.protocol.wire import Place

ALIGN = 64
SLAB_FIRST = 1 << 20  # wish of the first lease; doubles with use
SLAB_LARGEST = 64 << 20
OWN_SLAB_FROM = 1 << 20  # a blob of this size gets a slab of its own
PWRITE_FROM = 256 << 10  # smaller cold writes are not worth a system call each
SPARE_SECONDS = 2.0  # how long an empty slab is kept for the next blob
SPARE_BYTES = 256 << 20  # and how many bytes of them
KEPT_DESCRIPTORS = 32  # of slabs, and as many of segments that are read; others are asked for again

HUGE_FROM = 4 << 20  # a copy of this size is worth the kernel's large pages

_MAP_FIXED = 0x10
_MAP_NORESERVE = 0x4000
_MADV_REMOVE = 9
_MADV_HUGEPAGE = 14

_libc = ctypes.CDLL(None, use_errno=True)
_libc.mmap.restype = ctypes.c_void_p
_libc.mmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int, ctypes.c_int, ctypes.c_int, ctypes.c_long]
_libc.munmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t]
_libc.madvise.argtypes = [ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int]
_MAP_FAILED = ctypes.c_void_p(-1).value
unmap = _libc.munmap


def map_privately(fd: int, offset: int, length: int, at: int | None = None) -> int:
    """Map a range of a segment so that writing changes nothing else, over what is ``at`` an address; return where."""
    flags = mmap.MAP_PRIVATE | _MAP_NORESERVE | (_MAP_FIXED if at else 0)
    address: int = _libc.mmap(at, length, mmap.PROT_READ | mmap.PROT_WRITE, flags, fd, offset)
    if address == _MAP_FAILED:
        raise OSError(ctypes.get_errno(), f"cannot map {length} bytes of shared memory")
    return address


def forget_pages(address: int, length: int) -> bool:
    """Have a private mapping show its segment again, whatever was written to it; false if its pages are locked."""
    return not _libc.madvise(address, length, mmap.MADV_DONTNEED)


def _aligned_hint(size: int) -> int | None:
    """Return a free address at which a large segment can have huge pages. Another thread may take it, harmlessly."""
    if size < 2 * copying.SHARE:
        return None
    try:
        free = mmap.mmap(-1, size + copying.HUGE_PAGE, mmap.MAP_PRIVATE | _MAP_NORESERVE, mmap.PROT_READ)
        with free, memoryview(free) as view:
            address = copying.address_of(view)
    except OSError as e:
        if not ours(e):
            raise
        return None
    return address + -address % copying.HUGE_PAGE


class Mapping:
    """A mapped segment. It stays mapped while it, or an array made from it, is referred to."""

    __slots__ = ("__del__", "address", "size")

    def __init__(self, fd: int, size: int, writable: bool, private: bool = False) -> None:
        prot = mmap.PROT_READ | (mmap.PROT_WRITE if writable else 0)
        flags = mmap.MAP_PRIVATE if private else mmap.MAP_SHARED
        address = _libc.mmap(_aligned_hint(size) if writable else None, size, prot, flags, fd, 0)
        if address == _MAP_FAILED:
            raise OSError(ctypes.get_errno(), f"cannot map {size} bytes of shared memory")
        self.__del__ = functools.partial(_libc.munmap, address, size)
        self.address = address
        self.size = size

    def array(self, offset: int, length: int) -> Any:
        """Return a ctypes array over a range; whoever holds it must also hold the mapping."""
        if offset + length > self.size:
            raise ValueError(f"range {offset}+{length} lies outside a segment of {self.size} bytes")
        return (ctypes.c_ubyte * length).from_address(self.address + offset)

    def copy(self, offset: int, length: int) -> bytes:
        """Return the bytes of a range."""
        if offset + length > self.size:
            raise ValueError(f"range {offset}+{length} lies outside a segment of {self.size} bytes")
        return ctypes.string_at(self.address + offset, length)

    def part(self, fd: int) -> None:
        """From now on what is written here changes nothing but this mapping. It shows what it showed."""
        map_privately(fd, 0, self.size, self.address)

    def populate(self, offset: int, length: int) -> bool:
        """Map the pages of a range for writing, and return whether the kernel did; releases the GIL."""
        start = offset & -mmap.PAGESIZE
        return not _libc.madvise(self.address + start, offset + length - start, copying.MADV_POPULATE_WRITE)


class Copy(Mapping):
    """Private memory that stands for a range of a segment, at the same offsets: of what cannot be mapped."""

    def __init__(self, offset: int, length: int) -> None:
        flags = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS
        address = _libc.mmap(None, length, mmap.PROT_READ | mmap.PROT_WRITE, flags, -1, 0)
        if address == _MAP_FAILED:
            raise OSError(ctypes.get_errno(), f"there is no memory for {length} bytes")
        self.__del__ = functools.partial(_libc.munmap, address, length)
        if length >= HUGE_FROM and RUNS_NODES:
            _libc.madvise(address, length, _MADV_HUGEPAGE)
        self.address = address - offset
        self.size = offset + length


def held_view(mapping: Mapping, offset: int, length: int, *held: Any) -> memoryview:
    """Return a view of a range. The mapping and what is ``held`` stay as long as anything refers to the memory."""
    array = mapping.array(offset, length)
    array.held = (mapping, *held)
    return memoryview(array).cast("B")


class Descriptor:
    """A file descriptor that is closed with the last reference to it, so that no exception can lose it."""

    __slots__ = ("__del__", "fd")

    def __init__(self, fd: int = -1) -> None:
        self.fd = -1
        if fd >= 0:
            self.take(fd)

    def take(self, fd: int) -> None:
        """Be responsible for a descriptor."""
        end = MethodType(os.close, fd)
        # At once: it is closed from here, and no line of Python runs then that a signal handler could end.
        self.fd = fd
        self.__del__ = end

    def close(self) -> None:
        """Close it, once."""
        if self.fd >= 0:
            end = self.__del__
            self.fd = -1
            del self.__del__
            end()


class Slab:
    """A leased segment. ``Arena.lock`` protects its fields."""

    __slots__ = (
        "bump",
        "descriptor",
        "epoch",
        "generation",
        "gone",
        "high",
        "idle_since",
        "live",
        "mapping",
        "own",
        "reopen",
        "segment",
        "shrunk",
        "size",
        "view",
    )

    def __init__(self, segment: int, generation: int, size: int, descriptor: Descriptor, own: bool) -> None:
        self.segment = segment
        self.generation = generation
        self.size = size
        self.descriptor: Descriptor | None = descriptor  # only the latest slabs keep theirs
        self.reopen: Any = None  # fetches it again
        self.own = own  # holds one large blob at a time, at offset 0
        self._open(descriptor)
        self.gone = False
        self.shrunk = False  # its unused pages were freed, so nothing more is allocated in it
        self.bump = 0
        self.high = 0  # bytes from the start that have been written before
        self.live: dict = {}  # offset -> space taken
        self.epoch = 0  # entries of free lists from an earlier epoch are stale
        self.idle_since = time.monotonic()

    def _open(self, descriptor: Descriptor) -> None:
        self.mapping: Any = Mapping(descriptor.fd, self.size, True)
        self.view = memoryview(self.mapping.array(0, self.size)).cast("B")

    def write(self, offset: int, value: Serialized, cold: bool) -> None:
        """Fill space with a value. ``cold``: its pages were never touched."""
        view, descriptor, large = self.view, self.descriptor, value.size >= PWRITE_FROM
        for at, part in value.parts:
            if large and copying.threads(len(part)) > 1:
                copying.copy(view[offset + at : offset + at + len(part)], memoryview(part), cold)
            elif large and cold and descriptor is not None:
                _pwrite(descriptor.fd, part, offset + at)
            else:
                view[offset + at : offset + at + len(part)] = part

    def populate(self, offset: int, length: int) -> None:
        """Map the pages of a range, so that writing there again is a plain copy."""
        if not self.shrunk:
            self.mapping.populate(offset, length)

    def unused_pages(self) -> list[tuple[int, int]]:
        """Return the offsets and lengths of the whole pages between the live blobs."""
        gaps, start = [], 0
        for offset, space in sorted({**self.live, self.size: 0}.items()):
            end = offset & -mmap.PAGESIZE
            if end > start:
                gaps.append((start, end - start))
            start = (offset + space + mmap.PAGESIZE - 1) & -mmap.PAGESIZE
        return gaps

    def room(self, offset: int, size: int, cold: bool) -> Mapping:
        """Return the memory where a program fills space itself."""
        if cold and size >= PWRITE_FROM:
            self.mapping.populate(offset, size)
        return self.mapping

    def settle(self, mapping: Mapping, held: bool) -> Mapping | None:
        """What was written to a room is final. Return where its program goes on: ``None`` is nowhere yet."""
        if not held:
            return None
        descriptor = self.descriptor or self.reopen(self.segment, self.generation)
        self._open(descriptor)  # for the next ones
        mapping.part(descriptor.fd)
        return mapping

    def draft(self) -> Mapping:
        """Return a mapping for changes of what was published, which nobody else sees."""
        descriptor = self.descriptor or self.reopen(self.segment, self.generation)
        return Mapping(descriptor.fd, self.size, True, private=True)

    def close(self) -> None:
        """Give up the descriptor; views keep the mapping."""
        self.gone = True
        self.descriptor = None


_NO_ROOM = (False, False)


def size_class(n: int) -> int:
    """Round up to a multiple of 64 with at most 12.5 % waste, so that freed space is found again."""
    if n <= 512:
        return max(ALIGN, -(-n // ALIGN) * ALIGN)
    step = max(ALIGN, 1 << (n.bit_length() - 4))
    return -(-n // step) * step


class Room:
    """Space that a program fills itself: a slab of its own, so that the pages can become private ones.

    The space is not used again while anything refers to this or to a view of it, whatever the agent says.
    """

    __slots__ = ("__del__", "_mapping", "_owner", "_slab", "_views", "place")

    def __init__(self, place: Place, slab: Slab, mapping: Mapping, left: deque, owner: Any) -> None:
        self.place = place
        self._slab = slab
        self._mapping: Mapping | None = mapping
        self._owner = owner  # stays as long as this
        self._views: list = []  # weak references to the arrays under the views
        self.__del__ = MethodType(left.append, place)

    def view(self) -> memoryview:
        """Return the bytes, to be written. After :meth:`settle` only views of this room show what is written."""
        if self._mapping is None:
            self._mapping = self._slab.draft()
        view = held_view(self._mapping, self.place.offset, self.place.length, self)
        self._views = [weakref.ref(view.obj), *(known for known in self._views if known() is not None)]
        return view

    def settle(self) -> None:
        """The bytes are about to be published: others see them as they are now, for ever."""
        if self._mapping is not None:
            self._mapping = self._slab.settle(self._mapping, any(view() is not None for view in self._views))


class Wait(NamedTuple):
    """What the node needs to know of a write that may have to wait for memory."""

    since: float  # monotonic
    for_result: bool


class Arena:
    """The slabs of one session and what is free in them.

    ``lease(size, wish, wait)`` returns ``(segment, generation, size, descriptor)`` or raises; or ``None``, after some
    time: there was no room, but look again at what is free here. ``give_back(segment, generation)``
    returns a slab to the node; ``settle()`` returns when the agent has said what became free by the
    references that were dropped until now; ``reopen(segment, generation)`` returns another descriptor of a slab.
    """

    def __init__(
        self,
        lease: Callable[[int, int, Wait], tuple | None],
        give_back: Callable[[int, int], None],
        settle: Callable[[], None] = lambda: None,
        slab: Callable[..., Slab] = Slab,
        reopen: Callable[[int, int], Descriptor] | None = None,
    ) -> None:
        self.lock = RLock()
        self._make = slab
        self._leasing = RLock()
        self._lease = lease
        self._give_back = give_back
        self._settle = settle
        self._reopen = reopen
        self.slabs: dict = {}  # (segment, generation) -> Slab
        self._current: Slab | None = None
        self._free: dict = {}  # size class -> [(slab, epoch, offset)]
        self._wish = SLAB_FIRST
        self._rooms: dict = {}  # place -> [published, freed]: space that the program fills, as long as it has a view
        self._left: deque = deque()  # places of rooms without a view
        self.freed: list = []  # lists of places that are to be free; append takes no lock
        self._populate: deque = deque()  # (slab, start, end) whose pages are to be mapped

    def write(self, value: Serialized, held: list | None = None, for_result: bool = False) -> Place:
        """Place a value in shared memory and return where. Raises what ``lease`` raises.

        The place is also appended to ``held`` as soon as the space is taken: who gives that list adds it to ``freed``
        unless the value is published, whatever comes in between.
        """
        taken: list = [] if held is None else held
        written = held is not None
        try:
            slab, place, cold = self._reserve(value.size, size_class(value.size), taken, for_result)
            slab.write(place.offset, value, cold)
            if cold and value.size >= PWRITE_FROM:
                self._populate.append((slab, place.offset, place.offset + value.size))
            written = True
            return place
        finally:
            # At once: space in which nothing lies is free.
            if not written and taken:
                self.freed.append(taken)

    def room(self, size: int, owner: Any) -> Room:
        """Return space of at least ``OWN_SLAB_FROM`` bytes that the program fills itself; ``owner`` stays with it.

        If it was not :meth:`published` when nothing refers to it any more, it is free.
        """
        taken: list = []
        try:
            slab, place, cold = self._reserve(size, max(size_class(size), OWN_SLAB_FROM), taken)
            room = Room(place, slab, slab.room(place.offset, size, cold), self._left, owner)
            state, rooms = [False, False], self._rooms
            # At once: the space lives as long as the room.
            rooms[place] = state
            del taken[0]

            return room
        finally:
            # At once: space without a room is free.
            if taken:
                self.freed.append(taken)

    def published(self, room: Room) -> None:
        """A room is about to be published: the agent will say when it is free."""
        room.settle()
        self._rooms[room.place][0] = True

    def _end_rooms(self) -> None:
        left, rooms, queue = self._left, self._rooms, self.freed
        while left:
            place = left[0]
            room, entry = rooms.get(place, _NO_ROOM), [place]
            # At once: the room is gone, and the space free unless the agent will say so.
            if left and left[0] is place:
                del left[0]
                if place in rooms:
                    del rooms[place]
                    if room[1] or not room[0]:
                        queue.append(entry)

    def _reserve(self, size: int, space: int, taken: list, for_result: bool = False) -> tuple:
        """Return ``(slab, place, cold)`` of free space, and note the place in ``taken``; lease a slab if need be."""
        with self.lock:
            found = self._take(size, space, taken)
        if found:
            return found
        with self._leasing:
            wait = Wait(time.monotonic(), for_result)
            if self.slabs:  # a round trip costs less than pages that were never touched
                self._settle()
            while True:
                with self.lock:  # something may have become free meanwhile, or another thread has leased
                    found = self._take(size, space, taken)
                if found:
                    return found
                slab = self._new_slab(space, wait)
                if slab is None:
                    continue
                with self.lock:
                    self.slabs[slab.segment, slab.generation] = slab
                    if not slab.own:
                        self._current = slab
                    found = _bump(slab, size, space, taken)
                if not found:
                    continue
                return found

    def _take(self, size: int, space: int, taken: list) -> tuple | None:
        if self._left:
            self._end_rooms()
        if self.freed:
            self._free_all()
        if space >= OWN_SLAB_FROM:
            fits = [s for s in list(self.slabs.values()) if s.own and not s.live and space <= s.size <= 2 * space]
            return _bump(min(fits, key=lambda s: s.size), size, space, taken) if fits else None
        free = self._free.get(space)
        while free:
            entry = free[-1]
            slab, epoch, offset = entry
            place = Place(slab.segment, slab.generation, offset, size)
            # At once: the space is taken.
            if free and free[-1] is entry:
                del free[-1]
                if slab.epoch == epoch and not slab.gone:
                    slab.live[offset] = space
                    taken.append(place)
                    return slab, place, False
        slab = self._current
        if slab is None or slab.bump + space > slab.size:
            slab = next((s for s in list(self.slabs.values()) if not s.own and s.bump + space <= s.size), None)
            if slab is None:
                return None
            self._current = slab
        return _bump(slab, size, space, taken)

    def _new_slab(self, space: int, wait: Wait) -> Slab | None:
        own = space >= OWN_SLAB_FROM
        wish = space if own else max(self._wish, space)
        lease = self._lease(space, wish, wait)
        if lease is None:
            return None
        slab = self._make(*lease, own)
        slab.reopen = self._reopen
        for older in list(self.slabs.values())[-KEPT_DESCRIPTORS : 1 - KEPT_DESCRIPTORS]:
            older.descriptor = None
        if not own:
            self._wish = min(2 * self._wish, SLAB_LARGEST)
        return slab

    def free(self, places: list) -> None:
        """These blobs are gone, or a write failed: their space may be used again."""
        self.freed.append(list(places))
        with self.lock:
            self._free_all()

    def _free_all(self) -> None:
        """Take back what was freed. Holds the lock."""
        queue, rooms, slabs = self.freed, self._rooms, self.slabs
        while queue:
            places = queue[0]
            p = places[-1] if places else None
            slab = None if p is None else slabs.get((p.segment, p.generation))
            live = {} if slab is None else slab.live
            space = 0 if p is None else live.get(p.offset, 0)
            again = self._free.setdefault(space, []) if space else []
            entry = None if p is None or slab is None else (slab, slab.epoch, p.offset)
            room = rooms.get(p) if rooms else None
            now = time.monotonic()
            # At once: one place is free.
            if p is None:
                if queue and queue[0] is places:
                    del queue[0]
            elif places and places[-1] is p:
                del places[-1]
                if room is not None:
                    room[1] = True
                elif space and p.offset in live:
                    del live[p.offset]
                    if slab.shrunk:
                        continue
                    if not live:
                        slab.bump = 0
                        slab.epoch += 1
                        slab.idle_since = now
                    elif not slab.own:
                        again.append(entry)

    def trim(self, everything: bool = False) -> None:
        """Return slabs that hold nothing: old ones, those beyond the spare bytes, or all of them."""
        now = time.monotonic()
        gone = []
        with self.lock:
            self._end_rooms()
            self._free_all()
            empty = sorted((s for s in self.slabs.values() if not s.live), key=lambda s: -s.idle_since)
            spare = 0
            for slab in empty:
                spare += slab.size
                recent = now - slab.idle_since < SPARE_SECONDS
                keep = spare <= SLAB_FIRST or (recent and spare <= SPARE_BYTES)
                if keep and not everything and not slab.shrunk:
                    continue
                del self.slabs[slab.segment, slab.generation]
                if self._current is slab:
                    self._current = None
                gone.append(slab)
            if gone and not self.slabs:
                self._free.clear()
                self._wish = SLAB_FIRST
        for slab in gone:
            slab.close()
            self._give_back(slab.segment, slab.generation)

    def shrink(self) -> list[tuple[Slab, int]]:
        """Free the unused pages of slabs that are at least half empty; return these slabs, with the bytes they keep."""
        shrunk = []
        with self.lock:
            for slab in list(self.slabs.values()):
                if slab.own or not slab.live or slab.mapping is None:
                    continue
                if 2 * sum(length for _, length in slab.unused_pages()) < slab.size:
                    continue
                # At once: nothing more is allocated in it.
                slab.shrunk, slab.bump, slab.epoch = True, slab.size, slab.epoch + 1

                gaps = slab.unused_pages()  # a destructor may have allocated meanwhile
                for offset, length in gaps:
                    _libc.madvise(slab.mapping.address + offset, length, _MADV_REMOVE)
                shrunk.append((slab, max(1, slab.size - sum(length for _, length in gaps))))
                self._wish = SLAB_FIRST
        return shrunk

    def populate_some(self) -> bool:
        """Map the pages of one range that was written with ``pwrite``; false when there is none."""
        try:
            slab, start, end = self._populate.popleft()
        except IndexError:
            return False
        slab.populate(start, end - start)
        return True

    def owns(self, place: Place) -> bool:
        """Say whether a place lies in an own slab."""
        return (place.segment, place.generation) in self.slabs

    def mapping_of(self, place: Place) -> Mapping | None:
        """Return the mapping of an own slab."""
        slab = self.slabs.get((place.segment, place.generation))
        return slab.mapping if slab else None

    def close(self) -> None:
        """Forget every slab without returning it: the session has ended."""
        with self.lock:
            slabs = list(self.slabs.values())
            self.slabs.clear()
            self._free.clear()
            self._current = None
        for slab in slabs:
            slab.close()


def _bump(slab: Slab, size: int, space: int, taken: list) -> tuple | None:
    """Take space at the end of what is used in a slab; ``None`` if there is none any more."""
    offset = slab.bump
    place = Place(slab.segment, slab.generation, offset, size)
    # At once: the space is taken.
    if slab.bump != offset or offset + space > slab.size or (slab.own and slab.live):
        return None
    slab.bump = offset + space
    slab.live[offset] = space
    cold = slab.bump > slab.high
    if cold:
        slab.high = slab.bump
    taken.append(place)
    return slab, place, cold


def _pwrite(fd: int, part: Any, offset: int) -> None:
    rest = memoryview(part)
    while rest:
        n = os.pwrite(fd, rest, offset)
        rest, offset = rest[n:], offset + n


class Readers:
    """Read-only mappings of segments that other sessions write, dropped when unused for a while."""

    def __init__(self, open_segment: Callable[[int, int], Descriptor]) -> None:
        self._open = open_segment
        self._lock = RLock()
        self._mapped: dict = {}  # (segment, generation) -> [Mapping, monotonic time of last use]

    def mapping(self, segment: int, generation: int) -> Mapping:
        """Return the mapping of a segment, mapping it if need be."""
        key = (segment, generation)
        with self._lock:
            entry = self._mapped.get(key)
            if entry is None:
                for stale in sorted(k for k in self._mapped if k[0] == segment):
                    del self._mapped[stale]
                descriptor = self._open(segment, generation)
                entry = [Mapping(descriptor.fd, os.fstat(descriptor.fd).st_size, False), 0.0]
                descriptor.close()
                self._mapped[key] = entry
            entry[1] = time.monotonic()
            return entry[0]

    def trim(self) -> None:
        """Forget mappings that have not been used for a while; views keep theirs alive."""
        if not self._mapped:
            return
        limit = time.monotonic() - SPARE_SECONDS
        with self._lock:
            for key in sorted(k for k, (_, used) in self._mapped.items() if used < limit):
                del self._mapped[key]

    def close(self) -> None:
        """Forget every mapping."""
        with self._lock:
            self._mapped.clear()
