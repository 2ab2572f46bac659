"""Steps that run as plain functions inside of another step. Reports the calls that would lose an effect or an undo."""

from __future__ import annotations

import contextlib
import contextvars
from collections.abc import Iterator

from .calls import Call, running_call

# The name of the innermost plain step, and a token for its call.
_running: contextvars.ContextVar[tuple[str, object] | None] = contextvars.ContextVar("yr_plain_step", default=None)


@contextlib.contextmanager
def running(name: str, has_undo: bool = False) -> Iterator[None]:
    """Run a block as a step without a record."""
    if not (outer := running_call()):
        yield
        return
    if has_undo and not (outer.record.undo or outer.undoes):
        _report(outer, name, "its undo function would never run")
    this = name, object()
    token = _running.set(this)
    try:
        yield
    except BaseException:
        if outer.key_user is this:  # the next call may be its retry
            outer.key_user = None
        raise
    finally:
        with contextlib.suppress(ValueError):  # the garbage collector closes a coroutine in any context
            _running.reset(token)


def check_key(outer: Call) -> None:
    """Report a plain step that asks for the key which another one already has."""
    if this := _running.get():
        outer.key_user = outer.key_user or this
        if outer.key_user is not this:
            _report(outer, this[0], f"it gets the same step_key() as an earlier call of {outer.key_user[0]}")


def _report(outer: Call, name: str, consequence: str) -> None:
    option = outer.attempt.nested_steps
    if option is not False:
        remedy = "Declare the task with nested_steps=True, or with nested_steps=False to accept this."
        remedy = "Call it outside of the transaction." if outer.in_transaction else remedy
        outer.attempt.report(
            f"NestedStep: {name} is a plain function inside of step {outer.record.function}, so {consequence}. {remedy}"
        )
        outer.attempt.check()
