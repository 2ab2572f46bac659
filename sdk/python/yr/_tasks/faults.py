"""Reports that a task may not replay correctly. A strict task fails; other tasks get a warning."""

from __future__ import annotations

import sys
from typing import NoReturn

from yr._worker.ending import flush_stdio

from .attempt import Attempt
from .stops import Halt

_MAX_WARNINGS, _MAX_TEXT = 20, 1000  # the owner's limits


def warn(attempt: Attempt, text: str) -> None:
    """Add a warning to the task's status and log, once."""
    text, known = text.encode(errors="backslashreplace").decode()[:_MAX_TEXT], attempt._work.setdefault("warnings", [])
    if text not in known and len(known) < _MAX_WARNINGS:
        known.append(text)
        attempt._host.enqueue({"id": attempt.id, "warning": text})
        attempt._unprinted += (text,)
        if not attempt._waking:
            print_warnings(attempt)


def print_warnings(attempt: Attempt) -> None:
    """Print the warnings that were held back."""
    texts, attempt._unprinted = attempt._unprinted, ()
    for text in texts:
        print(f"yr: warning: {text}", file=sys.stderr)


def report(attempt: Attempt, text: str) -> None:
    """Warn, or mark a strict task as failed. The caller, or the task's next step, then raises ``Halt``."""
    if not attempt._work.get("strict"):
        warn(attempt, text)
    elif not attempt._fault:
        attempt._fault, attempt._final = text, True


def check(attempt: Attempt) -> None:
    """Raise ``Halt`` if the attempt has a fault."""
    if attempt._fault:
        raise Halt(attempt._fault)


def halt(attempt: Attempt, text: str) -> NoReturn:
    """End the attempt with an error that the task's code cannot mistake for a step's exception."""
    attempt._fault = attempt._fault or text
    raise Halt(attempt._fault)


def end_replay(attempt: Attempt) -> None:
    """Note that a woken attempt has reached the point where it slept. The replay's output is already in the log."""
    if attempt._waking:
        flush_stdio()
        attempt._host.awake(attempt)
        print_warnings(attempt)
