"""Raises ``KeyboardInterrupt`` in a cancelled function that runs in the main thread.

A signal also ends a sleep or a wait for a lock. Its handler never raises in the worker's own code, which must send
exactly one result.
"""

from __future__ import annotations

import os
import signal
import threading
import time
from types import FrameType
from typing import Callable

_SIGNAL = signal.SIGRTMIN + 7  # a signal that programs do not use
_RETRY_SECONDS = 0.05  # the handler may decline, and Python misses a signal just before a blocking system call
_WORKER_FOLDER = os.path.dirname(__file__) + os.sep
_CALLERS_OF_USER_CODE = ("run", "__next__")  # of Tasks and of the giver


class Cancelled(KeyboardInterrupt):
    """The caller has cancelled the running function."""


class Interrupts:
    """The main thread creates this. ``running`` returns the IDs of the calls that run now."""

    def __init__(self, running: Callable[[], list[bytes]]) -> None:
        self._running = running
        self._call = b""  # the last call that was cancelled; it is interrupted once, so that its cleanup can finish
        self._raised = False
        signal.signal(_SIGNAL, self._on_signal)

    def interrupt(self, call: bytes) -> None:
        """Interrupt a call if it is running. This does not wait."""
        if call != self._call and call in self._running():
            self._call, self._raised = call, False
            threading.Thread(target=self._send_signals, args=(call,), name="yr-interrupt", daemon=True).start()

    def _send_signals(self, call: bytes) -> None:
        while call in self._running() and not self._raised:
            signal.pthread_kill(threading.main_thread().ident or 0, _SIGNAL)
            time.sleep(_RETRY_SECONDS)

    def _on_signal(self, number: int, frame: FrameType | None) -> None:
        if not self._raised and self._call in self._running() and _in_user_code(frame):
            self._raised = True
            raise Cancelled


def _in_user_code(top: FrameType | None) -> bool:
    frame = top
    while frame is not None and not frame.f_code.co_filename.startswith(_WORKER_FOLDER):
        frame = frame.f_back
    return frame is not None and frame is not top and frame.f_code.co_name in _CALLERS_OF_USER_CODE
