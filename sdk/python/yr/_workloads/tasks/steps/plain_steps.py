"""Steps that run as plain functions inside of another step. Reports the effects and options that they lose."""

from __future__ import annotations

import contextlib
import contextvars
from collections.abc import Iterator, Mapping

from yr._base import edition as _edition
from yr._workloads.tasks.steps.calls import Call, running_call

# The name of the innermost plain step, and a token for its call.
_running: contextvars.ContextVar[tuple[str, object] | None] = contextvars.ContextVar("yr_plain_step", default=None)


@contextlib.contextmanager
def running(name: str, options: Mapping[str, object] | None = None) -> Iterator[None]:
    """Run a block as a step without a record. The options are those of ``yr.step``."""
    if not (outer := running_call()):
        yield
        return
    options = options or {}
    if options.get("undo") and not (outer.record.undo or outer.undoes):
        _report(outer, name, "its undo function would never run")
    warn_of_ignored(name, options)
    may_repeat = outer.record.tries or (outer.attempt.number > 1 and not outer.undoes)
    if may_repeat and (rule := old_rule(outer)):
        _edition.notice(rule, f"step {name} has no record inside of step {outer.record.function}, so retries repeat it")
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


def warn_of_ignored(name: str, options: Mapping[str, object]) -> None:
    """Warn of the options that a plain step loses. A strict task goes on, because released tasks finish this way."""
    outer = running_call()
    ignored = " and ".join(option for option in ("retries", "timeout", "no_retry") if options.get(option))
    if ignored and outer and outer.attempt.nested_steps is not False:
        consequence = f"it runs without its {ignored}, and a retry of the outer step repeats all inner steps"
        outer.attempt.warn(_message(outer, name, consequence), old_rule(outer))


def old_rule(outer: Call) -> str:
    """Return the rule with which a newer edition would record the calls inside of a step, or "" if none would."""
    return _edition.Rule.NESTED_STEPS if outer.attempt.nested_steps is None and not outer.in_transaction else ""


def _report(outer: Call, name: str, consequence: str) -> None:
    if outer.attempt.nested_steps is not False:
        outer.attempt.report(_message(outer, name, consequence), old_rule(outer))
        outer.attempt.check()


def _message(outer: Call, name: str, consequence: str) -> str:
    remedy = "Declare the task with nested_steps=True, or with nested_steps=False to accept this."
    remedy = "Call it outside of the transaction." if outer.in_transaction else remedy
    return f"NestedStep: {name} is a plain function inside of step {outer.record.function}, so {consequence}. {remedy}"
