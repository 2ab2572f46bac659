"""Keeps objects alive for forked children, whose inherited views the node knows nothing of.

A child inherits the writing end of a pipe, and passes it on to its own children. The pipe therefore ends when the last
of them has exited or started another program.
"""

from __future__ import annotations

import os
import select
import threading
from typing import Any

from yr._core.shared_memory.memory import Descriptor

_writing_ends: dict[int, list[int]] = {}  # by the thread that is forking


class Forks:
    """What one session holds for forked children."""

    def __init__(self) -> None:
        self._held: dict[Descriptor, list[Any]] = {}  # by the reading end

    def hold(self, objects: list[Any]) -> None:
        """Keep references for the child that this thread is about to fork."""
        self.release_ended()
        if objects:
            reading, writing = os.pipe()
            _writing_ends.setdefault(threading.get_ident(), []).append(writing)
            self._held[Descriptor(reading)] = objects

    def release_ended(self) -> None:
        """Drop the references of the children that have ended."""
        for reading in list(self._held):
            poller = select.poll()
            poller.register(reading.fd, select.POLLHUP)
            if poller.poll(0):
                self._held.pop(reading, None)


def _after_fork_in_parent() -> None:
    for writing in _writing_ends.pop(threading.get_ident(), ()):
        os.close(writing)


os.register_at_fork(after_in_parent=_after_fork_in_parent, after_in_child=_writing_ends.clear)
