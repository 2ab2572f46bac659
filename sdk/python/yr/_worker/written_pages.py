"""The pages of a template that its workers write as they start. A spare copies them while it waits for its order.

Faults for those pages take most of a start, so the template also keeps their number small. Copying every page would
give each worker four times the private memory.
"""

from __future__ import annotations

import collections
import contextlib
import ctypes
import mmap
import re
import sys

_ENTRY_BYTES = 8  # of /proc/PID/pagemap
# From the last byte of a little-endian entry to whether the page is present, anonymous and mapped by one process.
_IS_PRIVATE = bytes(flags & 0b1010_0001 == 0b1000_0001 for flags in range(256))
_MADV_POPULATE_WRITE = 23  # since Linux 5.14
_madvise = ctypes.CDLL(None).madvise
_madvise.argtypes = ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int

_BLOCK_SIZES = range(512, 16, -16)  # of Python's allocator for small objects
_PROBE_BYTES = 256 << 10  # more than the gaps of any one size after the template's imports
_fillers: list[object] = []

Ranges = list[tuple[int, int]]  # addresses and lengths


def minimize() -> None:
    """Prepare the memory of this process so that its forks write fewer pages."""
    # A lookup that replaces an entry of the type cache writes the reference count of the old entry's name.
    (getattr(sys, "_clear_internal_caches", None) or sys._clear_type_cache)()  # renamed in Python 3.13
    _fill_gaps()


def _fill_gaps() -> None:
    """Occupy the free blocks that imports have left between live objects, so that new objects lie close together.

    The allocator uses those blocks first, and a worker would copy a page for every few objects that it creates.
    """
    for size in _BLOCK_SIZES:
        length = size - sys.getsizeof(b"")  # no bytes object fits the smallest size, but a complex number does
        blocks = [bytes(length) if length > 1 else complex(n) for n in range(_PROBE_BYTES // size)]
        on_page = collections.Counter(id(block) // mmap.PAGESIZE for block in blocks)
        _fillers.extend(block for block in blocks if on_page[id(block) // mmap.PAGESIZE] * size < mmap.PAGESIZE // 2)


def of_workers(pids: list[int]) -> Ranges:
    """Return the memory of this process that each of its forks has written; nothing if one of them has ended."""
    with contextlib.suppress(OSError), contextlib.ExitStack() as opened:
        pagemaps = [opened.enter_context(open(f"/proc/{pid}/pagemap", "rb", buffering=0)) for pid in pids]
        ranges = []
        for start, end in _writable_mappings():
            pages = (end - start) // mmap.PAGESIZE
            in_all = -1
            for pagemap in pagemaps:
                pagemap.seek(start // mmap.PAGESIZE * _ENTRY_BYTES)
                flags = pagemap.read(pages * _ENTRY_BYTES)[_ENTRY_BYTES - 1 :: _ENTRY_BYTES]
                in_all &= int.from_bytes(flags.translate(_IS_PRIVATE), "little")
            for run in re.finditer(b"\x01+", in_all.to_bytes(pages, "little")):
                ranges.append((start + run.start() * mmap.PAGESIZE, len(run[0]) * mmap.PAGESIZE))
        return ranges
    return []


def _writable_mappings() -> list[tuple[int, int]]:
    with open("/proc/self/maps", "rb") as maps:
        found = re.findall(rb"^(\w+)-(\w+) rw-p ", maps.read(), re.MULTILINE)
    return [(int(start, 16), int(end, 16)) for start, end in found]


def copy(ranges: Ranges) -> None:
    """Make the pages private to this process, with their contents unchanged. A refusal only leaves them shared."""
    for address, length in ranges:
        _madvise(address, length, _MADV_POPULATE_WRITE)
