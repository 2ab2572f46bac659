"""Detects uses of the clock and of random numbers outside of steps, where a replay would get different values.

``datetime.now`` cannot be patched, so a profile function watches. It runs only while a woken task replays code for the
first time, and only for a bounded number of calls between two steps.
"""

from __future__ import annotations

import datetime
import os
import random
import sys
import threading
import time
from types import FrameType
from typing import Any

from yr._base import modules
from yr._workloads.tasks.steps import attempt as attempts
from yr._workloads.tasks.steps.attempt import RunningAttempt

_MAX_EVENTS = 2000  # between two steps: under a millisecond
_CLOCK, _RANDOM, _ID = "yr.tasks.now()", "yr.tasks.random()", "yr.tasks.uuid()"
_BUILTINS = {  # by the name of a function in C: the objects that have it, and its replacement
    **dict.fromkeys(("time", "time_ns", "monotonic", "monotonic_ns"), ((time,), _CLOCK)),
    **dict.fromkeys(("now", "utcnow", "today"), ((datetime.datetime, datetime.date), _CLOCK)),
    **dict.fromkeys(("random", "getrandbits"), ((random.random.__self__,), _RANDOM)),  # type: ignore[attr-defined]
    "urandom": ((os.urandom.__self__,), _RANDOM),  # type: ignore[attr-defined]
}
_FUNCTIONS = {("uuid", "uuid1"): _ID, ("uuid", "uuid4"): _ID, ("django.utils.timezone", "now"): _CLOCK}


class _Watcher(threading.local):
    """The profile function, with a state for each thread.

    Its only instance is never freed. CPython 3.11 still calls a profile function that was removed during a
    garbage collection, and holds no reference to it.
    """

    _attempt: RunningAttempt | None = None
    _left = 0  # events

    def start(self, attempt: RunningAttempt) -> None:
        self._attempt, self._left = attempt, _MAX_EVENTS
        sys.setprofile(self)

    def stop(self) -> None:
        sys.setprofile(None)
        self._attempt = None

    def __call__(self, frame: FrameType, event: str, called: Any) -> None:
        self._left -= 1
        if self._left < 0 or not (self._attempt and self._attempt.waking):
            self.stop()
        elif event == "c_call" and (known := _BUILTINS.get(getattr(called, "__name__", ""))):
            if any(getattr(called, "__self__", None) is owner for owner in known[0]):
                self._found(frame, called.__name__, known[1])
        elif event == "call" and frame.f_back and (replacement := _replacement(frame)):
            self._found(frame.f_back, frame.f_code.co_name, replacement)

    def _found(self, caller: FrameType, name: str, replacement: str) -> None:
        code, attempt = caller.f_code, self._attempt
        if attempt and modules.is_own(code.co_filename) and attempts.running() is attempt:  # they may share a thread
            attempt.report(
                f"UnrecordedValue: {code.co_name} calls {name}() outside of a step, at"
                f" {os.path.basename(code.co_filename)}:{caller.f_lineno}, and gets another value each time that the"
                f" task wakes. Use {replacement}, or move the call into a step.",
            )


_watcher = _Watcher()


def _replacement(frame: FrameType) -> str | None:
    module = frame.f_globals.get("__name__", "")
    if module == "secrets" or (module == "random" and frame.f_locals.get("self") in _BUILTINS["random"][0]):
        return _RANDOM
    return _FUNCTIONS.get((module, frame.f_code.co_name))


def watch(attempt: RunningAttempt) -> None:
    """Watch this thread until its next step, if the attempt is replaying after a sleep and no profiler runs."""
    if not attempt.waking or sys.getprofile() is not None:
        return
    if attempt.work.get("moved") or not (attempt.journal and attempt.journal.was_replayed_before()):
        _watcher.start(attempt)


def stop_watching(attempt: RunningAttempt) -> None:
    """Undo ``watch``."""
    if attempt.resumed and sys.getprofile() is _watcher:
        _watcher.stop()
