"""The task's side of ``Run.ask``: events that it can reply to."""

from __future__ import annotations

import dataclasses
import datetime
from typing import Any

from yr._workloads.tasks.steps import streams, waits


@dataclasses.dataclass(frozen=True)
class Request:
    """An event that a task has received.

    Attributes:
        event: its name.
        number: its place among the task's events of that name, from 0.
        value: what the caller has sent.
    """

    event: str
    number: int
    value: Any

    def reply(self, value: Any = None) -> None:
        """Give the caller of ``Run.ask`` its result, as JSON of at most 256 KiB. Only the first reply counts."""
        item = {"reply_to": {"name": self.event, "number": self.number}, "value": streams.encode(value, "a reply")}
        streams.add_once(waits._task_branch("reply"), "reply", value, item)


class _RequestWait(waits._Event):
    def finish(self, value: Any) -> Request:
        return Request(self._name, self.call.record.number, super().finish(value))


def receive(event: str, timeout: float | datetime.timedelta | None = None) -> Any:
    """Like ``wait_for``, but return a ``Request``, which has the event's value and takes a reply."""
    waits._check_event(event)
    return _RequestWait(waits._task_branch("wait for an event"), event, waits._seconds(timeout)).outcome()
