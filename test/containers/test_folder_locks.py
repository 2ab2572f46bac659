"""Locks in a folder that agent/launch/ownerfs serves. The same calls in a plain folder give the right answers."""

from __future__ import annotations

import contextlib
import os
import random
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Callable

import pytest
from container_lab import BINARY, until

# The mount exists only in this shell's namespace, and the server ends with the shell's input.
SERVE = """
exec 3<>/dev/fuse 4<real
mount -int fuse -o fd=3,rootmode=40000,user_id=0,group_id=0,allow_other,default_permissions yr mounted
"$0" __container-folder 0:0 &
exec 3<&-; echo $!; read _ || kill -9 $!; wait
"""
EVALUATE = """
import errno, os, sqlite3, struct, sys
from fcntl import *

def lock(fd, command, kind, start=0, length=0):
    answer = fcntl(fd, command, struct.pack("hhqqi4x", kind, 0, start, length, 0))
    return "free" if command != F_GETLK or struct.unpack_from("h", answer)[0] == F_UNLCK else "held"

os.chdir(sys.argv[1])
for line in sys.stdin:
    try:
        print(eval(line), flush=True)
    except OSError as error:
        print(errno.errorcode[error.errno], flush=True)
    except sqlite3.OperationalError as error:
        print(error, flush=True)
"""
OPEN = "(fd := os.open('file', os.O_RDWR | os.O_CREAT))"

Process = Callable[[str], str]  # evaluates an expression, and returns its value or its error


class Folders(contextlib.ExitStack):
    """`mounted` shows the files of `real`, and `plain` has files of its own."""

    def __init__(self, root: Path) -> None:
        super().__init__()
        self.root = root
        for name in "real", "mounted", "plain":
            (root / name).mkdir()
        self.shell = self._start("unshare", "--mount", "sh", "-ec", SERVE, BINARY)
        self.server = int(self.shell.stdout.readline())

    def _start(self, *command: str) -> subprocess.Popen[str]:
        pipe = subprocess.PIPE
        return self.enter_context(subprocess.Popen(command, cwd=self.root, stdin=pipe, stdout=pipe, text=True))

    def process(self, folder: str) -> Process:
        python = sys.executable, "-Sc", EVALUATE, str(self.root / folder)
        child = self._start("nsenter", "--mount", f"--target={self.shell.pid}", *python)
        self.callback(child.kill)

        def evaluate(expression: str) -> str:
            print(expression, file=child.stdin, flush=True)
            return child.stdout.readline().strip()

        return evaluate

    def descriptors(self) -> int:
        return len(os.listdir(f"/proc/{self.server}/fd"))


@pytest.fixture
def folders(home: Path, tmp_path: Path) -> Iterator[Folders]:
    if not os.path.exists("/dev/fuse"):
        pytest.skip("this machine has no /dev/fuse")
    with Folders(tmp_path) as started:
        yield started


def random_call(rng: random.Random) -> str:
    fd, span = rng.randint(3, 5), f"{rng.randrange(6)}, {rng.randrange(4)}"
    calls = {
        f"os.open('{rng.choice(['file', 'link', 'other'])}', os.O_{rng.choice(['RDWR', 'RDONLY', 'WRONLY'])})": 2,
        f"os.close({fd})": 1,
        f"lock({fd}, F_SETLK, F_{rng.choice(['RD', 'WR', 'UN'])}LCK, {span})": 8,
        f"lock({fd}, F_GETLK, F_{rng.choice(['RD', 'WR'])}LCK, {span})": 4,
    }
    return rng.choices(list(calls), list(calls.values()))[0]


@pytest.mark.parametrize("seed", [1, 2])
def test_random_locks_inside_and_outside_the_mount(folders: Folders, seed: int) -> None:
    for folder in folders.root / "real", folders.root / "plain":
        (folder / "file").touch()
        (folder / "other").touch()
        os.link(folder / "file", folder / "link")
    pairs = [(folders.process(name), folders.process("plain")) for name in ("mounted", "mounted", "real")]
    rng, answers = random.Random(seed), set()
    for step in range(1000):
        (tested, reference), call = rng.choice(pairs), random_call(rng)
        expected = reference(call)
        assert tested(call) == expected, f"step {step}: {call}"
        answers.add(expected)
    assert answers >= {"free", "held", "EAGAIN", "EBADF"}


@pytest.mark.parametrize("journal", ["delete", "wal"])
def test_sqlite_writes_after_overlapping_reads(folders: Folders, journal: str) -> None:
    inside = folders.process("mounted")
    inside("(dbs := [sqlite3.connect('db', timeout=0, isolation_level=None) for _ in 'ab'])")
    inside(f"dbs[0].executescript('pragma journal_mode={journal}; create table stock(pears)')")
    for statement in "begin", "select * from stock", "commit":
        assert inside(f"[db.execute('{statement}').fetchall() for db in dbs]") == "[[], []]"
    assert inside("[db.execute('insert into stock values (6)').rowcount for db in dbs[::-1]]") == "[1, 1]"
    if journal == "delete":
        outside = folders.process("real")
        doubling = "sqlite3.connect('db', timeout=0).executescript('update stock set pears = 2 * pears').close()"
        inside("dbs[0].execute('begin immediate')")
        assert outside(doubling) == "database is locked"
        inside("dbs[0].commit()")
        assert outside(doubling) == "None"


def test_a_child_neither_shares_nor_ends_its_parents_lock(folders: Folders) -> None:
    inside, outside = folders.process("mounted"), folders.process("real")
    assert inside(OPEN) == outside(OPEN) == "3"
    assert inside("os.remove('file') or lock(fd, F_SETLK, F_WRLCK)") == "free"
    child = "os._exit(7 if lock(fd, F_GETLK, F_WRLCK) == 'held' else 0)"
    assert inside(f"os.WEXITSTATUS(os.wait()[1]) if os.fork() else {child}") == "7"
    assert outside("lock(fd, F_SETLK, F_RDLCK)") == "EAGAIN"


@pytest.mark.parametrize("folder", ["plain", "mounted"])
def test_a_query_names_the_process_that_holds_a_lock(folders: Folders, folder: str) -> None:
    holder, other = folders.process(folder), folders.process(folder)
    holder(f"lock({OPEN}, F_SETLK, F_WRLCK)")
    query = f"struct.unpack('hhqqi4x', fcntl({OPEN}, F_GETLK, struct.pack('hhqqi4x', F_WRLCK, 0, 0, 0, 0)))[4]"
    assert other(query) == holder("os.getpid()")


@pytest.mark.parametrize("folder", ["plain", "mounted"])
def test_one_of_two_processes_that_wait_for_each_other_is_refused(folders: Folders, folder: str) -> None:
    processes = folders.process(folder), folders.process(folder)
    for byte, process in enumerate(processes):
        process(f"lock({OPEN}, F_SETLK, F_WRLCK, {byte}, 1)")

    def wait_for_the_other(byte: int) -> str:
        # The alarm ends a process that hangs. One that is refused releases its lock.
        answer = processes[byte](f"__import__('signal').alarm(10) or lock(fd, F_SETLKW, F_WRLCK, {1 - byte}, 1)")
        if answer == "EDEADLOCK":
            processes[byte]("os.close(fd)")
        return answer

    with ThreadPoolExecutor(2) as pool:
        assert sorted(pool.map(wait_for_the_other, range(2))) == ["EDEADLOCK", "free"]


def test_a_killed_process_leaves_no_lock_or_descriptor(folders: Folders) -> None:
    holder, waiter = folders.process("mounted"), folders.process("mounted")
    waiter(OPEN)
    before = folders.descriptors()
    assert holder(f"lock({OPEN}, F_SETLK, F_WRLCK, 1, 1)") == "free"
    pid = holder("os.getpid()")
    assert waiter(f"os.kill({pid}, 9) or lock(fd, F_SETLKW, F_WRLCK)") == "free"
    waiter("lock(fd, F_SETLK, F_UNLCK)")
    until(lambda: folders.descriptors() == before)


@pytest.mark.parametrize("take", ["lock({}, F_OFD_SETLK, F_WRLCK)", "flock({}, LOCK_EX | LOCK_NB) or 'free'"])
def test_the_lock_of_an_open_file_lasts_until_its_last_close(folders: Folders, take: str) -> None:
    inside, outside = folders.process("mounted"), folders.process("real")
    assert inside(take.format("(first := os.open('file', os.O_RDWR | os.O_CREAT))")) == "free"
    assert inside(take.format(OPEN)) == "EAGAIN"
    inside("os.close(fd), os.close(os.dup(first))")
    assert outside(take.format(OPEN)) == "EAGAIN"
    inside("os.close(first)")
    until(lambda: outside(take.format("fd")) == "free")
