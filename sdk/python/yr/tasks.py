"""Durable tasks: functions whose calls are on disk before ``start`` returns, and run until they have ended.

    @yr.task(retries=3)
    def invoice(order: int) -> str:
        ...

    run = invoice.start(7)      # the program may end now, and the cluster may be restarted
    print(run.result())

docs/tasks.md has the whole of it.
"""

from yr._tasks.attempt import Attempt, current, progress
from yr._tasks.errors import Cancelled, Failed, Fatal, NoEvent, NotFound, StepTimedOut, TaskError, TimedOut
from yr._tasks.run import Run, Status, results, search
from yr._tasks.steps import now, random, step, step_key, uuid
from yr._tasks.task import Task, find, task
from yr._tasks.waits import first, join, restart, sleep, wait_for

__all__ = [
    "Attempt",
    "Cancelled",
    "Failed",
    "Fatal",
    "NoEvent",
    "NotFound",
    "Run",
    "Status",
    "StepTimedOut",
    "Task",
    "TaskError",
    "TimedOut",
    "current",
    "find",
    "first",
    "join",
    "now",
    "progress",
    "random",
    "restart",
    "results",
    "search",
    "sleep",
    "step",
    "step_key",
    "task",
    "uuid",
    "wait_for",
]
