"""Durable tasks: functions whose calls are on disk before ``start`` returns, and run until they have ended.

    @yr.task(retries=3)
    def invoice(order: int) -> str:
        ...

    run = invoice.start(7)      # the program may end now, and the cluster may be restarted
    print(run.result())

docs/tasks.md has the whole of it.
"""

from yr._tasks.attempt import Attempt, current, progress
from yr._tasks.database_results import step_results_table
from yr._tasks.database_steps import transaction
from yr._tasks.errors import Cancelled, Failed, Fatal, NoEvent, NoReply, NotFound, StepTimedOut, TaskError, TimedOut
from yr._tasks.replies import Request, receive
from yr._tasks.run import Run, Status, results, search
from yr._tasks.steps import now, random, step, step_key, uuid
from yr._tasks.streams import Item, Stream, emit
from yr._tasks.task import Task, find, task
from yr._tasks.undo import UNKNOWN, undone_step_key
from yr._tasks.waits import first, join, restart, sleep, wait_for

__all__ = [
    "UNKNOWN",
    "Attempt",
    "Cancelled",
    "Failed",
    "Fatal",
    "Item",
    "NoEvent",
    "NoReply",
    "NotFound",
    "Request",
    "Run",
    "Status",
    "StepTimedOut",
    "Stream",
    "Task",
    "TaskError",
    "TimedOut",
    "current",
    "emit",
    "find",
    "first",
    "join",
    "now",
    "progress",
    "random",
    "receive",
    "restart",
    "results",
    "search",
    "sleep",
    "step",
    "step_key",
    "step_results_table",
    "task",
    "transaction",
    "undone_step_key",
    "uuid",
    "wait_for",
]
