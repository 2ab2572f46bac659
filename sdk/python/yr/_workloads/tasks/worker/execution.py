"""Runs a task's function for one attempt, and reports the outcome. Workers and ``yr.testing`` share this code."""

from __future__ import annotations

import asyncio
import inspect
import threading
import time
import types
from collections.abc import AsyncGenerator, Coroutine, Generator
from typing import Any, Callable

from yr._base import edition as _edition, idempotency as _idempotency
from yr._workloads.tasks import interpreter
from yr._workloads.tasks.data import errors, fingerprint, json_arguments, move_check, values
from yr._workloads.tasks.data.protocol import Update
from yr._workloads.tasks.data.standby import Standby
from yr._workloads.tasks.steps import branches, nondeterminism, repeated_writes, sequencer, undo, variables
from yr._workloads.tasks.steps.attempt import RunningAttempt, progress
from yr._workloads.tasks.steps.calls import DRY_RUN_PASSED, LONG_JOURNAL, Steps, step_scope, steps_of
from yr.exception import describe_user_exception

_MAX_ERROR = 16_000  # characters


class WithOptions:
    """The stored code of a task whose options hold classes, which only a worker can read."""

    nested_steps: bool | None = None
    accepts_warnings = False

    def __init__(self, function: Callable[..., Any], no_retry: Any, nested_steps: bool | None) -> None:
        self.function, self.no_retry, self.nested_steps = function, no_retry, nested_steps


class NestedStepsNeedRelease040(WithOptions):
    """An earlier worker would ignore ``nested_steps=True``. It fails to load this class, and shows its name."""


def install_hooks() -> None:
    """Prepare this process for tasks."""
    from yr._workloads.tasks.steps import futures, jobs  # noqa: F401  (they register hooks)

    interpreter.install(branches.hooked, branches.count_callback)
    _idempotency.step_scope = step_scope


def enter(attempt: RunningAttempt, nested_steps: bool | None, accepts_warnings: bool) -> None:
    """hot: give the current thread and context to an attempt."""
    attempt.thread, values.Stored.task = threading.get_ident(), attempt.id
    attempt.nested_steps, attempt.accepts_warnings = nested_steps, accepts_warnings
    branches.enter(branches.of(attempt).root)
    variables.report_missing(attempt)
    repeated_writes.watch()


def call(attempt: RunningAttempt, function: Callable[..., Any]) -> Any:
    """hot: call the task's function, or run the undo steps if this is an undo attempt."""
    work = attempt.work
    if work.get("undo"):
        attempt.waking = False
        return undo.run(attempt)
    try:
        value = _begin(attempt, function)
        if isinstance(value, types.CoroutineType):
            return attempt.host.run_coroutine(_as_main(attempt, value))
        return value
    finally:
        nondeterminism.stop_watching(attempt)


async def call_async(attempt: RunningAttempt, function: Callable[..., Any]) -> Any:
    """hot: call the task's coroutine function on the running loop."""
    try:
        return await asyncio.create_task(_as_main(attempt, _begin(attempt, function)))
    finally:
        nondeterminism.stop_watching(attempt)


def _begin(attempt: RunningAttempt, function: Callable[..., Any]) -> Any:
    """Return the function's result, or the coroutine that computes it."""
    work = attempt.work
    attempt.check()
    if attempt.waking:
        _prepare_replay(attempt)
    args, kwargs = values.loads(work["input"]) if work["input"] else ((), {})
    if not values.is_pickle(work["input"] or b"") and _edition.has(_edition.Rule.TASK_ARGUMENTS):
        args, kwargs = json_arguments.convert(function, args, kwargs, attempt.warn)
    if args and type(args[0]) is Standby:
        return args[0].run(attempt.id)
    nondeterminism.watch(attempt)
    value = function(*args, **kwargs)
    if isinstance(value, types.GeneratorType):
        return _exhaust(value)
    return _exhaust_async(value) if isinstance(value, types.AsyncGeneratorType) else value


def _prepare_replay(attempt: RunningAttempt) -> None:
    steps = steps_of(attempt)
    if steps.dry_run and (problem := move_check.problem(attempt.work, steps.journal.stored, steps.results)):
        attempt.halt(problem)
    if steps.dry_run and not steps.journal.history:
        raise steps.attempt.end(DRY_RUN_PASSED)
    if not steps.journal.stored:  # the task has restarted
        attempt.end_replay()
    elif len(steps.journal.stored) > LONG_JOURNAL:
        attempt.warn(
            f"LongJournal: the task has more than {LONG_JOURNAL} records, and replays them all each time that it wakes."
            " Let a long loop call yr.tasks.restart().",
        )


async def _as_main(attempt: RunningAttempt, coroutine: Coroutine[Any, Any, Any]) -> Any:
    attempt.main = asyncio.current_task()
    sequencer.of(attempt)
    if attempt.stop and not attempt.waking and (error := interrupt(attempt)):  # it came before the loop ran this
        coroutine.close()
        raise error
    return await coroutine


def conclude(attempt: RunningAttempt, value: Any, error: BaseException | None, no_retry: Any) -> Update:
    """hot: return the final update of an attempt whose function has returned ``value`` or raised ``error``."""
    attempt.finished, steps = True, attempt.find(Steps)
    update: Update = {"outcome": "failed"}
    if error is None:
        try:
            output = attempt.dumps(value, "the result of a task")
            update = {"outcome": "succeeded", "output": output, "result": fingerprint.show(value)}
        except Exception as e:
            error = e
    if steps or attempt.stop_errors or attempt.fault or error is not None:
        update = _conclude_journal(attempt, update, error, no_retry)
    attempt.print_warnings()
    return update


def _conclude_journal(attempt: RunningAttempt, update: Update, error: BaseException | None, no_retry: Any) -> Update:
    steps = attempt.find(Steps)
    if steps:
        while steps.running and not attempt.stop:  # in other threads
            time.sleep(0.005)
        if error is not None or attempt.final_update:
            steps.transactions.conclude()
        if attempt.final_update and not attempt.fault:
            return attempt.final_update
        if error is None and not attempt.work.get("undo"):
            _check_end(attempt)
    if error is not None:
        cancelled = attempt.stop_errors and isinstance(error, asyncio.CancelledError)
        update["error"] = _describe(attempt.stop_errors[0] if cancelled else error)
        named = steps is not None and any(error is one for one in steps.fatal)
        update["final"] = named or isinstance(error, (errors.Fatal, no_retry))
    if attempt.fault:
        update = {"outcome": "failed", "error": attempt.fault, "final": attempt.final, "halted": True}
    if attempt.not_undone:
        update["not_undone"] = attempt.not_undone
    if attempt.stop_errors:
        update["outcome"] = "stopped"
    if steps and update["outcome"] != "succeeded" and not attempt.work.get("undo"):
        steps.reopen(error)
    return update


def _check_end(attempt: RunningAttempt) -> None:
    """Look for faults of an attempt that has returned."""
    steps = steps_of(attempt)
    for wait, coroutine in steps.awaitable.items():
        if inspect.getcoroutinestate(coroutine) == inspect.CORO_CREATED:
            attempt.fail(f"in a coroutine, a wait of yr.tasks must be awaited; this was not: {wait.record.call}")
    steps.check_path("returns", None)
    steps.check_cleanup()
    if not attempt.fault:
        undo.report_interrupted(attempt)


def interrupt(attempt: RunningAttempt) -> errors.TaskError | None:
    """Tell an attempt to stop. Return the exception to raise in its thread, unless its coroutine is cancelled."""
    branch, main = branches.current(), attempt.main
    if not branch or branch.stop_raised or (attempt.stop_errors and main):
        return None
    branch.stop_raised, error = True, attempt.new_stop_error()
    if main and not main.done() and not asyncio.current_task(main.get_loop()):
        main.get_loop().call_soon_threadsafe(main.cancel)  # the loop itself would swallow the exception
        return None
    return error


def _exhaust(items: Generator[Any, None, Any]) -> Any:
    """Run a generator, reporting each item as progress. Return its return value, or else its last item."""
    latest = None
    try:
        latest = next(items)
        while True:
            try:
                progress(latest)
                latest = next(items)
            except (errors.Cancelled, errors.TimedOut) as e:  # raised between two items, outside the generator
                latest = items.throw(e)
    except StopIteration as end:
        return latest if end.value is None else end.value


async def _exhaust_async(items: AsyncGenerator[Any, None]) -> Any:
    latest = None
    async for latest in items:
        progress(latest)
    return latest


def _describe(e: BaseException) -> str:
    frames = e.__traceback__
    own = ("yr._tasks.", "yr._workloads.tasks.", "yr.testing.")
    while frames and frames.tb_frame.f_globals.get("__name__", "").startswith(own):
        frames = frames.tb_next
    text = describe_user_exception(e.with_traceback(frames)).encode(errors="backslashreplace").decode()
    return text if len(text) <= _MAX_ERROR else f"{text[: _MAX_ERROR // 2]}\n...\n{text[-_MAX_ERROR // 2 :]}"
