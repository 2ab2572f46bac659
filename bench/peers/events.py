"""Counts what this process and its descendants do, with the kernel's perf events."""

from __future__ import annotations

import ctypes
import errno
import fcntl
import os
import platform
import struct
import subprocess
import sys
from typing import NamedTuple

_HARDWARE, _SOFTWARE, _TRACEPOINT = range(3)
_INHERIT = 2  # new threads and child processes count too
_SET_FILTER = 0x40082406
_MACHINE = ["x86_64", "aarch64"].index(platform.machine())
_PERF_EVENT_OPEN = (298, 241)[_MACHINE]
# The system calls with which threads wait, wake each other and are preempted, with their numbers on both machines.
_WAITING_CALLS = {
    "sched_yield": (24, 124),
    "poll, or ppoll": (7, 73),
    "futex": (202, 98),
    "nanosleep": (35, 101),
    "epoll_pwait": (281, 22),
    "epoll_ctl": (233, 21),
    "tgkill": (234, 131),
    "rt_sigreturn, which leaves no number": (-1, -1),
}
_GETPID = (39, 172)[_MACHINE]  # in Go, it is part of a preemption, and wakes the monitor thread (pkg/socket)
# How many of these a reader needs depends on how soon the response comes, so they have a count of their own.
_WAITS = " || ".join(
    [
        f"ret == -{errno.EAGAIN}",
        f'(id == {_GETPID} && comm == "yr")',
        *(f"id == {numbers[_MACHINE]}" for numbers in _WAITING_CALLS.values()),
    ]
)
_libc = ctypes.CDLL(None, use_errno=True)


class Event(NamedTuple):
    """The type and the config of a perf_event_attr, and a tracepoint's filter."""

    kind: int
    config: int
    condition: str = ""


class Counters:
    """The events of this thread, and of all threads and processes that descend from it from now on."""

    def __init__(self) -> None:
        exits = _system_call_exits()
        events = {
            "system calls": Event(_TRACEPOINT, exits, f"!({_WAITS})"),
            "waits and wakeups": Event(_TRACEPOINT, exits, _WAITS),
            "context switches": Event(_SOFTWARE, 3),
            "page faults": Event(_SOFTWARE, 2),
            "instructions": Event(_HARDWARE, 1),
        }
        self._descriptors: dict[str, int] = {}
        for name, event in events.items():
            try:
                self._descriptors[name] = _open(event)
            except OSError:
                print(f"{name} are not counted: that needs root, and a machine that offers them", file=sys.stderr)

    def read(self) -> dict[str, int]:
        """Return the totals of the events that this user can count here, by name."""
        return {name: struct.unpack("=Q", os.read(fd, 8))[0] for name, fd in self._descriptors.items()}


def _system_call_exits() -> int:
    """Return the number of that tracepoint, or 0. Where tracefs is not mounted, a private mount is tried."""
    read = "cat /sys/kernel/tracing/events/raw_syscalls/sys_exit/id"
    script = f"{read} || unshare --mount sh -c 'mount -t tracefs tracefs /sys/kernel/tracing && {read}'"
    return int(subprocess.run(["sh", "-c", script], capture_output=True, check=False).stdout or 0)


def _open(event: Event) -> int:
    attributes = struct.pack("=IIQ24xQ16x", event.kind, 64, event.config, _INHERIT)
    this_thread, any_core, no_group = 0, -1, -1
    fd: int = _libc.syscall(_PERF_EVENT_OPEN, attributes, this_thread, any_core, no_group, ctypes.c_ulong(0))
    if fd < 0:
        raise OSError(ctypes.get_errno(), "perf_event_open failed")
    if event.condition:
        fcntl.ioctl(fd, _SET_FILTER, event.condition.encode() + b"\0")
    return fd
