"""What follows when a task may not replay correctly: a warning, or for a strict task its end."""

from __future__ import annotations

import sys
from typing import NoReturn

from yr._worker.ending import flush_stdio

from .attempt import Attempt
from .stops import Halt

_MAX_WARNINGS, _MAX_TEXT = 20, 1000  # as the home keeps them


def warn(attempt: Attempt, text: str) -> None:
    """Add a warning to the task's status and log, once."""
    text, known = text.encode(errors="backslashreplace").decode()[:_MAX_TEXT], attempt._work.setdefault("warnings", [])
    if text not in known and len(known) < _MAX_WARNINGS:
        known.append(text)
        attempt._host.note({"id": attempt.id, "warning": text})
        attempt._unprinted += (text,)
        if not attempt._waking:
            print_warnings(attempt)


def print_warnings(attempt: Attempt) -> None:
    """Write to the log the warnings that it lacks."""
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
    """End the attempt with an error that its code cannot take for a step's."""
    attempt._fault = attempt._fault or text
    raise Halt(attempt._fault)


def end_replay(attempt: Attempt) -> None:
    """Note that a woken attempt is where it went to sleep. The log already has what it printed on the way."""
    if attempt._waking:
        flush_stdio()
        attempt._host.awake(attempt)
        print_warnings(attempt)
