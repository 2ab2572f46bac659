"""Real nodes under seccomp filters that refuse the system calls of newer kernels."""

from __future__ import annotations

import ctypes
import errno
import os
import select
import signal
import subprocess
import sys
from pathlib import Path

import pytest
import yr
from node import TIMEOUT, YR, Node, run, until

HERE = Path(__file__).parent


def under(release: str) -> list[object]:
    return [sys.executable, "-S", HERE / "old_kernel.py", release]


def old_node(prefix: Path, release: str) -> Node:
    node = Node(prefix)
    node.command = [*under(release), YR]
    return node


def ended(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] in "ZX"
    except (FileNotFoundError, ProcessLookupError):
        return True


@pytest.mark.parametrize(
    ("release", "error"), [("5.10", errno.EINVAL), ("4.18", errno.ENOSYS), ("4.18-strict", errno.EPERM)]
)
def test_the_filter_refuses_close_range_with_cloexec(release: str, error: int) -> None:
    program = "import ctypes; ctypes.CDLL(None, use_errno=True).syscall(436, 99, 99, 4); print(ctypes.get_errno())"
    assert int(run(*under(release), sys.executable, "-Sc", program)) == error


@pytest.mark.parametrize("release", ["5.10", "4.18"])
def test_a_node_survives_crashes_and_stops(tmp_path: Path, release: str) -> None:
    @yr.instance
    class Process:
        def pid(self) -> int:
            return os.getpid()

        def exit(self) -> None:
            os._exit(7)

    with old_node(tmp_path, release).start() as node:
        assert "intact" in node.run(*under(release), sys.executable, HERE / "memory.py")
        with node.driver():
            child, adopted, survivor = (Process.invoke() for _ in range(3))
            pids = yr.get([each.pid.invoke() for each in (child, adopted, survivor)], TIMEOUT)
            with pytest.raises(RuntimeError, match="exit code 7"):
                yr.get(child.exit.invoke(), TIMEOUT)

            crashed = node.daemon()
            node.crash()
            until(lambda: ended(crashed))
            assert yr.get([adopted.pid.invoke(), survivor.pid.invoke()], TIMEOUT) == pids[1:]
            with pytest.raises(RuntimeError, match="its status is not known"):
                yr.get(adopted.exit.invoke(), TIMEOUT)

            pids += [node.daemon(), node.supervisor]
            node.stop()
            assert all(map(ended, pids))


def test_a_temporary_node_inherits_no_pipe_and_ends_with_its_owner_after_a_restart(tmp_path: Path) -> None:
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as owner, old_node(tmp_path, "4.18") as node:
        os.mkfifo(tmp_path / "pipe")
        with open(os.open(tmp_path / "pipe", os.O_RDONLY | os.O_NONBLOCK), "rb") as pipe:
            plain, node.command = node.command, ["sh", "-c", 'exec "$@" 9>"$0"', tmp_path / "pipe", *node.command]
            node.start("--temporary", f"--owner-pid={owner.pid}")
            node.command = plain
            assert select.select([pipe], [], [], TIMEOUT)[0], "the node still has the pipe"
        crashed = node.daemon()
        node.crash()
        until(lambda: ended(crashed))
        with node.driver():
            assert yr.get(yr.put(1), TIMEOUT) == 1
        owner.send_signal(signal.SIGKILL)  # it remains a zombie
        until(lambda: ended(node.supervisor))
        node.running = False


def test_a_strict_sandbox_runs_each_call_once_and_says_what_it_lacks(tmp_path: Path) -> None:
    log = tmp_path / "calls"

    @yr.invoke
    def record(number: int) -> None:
        if number == 300:
            ctypes.PyDLL(None).usleep(300_000)  # holds the interpreter's lock, so that the worker is fenced
        with open(log, "a") as file:
            file.write(f"{number}\n")

    with old_node(tmp_path, "4.18-strict").start(cpu=2000) as node, node.driver():
        yr.get([record.invoke(number) for number in range(400)], TIMEOUT)
        assert sorted(map(int, log.read_text().split())) == list(range(400))
        with pytest.raises(Exception, match=r"containers need Linux 5\.1[01].*upgrade the kernel"):
            yr.get(record.options(image="localhost/none").invoke(0), TIMEOUT)
        report = node.run("sh", "-c", '"$@" || true', "sh", *node.command, "doctor", "--log-dir-prefix", tmp_path)
        assert "containers need Linux 5.1" in report
        assert "membarrier" in report
