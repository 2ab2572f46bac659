"""Before a move, checks that the new code can read a task's stored values, including those that no replay reaches."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from yr._workloads.tasks.data import classes, client, stored_fields, values
from yr._workloads.tasks.data.journal import RACE, SUCCEEDED, Record
from yr._workloads.tasks.data.protocol import Work


def problem(work: Work, records: list[Record], results: dict[str, bytes]) -> str:
    """Return why the first unfit value does not fit; empty if all fit."""
    for what, data in _stored_values(work, records, results):
        try:
            if data and values.is_pickle(data):
                _check_nested(classes.check(data))
        except Exception as e:
            return f"ChangedClass: the new code cannot read {what}: {e}"
    return ""


def _check_nested(value: Any) -> None:
    """Check the pickles in a list, as which undo calls and the results of other tasks are stored."""
    for item in value if type(value) in (list, tuple) else ():
        if type(item) is bytes and stored_fields.is_described(item):
            classes.check(item)


def _stored_values(work: Work, records: list[Record], results: dict[str, bytes]) -> Iterator[tuple[str, bytes]]:
    task = f"/{work['id']}"
    yield "the task's arguments", work["input"]
    for record in records:
        if record.outcome == SUCCEEDED and not record.again and record.kind != RACE:
            data = record.value or results.get(record.name) or client.get(f"{task}/step", name=record.name)
            yield f"the result of {record.name}", data
        if record.undo:
            yield f"the undo call of {record.name}", client.get(f"{task}/step", name=f"undo of {record.name}")
    for event in client.get(task).get("pending", ()):
        for data in client.get(f"{task}/events", name=event["name"], number=event["number"]):
            yield f"the event {event['name']!r}", data
