"""Copies large buffers on several cores. One core uses only part of the bandwidth, and takes every page fault itself.

The helper threads run only iterators over C functions, and so does the caller until the copy is complete. So no
destructor can delay a helper, and no signal handler can make the caller reuse memory that a helper still writes to.
"""

from __future__ import annotations

import _thread
import ctypes
import mmap
import os
from collections.abc import Iterator
from itertools import chain, starmap

from yr._base.origin import ours

SHARE = 8 << 20  # minimum bytes per thread
THREADS = 4  # more threads gain no bandwidth
HUGE_PAGE = 2 << 20  # also what one page table maps, so that threads do not share its lock
COLD_STEP = 4 * HUGE_PAGE  # each request for huge pages interrupts other cores, so it asks for several
MADV_POPULATE_WRITE = 23  # Linux 5.14; failure means only that pages are mapped on first use
MADV_COLLAPSE = 25  # Linux 6.1; it gives shared memory huge pages, which the default settings of the kernel do not

_libc = ctypes.CDLL(None)
_libc.madvise.argtypes = [ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int]
_RWLock = ctypes.c_uint64 * 16  # space for a pthread_rwlock_t; all zeros is unlocked
_locate = ctypes.PYFUNCTYPE(ctypes.c_int, ctypes.py_object, ctypes.c_void_p, ctypes.c_void_p)(
    ("PyObject_AsReadBuffer", ctypes.pythonapi)
)


def threads(size: int) -> int:
    """Return how many threads copy so many bytes."""
    return 1 if size < 2 * SHARE else min(size // SHARE, THREADS, len(os.sched_getaffinity(0)))


def copy(to: memoryview, source: memoryview, cold: bool = False) -> None:
    """Do what ``to[:] = source`` does, for views of bytes that do not overlap. ``cold``: ``to`` is not mapped yet."""
    size = len(source)
    count = threads(size)
    if count < 2 or not source.c_contiguous or not size == source.nbytes == len(to):
        to[:] = source
        return
    target, start, step = address_of(to), address_of(source), -(-size // count)
    chunks: Iterator[int]
    if cold:
        first = -target % HUGE_PAGE
        # The first huge page is a trial: the kernel may have none, or may take long to find out.
        is_huge = first + HUGE_PAGE <= size and not sum(_make_huge(target + first, HUGE_PAGE))
        starts = [0, *range(first + HUGE_PAGE, size, COLD_STEP)]
        ranges = zip(starts, [*starts[1:], size])
        chunks = map(sum, [_map_and_copy(target + at, start + at, end - at, is_huge and at > 0) for at, end in ranges])
    else:
        moves = [(target + at, start + at, min(step, size - at)) for at in range(0, size, step)]
        chunks = starmap(ctypes.memmove, moves)
    # Helpers hold the read lock while they copy. A helper that starts late finds no chunk left.
    lock, unlock = [(_RWLock(),)], _libc.pthread_rwlock_unlock
    mine = chain(chunks, starmap(_libc.pthread_rwlock_wrlock, lock), starmap(unlock, lock))
    try:
        for _ in range(count - 1):
            theirs = chain(starmap(_libc.pthread_rwlock_rdlock, lock), chunks, starmap(unlock, lock))
            _thread.start_new_thread(sum, (theirs,))
    except RuntimeError as e:
        if not ours(e):
            raise  # else there are no more threads, and we copy alone
    finally:
        sum(mine)


def _make_huge(target: int, size: int) -> Iterator[int]:
    """Return the calls that back a range with huge pages; their sum is 0 on success. ``target`` is aligned."""
    whole = size - size % HUGE_PAGE  # a huge page beyond the end would hold memory that nobody has reserved
    # The kernel collapses only ranges that have at least one page.
    seeds = [(target + at, mmap.PAGESIZE, MADV_POPULATE_WRITE) for at in range(0, whole, HUGE_PAGE)]
    return starmap(_libc.madvise, [*seeds, (target, whole, MADV_COLLAPSE)])


def _map_and_copy(target: int, source: int, size: int, huge: bool) -> Iterator[int]:
    """Return the calls that fill a range of cold pages. One system call is cheaper than a fault for each page."""
    lead = target % mmap.PAGESIZE
    populate = starmap(_libc.madvise, [(target - lead, lead + size, MADV_POPULATE_WRITE)])
    return chain(_make_huge(target, size) if huge else (), populate, starmap(ctypes.memmove, [(target, source, size)]))


def aligned_room(size: int) -> tuple[bytearray, int]:
    """Return new memory, and the offset in it of ``size`` bytes whose address is a multiple of 64."""
    room = bytearray(size + 64)
    return room, -ctypes.addressof(ctypes.c_char.from_buffer(room)) % 64


def address_of(view: memoryview) -> int:
    """Return where the bytes of a view begin."""
    address, size = ctypes.c_size_t(), ctypes.c_ssize_t()
    _locate(view, ctypes.byref(address), ctypes.byref(size))
    return address.value
