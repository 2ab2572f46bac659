"""Counts what processes do, with the kernel's perf events."""

from __future__ import annotations

import contextlib
import ctypes
import errno
import fcntl
import os
import platform
import struct
import subprocess
import sys
from collections.abc import Iterator
from typing import NamedTuple

_HARDWARE, _SOFTWARE, _TRACEPOINT = range(3)
_INHERIT = 2  # new threads and child processes count too
_SET_FILTER = 0x40082406
_PERF_EVENT_OPEN, _SCHED_YIELD, _POLL = {"x86_64": (298, 24, 7), "aarch64": (241, 124, 73)}[platform.machine()]
# How often a reader polls depends on how long the response takes, so these calls have a count of their own.
_EMPTY = f"ret == -{errno.EAGAIN} || id == {_SCHED_YIELD} || (id == {_POLL} && ret == 0)"
_libc = ctypes.CDLL(None, use_errno=True)


class Event(NamedTuple):
    """The type and the config of a perf_event_attr, and a tracepoint's filter."""

    kind: int
    config: int
    condition: str = ""


def offered() -> dict[str, Event]:
    """Return the events that this user can count here, by name, and print the names of the others."""
    exits = _system_call_exits()
    events = {
        "system calls": Event(_TRACEPOINT, exits, f"!({_EMPTY})"),
        "empty polls": Event(_TRACEPOINT, exits, _EMPTY),
        "context switches": Event(_SOFTWARE, 3),
        "page faults": Event(_SOFTWARE, 2),
        "instructions": Event(_HARDWARE, 1),
    }
    for name, event in list(events.items()):
        try:
            os.close(_open(event, os.getpid()))
        except OSError:
            print(f"{name} are not counted: that needs root, and a machine that offers them", file=sys.stderr)
            del events[name]
    return events


def _system_call_exits() -> int:
    """Return the number of that tracepoint, or 0. Where tracefs is not mounted, a private mount is tried."""
    read = "cat /sys/kernel/tracing/events/raw_syscalls/sys_exit/id"
    script = f"{read} || unshare --mount sh -c 'mount -t tracefs tracefs /sys/kernel/tracing && {read}'"
    return int(subprocess.run(["sh", "-c", script], capture_output=True, check=False).stdout or 0)


def _open(event: Event, thread: int) -> int:
    attributes = struct.pack("=IIQ24xQ16x", event.kind, 64, event.config, _INHERIT)
    any_core = no_group = -1
    fd: int = _libc.syscall(_PERF_EVENT_OPEN, attributes, thread, any_core, no_group, ctypes.c_ulong(0))
    if fd < 0:
        raise OSError(ctypes.get_errno(), "perf_event_open failed")
    if event.condition:
        fcntl.ioctl(fd, _SET_FILTER, event.condition.encode() + b"\0")
    return fd


@contextlib.contextmanager
def counted(events: dict[str, Event], pids: list[int]) -> Iterator[dict[str, int]]:
    """Give a dictionary that has the sums over all threads of the processes when the block has ended."""
    counters: dict[int, str] = {}  # the name of the event, by descriptor
    totals = dict.fromkeys(events, 0)

    def add(sign: int) -> None:
        for fd, name in counters.items():
            totals[name] += sign * struct.unpack("=Q", os.read(fd, 8))[0]

    try:
        for thread in _threads(pids):
            with contextlib.suppress(ProcessLookupError):  # it has ended
                for name, event in events.items():
                    counters[_open(event, thread)] = name
        add(-1)
        yield totals
        add(+1)
    finally:
        for fd in counters:
            os.close(fd)


def _threads(pids: list[int]) -> Iterator[int]:
    for pid in pids:
        with contextlib.suppress(FileNotFoundError):
            yield from map(int, os.listdir(f"/proc/{pid}/task"))
