"""Durable tasks: functions whose calls are on disk before ``start`` returns, and run until they have ended.

    @yr.task(retries=3)
    def invoice(order: int) -> str:
        ...

    run = invoice.start(7)      # the program may end now, and the cluster may be restarted
    print(run.result())

docs/tasks.md has the whole of it.
"""

from yr._tasks.attempt import Attempt, current, progress
from yr._tasks.errors import Cancelled, Failed, NoEvent, NotFound, TaskError, TimedOut
from yr._tasks.run import Run, Status, results, search
from yr._tasks.steps import step, step_key
from yr._tasks.task import Task, find, task
from yr._tasks.waits import join, sleep, wait_for

__all__ = [
    "Attempt",
    "Cancelled",
    "Failed",
    "NoEvent",
    "NotFound",
    "Run",
    "Status",
    "Task",
    "TaskError",
    "TimedOut",
    "current",
    "find",
    "join",
    "progress",
    "results",
    "search",
    "sleep",
    "step",
    "step_key",
    "task",
    "wait_for",
]
