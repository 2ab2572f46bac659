"""Which pages a spare copies ahead."""

import os
import subprocess
import sys

import pytest

pytestmark = pytest.mark.skipif(not os.path.exists("/proc/self/pagemap"), reason="the kernel shows no pages")

# It runs in a process of its own, because pytest's may have threads and must not fork.
PROGRAM = """
import ctypes, mmap, os
from yr._worker import written_pages

PAGE = mmap.PAGESIZE
memory = mmap.mmap(-1, 8 * PAGE, mmap.MAP_PRIVATE)
memory.write(b"t" * len(memory))
start = ctypes.addressof(ctypes.c_char.from_buffer(memory))
alive, keep_alive = os.pipe()


def fork(work):
    done, say_done = os.pipe()
    pid = os.fork()
    if pid == 0:
        os.close(keep_alive)
        work()
        os.write(say_done, memory[::PAGE])
        os.read(alive, 1)
        os._exit(0)
    os.close(say_done)
    return pid, os.read(done, 8)


def write(*pages):
    for page in pages:
        memory[page * PAGE] = ord("w")


def pages_in(ranges):
    return [page for page in range(8) if any(at <= start + page * PAGE < at + length for at, length in ranges)]


workers = [fork(lambda: write(1, 2, 5, 6))[0], fork(lambda: write(0, 1, 2, 6))[0]]
written = written_pages.of_workers(workers)
assert pages_in(written) == [1, 2, 6], pages_in(written)

spare, contents = fork(lambda: written_pages.copy(written))
can_populate = written_pages._madvise(start, 0, written_pages._MADV_POPULATE_WRITE) == 0
assert contents == b"tttttttt"
assert pages_in(written_pages.of_workers([spare])) == ([1, 2, 6] if can_populate else [])

os.close(keep_alive)
for pid in (*workers, spare):
    os.waitpid(pid, 0)
assert written_pages.of_workers(workers) == []
"""


def test_a_spare_copies_the_pages_that_all_workers_have_written():
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    subprocess.run([sys.executable, "-c", PROGRAM], env=environment, check=True, timeout=60)


GAPS = """
import mmap
from yr._worker import written_pages

old = [bytes(300) for _ in range(5000)]
del old[::25]  # leaves 200 gaps, each on another page
written_pages.minimize()
new = [bytes(300) for _ in range(100)]
pages = {id(block) // mmap.PAGESIZE for block in new}
assert len(pages) < 25, len(pages)
"""


def test_new_objects_lie_close_together():
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    subprocess.run([sys.executable, "-c", GAPS], env=environment, check=True, timeout=60)
