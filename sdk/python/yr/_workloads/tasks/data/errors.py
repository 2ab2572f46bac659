"""The exceptions of tasks."""

from __future__ import annotations

from yr.exception import YRError

INVALID, RAISED, NO_EVENT, CONFLICT, NOT_FOUND = 1001, 2002, 4005, 4206, 4299


class TaskError(YRError):
    """A task has no result, or cannot be changed as was asked."""


class Failed(TaskError):
    """The task's last attempt raised an exception or was lost. The message has the traceback."""


class Cancelled(TaskError):
    """The task was cancelled. Raised in the task, and in callers that wait for its result."""


class TimedOut(TaskError):
    """An attempt took longer than its ``timeout``. Raised in the task, and where its result is asked for."""


class NoEvent(TaskError, TimeoutError):
    """The event that a task waits for has not come in time."""


class NoReply(TaskError):
    """The task has ended without a reply to the event of ``Run.ask``."""


class StepTimedOut(TaskError, TimeoutError):
    """A step took longer than its ``timeout``. Raised where the step was called."""


class Fatal(Exception):
    """Raise this, or a subclass, for an error that neither the step's nor the task's ``retries`` should repeat."""


class NotFound(TaskError, LookupError):
    """There is no such task, or its retention is over."""


class Halt(BaseException):
    """Ends the code of an attempt that must not go on. ``except Exception`` does not catch it."""


def of_state(state: str, text: str) -> TaskError:
    """The exception for a task that ends in ``state``."""
    kind, code = {"cancelled": (Cancelled, 9008), "timed_out": (TimedOut, 9010)}.get(state, (Failed, RAISED))
    return kind(code, message=text)
