"""The process that starts a sandbox's commands, and ends with the sandbox whatever they have started.

Run as ``python -I -S _guard.py FD DIRECTORY``. FD is a socket to the instance, with a line of JSON for each order,
``{"id","argv","cwd","env","out","err"}`` or ``{"kill": id}``, and one back for each command that has ended,
``{"id","status"}`` or ``{"id","error"}``. Every process below this one stays below it, also those that become
daemons: the kernel gives it the orphans. So when the socket closes, because the instance has ended in whatever way,
nothing is left running, and DIRECTORY is removed if it is not empty text.

It uses nothing but the standard library, and holds no state worth keeping.
"""

import contextlib
import ctypes
import json
import os
import resource
import select
import shutil
import signal
import socket
import subprocess
import sys

_FIRST_MARK = 1 << 50  # a command's processes inherit a value of RLIMIT_RSS, which the kernel does not enforce
_SUBREAPER = 36  # PR_SET_CHILD_SUBREAPER


def serve(orders: socket.socket) -> None:
    """Start and reap commands until the socket closes."""
    running: dict = {}  # pid -> id
    wake, signalled = socket.socketpair()
    wake.setblocking(False)
    signalled.setblocking(False)
    signal.signal(signal.SIGCHLD, lambda *_: None)
    signal.set_wakeup_fd(signalled.fileno(), warn_on_full_buffer=False)
    pending = b""
    while True:
        readable, _, _ = select.select([orders, wake], [], [])
        if wake in readable:
            with contextlib.suppress(BlockingIOError):
                while wake.recv(4096):
                    pass
            for pid, status in reap():
                if pid in running:
                    say(orders, {"id": running.pop(pid), "status": status})
        if orders in readable:
            data = orders.recv(1 << 20)
            if not data:
                signal.set_wakeup_fd(-1)  # its socket goes now
                return
            *lines, pending = (pending + data).split(b"\n")
            for line in lines:
                order = json.loads(line)
                if "kill" in order:
                    for pid, id in running.items():
                        if id == order["kill"]:
                            with contextlib.suppress(OSError):
                                os.killpg(pid, signal.SIGKILL)
                            kill_marked(id)
                    continue
                try:
                    running[start(order)] = order["id"]
                except (OSError, ValueError) as e:
                    say(orders, {"id": order["id"], "error": str(e)})


def start(order: dict) -> int:
    """Start a command in a session of its own; its output goes to files, which nobody has to read meanwhile."""
    if order.get("mark"):
        with contextlib.suppress(ValueError):
            resource.setrlimit(resource.RLIMIT_RSS, (_FIRST_MARK + order["id"], resource.RLIM_INFINITY))
    with open(order["out"], "wb") as out, open(order["err"], "wb") as err:
        process = subprocess.Popen(
            order["argv"],
            cwd=order["cwd"],
            env=order["env"],
            stdin=subprocess.DEVNULL,
            stdout=out,
            stderr=err,
            start_new_session=True,
        )
    process.returncode = 0  # reaped here, not by subprocess
    return process.pid


def kill_marked(number: int) -> None:
    """Kill the processes of a command that have left its group."""
    killed: set[int] = set()
    while True:
        before = len(killed)
        for pid in below(os.getpid()):
            with contextlib.suppress(OSError):
                if resource.prlimit(pid, resource.RLIMIT_RSS)[0] == _FIRST_MARK + number:
                    os.kill(pid, signal.SIGKILL)
                    killed.add(pid)
        if len(killed) == before:
            return


def reap() -> list:
    """Return ``(pid, exit code)`` of the children that have ended; a signal is a negative code."""
    ended = []
    with contextlib.suppress(ChildProcessError):
        while True:
            pid, status = os.waitpid(-1, os.WNOHANG)
            if pid == 0:
                break
            ended.append((pid, -os.WTERMSIG(status) if os.WIFSIGNALED(status) else os.WEXITSTATUS(status)))
    return ended


def say(to: socket.socket, message: dict) -> None:
    """Send a line; nobody may be left to read it."""
    with contextlib.suppress(OSError):
        to.sendall(json.dumps(message).encode() + b"\n")


def end_all() -> None:
    """Kill every process below this one, until there is none."""
    while True:
        for pid in below(os.getpid()):
            with contextlib.suppress(OSError):
                os.kill(pid, signal.SIGKILL)
        try:
            os.waitpid(-1, 0)
        except ChildProcessError:
            return


def below(top: int) -> list:
    """Return the pids of all descendants."""
    children: dict = {}
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open(f"/proc/{name}/stat", "rb") as file:
            children.setdefault(int(file.read().rpartition(b")")[2].split()[1]), []).append(int(name))
    found = [top]
    for pid in found:
        found += children.get(pid, ())
    return found[1:]


def adopt_orphans() -> None:
    """Have the kernel give this process those below it whose parents end."""
    ctypes.CDLL(None).prctl(_SUBREAPER, 1, 0, 0, 0)


def main() -> None:
    """Serve, then leave nothing behind."""
    adopt_orphans()
    try:
        serve(socket.socket(fileno=int(sys.argv[1])))
    finally:
        end_all()
        if sys.argv[2]:
            shutil.rmtree(sys.argv[2], ignore_errors=True)


if __name__ == "__main__":
    main()
