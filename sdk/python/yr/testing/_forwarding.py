"""Simulates the rules of workloads/tasks/controller/forward.go: which events of send_or_start go to the next run."""

from __future__ import annotations

import dataclasses
from collections.abc import Container
from typing import Any

UNHANDLED = "UnhandledEvents:"
Event = tuple[str, int]  # a name and a number


@dataclasses.dataclass
class Sent:
    """A request of send_or_start that a task has received."""

    body: dict[str, Any]
    initial: bool  # the task was started for it
    after_cancel: bool


def divide(sent: dict[Event, Sent], pending: Container[Event], state: str) -> tuple[list[Event], list[str]]:
    """Return the events that an ended task forwards, and its warnings about the others."""
    left = [event for event in sent if event in pending]
    if state == "cancelled":
        staying = [event for event in left if not sent[event].after_cancel]
        reason = "they were cancelled with the task"
    else:
        consumed = any(one.initial and event not in pending for event, one in sent.items())
        staying = [event for event in left if sent[event].initial and not consumed]
        reason = "this run was started for them and took none"
    if not staying:
        return left, []
    warning = (
        f'{UNHANDLED} the task has left {len(staying)} of the events of send_or_start, such as "{staying[0][0]}".'
        f" No new run gets them, because {reason}."
    )
    return [event for event in left if event not in staying], [warning]
