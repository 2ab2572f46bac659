"""Durable tasks: functions whose calls are on disk before ``start`` returns, and run until they have ended.

    @yr.task(retries=3)
    def invoice(order: int) -> str:
        ...

    run = invoice.start(7)      # the program may end now, and the cluster may be restarted
    print(run.result())

docs/tasks.md has the whole of it.
"""

from yr._workloads.tasks.data.database_results import step_results_table
from yr._workloads.tasks.data.errors import (
    Cancelled,
    Failed,
    Fatal,
    NoEvent,
    NoReply,
    NotFound,
    StepTimedOut,
    TaskError,
    TimedOut,
)
from yr._workloads.tasks.handles.run import Run, Status, results, search
from yr._workloads.tasks.handles.task import Task, find, task
from yr._workloads.tasks.steps.attempt import Attempt, current, progress
from yr._workloads.tasks.steps.database_steps import transaction
from yr._workloads.tasks.steps.replies import Request, receive
from yr._workloads.tasks.steps.steps import now, random, step, step_key, uuid
from yr._workloads.tasks.steps.streams import Item, Stream, emit
from yr._workloads.tasks.steps.undo import UNKNOWN, undone_step_key
from yr._workloads.tasks.steps.waits import first, join, restart, sleep, wait_for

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
