"""Compensation. A step's undo call is stored before the step runs, so undoing needs no replay of the task's code."""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import inspect
import pickle
from collections.abc import Iterable
from typing import Any, Callable

from yr._base import edition as _edition
from yr._workloads.tasks.data import classes, client, errors, fingerprint, journal, references, values
from yr._workloads.tasks.data.journal import RUNNING, SUCCEEDED, Record
from yr._workloads.tasks.data.protocol import Update
from yr._workloads.tasks.steps import branches
from yr._workloads.tasks.steps.attempt import RunningAttempt
from yr._workloads.tasks.steps.calls import Call, running_call, steps_of
from yr.exception import YRTypeError, YRValueError

_TRIES_IN_ORDER = 2  # after this many tries an undo call runs behind the others, because it may crash or hang
_CODE_IN_PICKLE = b"_make_function"  # how cloudpickle rebuilds a function that cannot be imported
_MAX_NAMED = 20  # steps in one message
NOT_UNDONE = "NotUndone: the task ended without undoing"  # the controller finds the warning by these words


class UnknownOutcome(enum.Enum):
    """The type of ``UNKNOWN``, which an undo function gets as the result of a step that was interrupted."""

    UNKNOWN = "unknown"

    def __bool__(self) -> bool:
        # Either answer would let `if result: refund()` lose or create money silently.
        raise TypeError("the step was interrupted and may have had its effect; test `result is yr.tasks.UNKNOWN` first")


UNKNOWN = UnknownOutcome.UNKNOWN


def undone_step_key() -> str:
    """In an undo function, return the ``step_key()`` of the step that is being undone."""
    call = running_call()
    if not (call and call.undoes):
        raise YRValueError(errors.INVALID, message="undone_step_key() is known only inside of an undo function")
    return call.undoes.key(call.attempt.id)


def finds_outcome(undo: Callable[..., Any]) -> bool:
    """Return whether yr itself learns the outcome of an interrupted step for this function, as from a database."""
    return hasattr(type(undo), "_yr_takes_unknown")


def missing_option(step: str) -> str:
    """Return the error about a step that has ``undo`` without ``undo_interrupted``."""
    return (
        f"step {step} has undo, so edition {_edition.current()} needs undo_interrupted too. Give True if the undo"
        " function can handle an interrupted step, whose result is yr.tasks.UNKNOWN, and otherwise False"
    )


class StoredUndo:
    """The undo call of a step that is about to run. The constructor checks that it can be stored and called."""

    def __init__(self, call: Call, undo: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        self._call = call
        try:
            with contextlib.suppress(ValueError):  # it has no signature
                inspect.signature(undo).bind(None, *args, **kwargs)
            self._given = values.dumps((call.steps.host.storable(undo), args, kwargs), "it", values.MAX_OUTPUT // 2)
        except Exception as e:
            text = (
                f"step {call.record.call} did not run, since undo(result, *args, **kwargs) cannot be stored or called"
            )
            raise YRTypeError(errors.INVALID, message=f"{text}: {e}") from None

    def begin(self, undo_interrupted: bool | None) -> None:
        """Store the step as running, with an unknown outcome."""
        call, steps = self._call, self._call.steps
        with steps.lock:
            repeats = call.is_new and steps.journal.replace_interrupted(call.record)
        call.interrupted = repeats or call.record.undo
        call.record.moved_to = _moved_to(call.attempt)
        call.record.if_interrupted = {True: "undo", False: "keep", None: ""}[undo_interrupted]
        with steps.host.defer_stop():
            steps.save(self.update(UNKNOWN), _running(call.record))

    def update(self, result: Any) -> Update:
        """Return the update that stores the undo call with this result."""
        record = self._call.record
        stored = values.dumps((self._given, result), f"the undo call of step {record.name}", values.MAX_OUTPUT)
        record.undo, record.unknown = True, result is UNKNOWN
        return {"step": f"undo of {record.name}", "returned": stored, "undo": True}

    def fail(self) -> None:
        """Drop the undo call of a step that has raised, unless one of its tries was interrupted."""
        self._call.record.undo = self._call.record.unknown = self._call.interrupted


def _moved_to(attempt: RunningAttempt) -> int:
    return attempt.host.function["queue"] if attempt.work.get("moved") else 0


def _running(record: Record) -> Update:
    """Return the update that lists a call as begun. Replays ignore it, and the call's outcome overwrites it."""
    return {"described": dataclasses.replace(record, outcome=RUNNING, again=True, started=True).pack()}


def _effects(records: Iterable[Record]) -> list[list[Record]]:
    """Group the records that can be undone by idempotency key. The last of a group knows most about the outcome."""
    groups: dict[str, list[Record]] = {}
    for record in sorted((one for one in records if one.undo), key=lambda one: (not one.unknown, one.position())):
        groups.setdefault(record.key(""), []).append(record)
    return list(groups.values())


def _names(records: list[Record]) -> str:
    more = f" and {len(records) - _MAX_NAMED} more" if len(records) > _MAX_NAMED else ""
    return ", ".join(record.name for record in records[:_MAX_NAMED]) + more


def report_interrupted(attempt: RunningAttempt) -> None:
    """Warn of the interrupted steps of a task that returns or restarts, and so undoes nothing."""
    known = steps_of(attempt).journal
    groups = _effects([*known.stored, *known.records, *(one for calls in known.nested.values() for one in calls)])
    if left := [group[-1] for group in groups if all(one.outcome != SUCCEEDED for one in group)]:
        attempt.warn(
            f"NotUndone: the task went on after {_names(left)} was interrupted, which may have had its effect."
            " Check that effect, or let the task fail so that the step is undone.",
        )


def run(attempt: RunningAttempt) -> None:
    """Run the undo calls in reverse order. The next attempt repeats the calls that have raised."""
    groups = _effects(steps_of(attempt).journal.stored)
    groups.sort(key=lambda group: (group[-1].undo_tries // _TRIES_IN_ORDER, -group[-1].position()))
    failures: list[Exception] = []
    kept: list[Record] = []
    for group in groups:
        try:
            if _may_undo(attempt, group[-1]):
                _undo(attempt, group)
            else:
                kept.append(group[-1])
        except Exception as e:
            failures.append(e)
            if attempt.stop:
                break
    if kept:
        attempt.not_undone = (
            f"{NOT_UNDONE} {_names(kept)}. An interrupted step may or may not have had its effect. If it had,"
            " `yr tasks undo ID` calls its undo function with yr.tasks.UNKNOWN as the result."
        )
        has_guessed = not all(record.if_interrupted for record in kept)
        attempt.warn(attempt.not_undone, _edition.Rule.EXPLICIT_UNDO if has_guessed else "")
    if failures:
        left = _names([group[-1] for group in groups if group[-1].undo and group[-1] not in kept])
        raise RuntimeError(f"not undone: {left}; the first error is {fingerprint.show(failures[0])}") from failures[0]


def _load(attempt: RunningAttempt, record: Record) -> tuple[bytes, Any]:
    """Return the pickle of a step's undo function and arguments, and the step's result."""
    given, result = classes.loads(client.get(f"/{attempt.id}/step", name=f"undo of {record.name}"), strict=False)
    return given, result


def _may_undo(attempt: RunningAttempt, record: Record) -> bool:
    """Return whether to run an undo call. A function that expects a finished step could reverse what never happened."""
    if not record.unknown or attempt.work.get("undo_interrupted"):
        return True
    if record.if_interrupted:
        return record.if_interrupted == "undo"
    function = attempt.host.declared(classes.loads(_load(attempt, record)[0], strict=False)[0])
    if finds_outcome(function):
        return True
    expects_unknown = references.refers_to(function, UNKNOWN)  # also after a move: the old edition has stored the step
    if expects_unknown and not _edition.has(_edition.Rule.EXPLICIT_UNDO):
        what = f"the interrupted step {record.function} is undone, because its undo function refers to UNKNOWN"
        _edition.notice(_edition.Rule.EXPLICIT_UNDO, what)
    return expects_unknown


def _undo(attempt: RunningAttempt, group: list[Record]) -> None:
    branch, record = branches.current(), group[-1]
    assert branch
    with contextlib.closing(Call(branch, f"undo {record.function}", record.name, f"undo {record.call}")) as call:
        call.name()
        call.record.again = True  # no replay asks for it
        call.undoes, call.may_sleep = record, False
        record.undo_tries += 1
        call.steps.save({"described": record.pack()}, _running(call.record))
        call.begin()
        call.begin_try()
        try:
            given, result = _load(attempt, record)
            function, args, kwargs = classes.loads(given, strict=False)
            if record.moved_to != _moved_to(attempt) and _CODE_IN_PICKLE in given:
                attempt.warn(
                    f"OutdatedCode: the undo of {record.function} runs as it was stored before the task was moved."
                    " Define it at the top of an importable module, so that it follows a move.",
                )
            value = function(result, *args, **kwargs)
            if inspect.iscoroutine(value):
                value = attempt.host.run_coroutine(value)
        except Exception as e:
            call.end_try(e)
            call.fail(e)
            raise
        begun = min(one.position() for one in group)
        for later in call.steps.journal.stored:  # a retry may call them with the new result of the step
            if later.order > begun and not (later.again or later.aside):
                journal.set_aside(later)
                call.steps.enqueue(later)
        for one in group:
            one.undo, one.undone, one.again = False, True, True
        call.succeed(value, pickle.dumps(None), *(Update(described=one.pack()) for one in group))
