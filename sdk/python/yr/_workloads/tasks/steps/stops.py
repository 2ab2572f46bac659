"""Stops an attempt. After a request to stop, the attempt may call steps only to clean up."""

from __future__ import annotations

import asyncio
import dis
import sys
from collections.abc import Iterator

from yr._workloads.tasks.data.errors import Halt
from yr._workloads.tasks.steps.attempt import RunningAttempt
from yr._workloads.tasks.steps.branches import Branch


def check(branch: Branch) -> None:
    """Raise, unless a step may begin."""
    attempt = branch.attempt
    if not attempt.stop or _is_cleaning_up(attempt):
        return
    if branch.stop_raised:
        raise Halt(f"attempt {attempt.number} was told to stop, and went on")
    branch.stop_raised = True
    raise attempt.new_stop_error()


def chain(error: BaseException | None) -> Iterator[BaseException]:
    """Yield an exception with its causes, contexts and group members."""
    seen, left = set(), [error]
    while left:
        if (error := left.pop()) is not None and id(error) not in seen:
            seen.add(id(error))
            yield error
            members = getattr(error, "exceptions", ()) if "Group" in type(error).__name__ else ()
            left += [error.__cause__, error.__context__, *members]


def _is_cleaning_up(attempt: RunningAttempt) -> bool:
    return any(
        (isinstance(error, (Halt, asyncio.CancelledError)) or any(error is one for one in attempt.stop_errors))
        and not _is_swallowed(error)
        for error in chain(sys.exc_info()[1])
    )


def _is_swallowed(error: BaseException) -> bool:
    """Return whether an ``except Exception`` without a ``raise`` is handling the error, as if it were any failure.

    ``Cancelled`` must remain an ``Exception`` for callers that wait for a result, so this inspects the clause.
    """
    if error.__traceback__ is None:
        return False
    frame = error.__traceback__.tb_frame
    code = [one for one in dis.get_instructions(frame.f_code) if one.opname != "EXTENDED_ARG"]
    for at in reversed(range(1, len(code) - 1)):
        jump = {"CHECK_EXC_MATCH": code[at + 1], "JUMP_IF_NOT_EXC_MATCH": code[at]}.get(code[at].opname)
        if jump and code[at - 1].argval == "Exception" and jump.offset < frame.f_lasti < jump.argval:
            return not any(one.opname == "RAISE_VARARGS" for one in code if jump.offset < one.offset < jump.argval)
    return False
