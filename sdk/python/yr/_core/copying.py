"""Large copies on several cores: one alone uses a part of the bandwidth, and takes every page fault itself.

The helping threads run no line of Python, only iterators over C functions, and so does the caller until the last
byte is there. So no destructor can hold up a helper, and no signal handler can take the caller away, and have the
space used again, while a helper still writes to it.
"""

from __future__ import annotations

import _thread
import ctypes
import os
from itertools import chain, starmap

from .origin import ours

SHARE = 8 << 20  # bytes that are worth a thread
THREADS = 4  # more find no bandwidth left

_libc = ctypes.CDLL(None)
_Gate = ctypes.c_uint64 * 16  # room for a pthread_rwlock_t; zeros are one that nobody holds
_locate = ctypes.PYFUNCTYPE(ctypes.c_int, ctypes.py_object, ctypes.c_void_p, ctypes.c_void_p)(
    ("PyObject_AsReadBuffer", ctypes.pythonapi)
)


def threads(size: int) -> int:
    """Return how many threads copy so many bytes."""
    return 1 if size < 2 * SHARE else min(size // SHARE, THREADS, len(os.sched_getaffinity(0)))


def copy(to: memoryview, source: memoryview) -> None:
    """Do what ``to[:] = source`` does, for views of bytes that do not overlap."""
    size = len(source)
    count = threads(size)
    if count < 2 or not source.c_contiguous or not size == source.nbytes == len(to):
        to[:] = source
        return
    there, here, step = address_of(to), address_of(source), -(-size // count)
    shares = starmap(ctypes.memmove, [(there + at, here + at, min(step, size - at)) for at in range(0, size, step)])
    # Helpers hold the gate for reading while they copy. One that comes late finds no share left.
    gate, leave = [(_Gate(),)], _libc.pthread_rwlock_unlock
    mine = chain(shares, starmap(_libc.pthread_rwlock_wrlock, gate), starmap(leave, gate))
    try:
        for _ in range(count - 1):
            theirs = chain(starmap(_libc.pthread_rwlock_rdlock, gate), shares, starmap(leave, gate))
            _thread.start_new_thread(sum, (theirs,))
    except RuntimeError as e:
        if not ours(e):
            raise  # else there are no more threads, and we copy alone
    finally:
        sum(mine)


def address_of(view: memoryview) -> int:
    """Return where the bytes of a view begin."""
    address, size = ctypes.c_size_t(), ctypes.c_ssize_t()
    _locate(view, ctypes.byref(address), ctypes.byref(size))
    return address.value
