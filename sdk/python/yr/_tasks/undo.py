"""Compensation. A step's undo call is stored with its result, so undoing needs no replay of the task's code."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import pickle
from typing import Any, Callable

from yr.exception import YRTypeError

from . import branches, client, errors, journal, values
from .attempt import Attempt
from .calls import Call, steps_of
from .journal import Record


def prepare(
    call: Call, undo: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]
) -> Callable[[Any], dict[str, Any]]:
    """Check that a step can be undone. Return a function from its result to the update that stores the undo call."""
    record = call.record
    try:
        with contextlib.suppress(ValueError):  # it has no signature
            inspect.signature(undo).bind(None, *args, **kwargs)
        given = values.dumps((call.steps.host.storable(undo), args, kwargs), "it", values.MAX_OUTPUT // 2)
    except Exception as e:
        text = f"step {record.call} did not run, since undo(result, *args, **kwargs) cannot be stored or called: {e}"
        raise YRTypeError(errors.INVALID, message=text) from None

    def update(result: Any) -> dict[str, Any]:
        stored = values.dumps((given, result), f"the undo call of step {record.name}", values.MAX_OUTPUT)
        record.undo = True
        return {"step": f"undo of {record.name}", "returned": stored, "undo": True}

    return update


def run(attempt: Attempt) -> None:
    """Run the undo calls in reverse order. After an exception, the next attempt continues with the same step."""
    stored = steps_of(attempt).journal.stored
    for record in sorted((one for one in stored if one.undo), key=lambda one: one.ended, reverse=True):
        _undo(attempt, record, [one for one in stored if one.order > record.ended and not (one.again or one.aside)])


def _undo(attempt: Attempt, record: Record, later: list[Record]) -> None:
    branch = branches.current()
    assert branch
    with contextlib.closing(Call(branch, f"undo {record.function}", record.name, f"undo {record.call}")) as call:
        call.name()
        call.record.again = True  # no replay asks for it
        call.begin()
        try:
            given, result = pickle.loads(client.get(f"/{attempt.id}/step", name=f"undo of {record.name}"))
            function, args, kwargs = pickle.loads(given)
            value = function(result, *args, **kwargs)
            if inspect.iscoroutine(value):
                value = asyncio.run(value)
        except Exception as e:
            call.fail(e)
            raise
        for follower in later:  # a retry may call them with the new result of the step
            journal.set_aside(follower)
            call.steps.enqueue(follower)
        record.undo, record.again = False, True
        call.succeed(value, pickle.dumps(None), {"described": record.pack()})
