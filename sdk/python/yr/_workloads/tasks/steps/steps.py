"""Steps: calls whose outcome is stored before the task continues, and which later attempts do not repeat."""

from __future__ import annotations

import asyncio
import contextlib
import datetime
import functools
import inspect
import sys
import time
import uuid as uuids
from random import SystemRandom
from typing import Any, Callable, TypeVar, Union, overload

from yr import trace
from yr._base import context as _context, edition as _edition, units as _units
from yr._base.backoff import exponential
from yr._core.process import tracing
from yr._workloads.tasks import interpreter
from yr._workloads.tasks.data import errors, fingerprint, rows
from yr._workloads.tasks.steps import attempt as attempts, branches, plain_steps, sequencer, streams, undo as undoing
from yr._workloads.tasks.steps.branches import Branch
from yr._workloads.tasks.steps.calls import POLL_INTERVAL, Call, observed, running_call
from yr.exception import YRTypeError, YRValueError

F = TypeVar("F", bound=Callable[..., Any])
Exceptions = Union[type[BaseException], tuple[type[BaseException], ...]]

_MAX_RETRIES, _MAX_BACKOFF = 100, 600.0
# The names of the module that defines the functions of such steps, also in stored code.
_DATABASE_STEPS = ("yr._tasks.database_steps", "yr._workloads.tasks.steps.database_steps")
_system_random = SystemRandom()

# One such step of each module. The loader of a release refuses them before any task runs, if the edition says so.
without_undo_interrupted: dict[str, str] = {}


def _bare(cls: type[Exception], text: str) -> Exception:
    """Rebuild an exception. Pickles in the journals of 0.1.0 refer to this function."""
    error = cls.__new__(cls)
    error.args = (text,)
    return error


def step_key() -> str:
    """A name for the step that runs, the same in all its tries: the idempotency key for a service that it calls.

    It is the same whether a time among the arguments is fixed or is read from the clock again. Calls that differ only
    in a precise time or in the present time get their keys by their order, so pass an ID too if threads make such
    calls. An argument that may be a recent or future time costs one more disk write before the step. Examples are
    dates, whole Unix times, and floats above 1 with over four decimals.
    """
    if not (call := running_call() or _step_of_parent()):
        raise YRValueError(errors.INVALID, message="step_key() is known only inside of a step that a task has called")
    plain_steps.check_key(call)
    return call.key()


def _step_of_parent() -> Call | None:
    """Return the step in which this process was forked, if there is one."""
    branch = _context.branch.get() if _context.is_forked_from_worker else None
    return branch.step() if branch else None


def now() -> datetime.datetime:
    """The time, in UTC. In a task it is recorded, so a replay gets the same."""
    clock = attempts.host.now if attempts.host else time.time
    return datetime.datetime.fromtimestamp(observed("now", (), clock, nests=True), datetime.timezone.utc)


def random() -> float:
    """A number from 0 to below 1. In a task it is recorded, so replays and retries get the same."""
    number: float = observed("random", (), _system_random.random, read=False, nests=True)
    return number


def uuid() -> uuids.UUID:
    """A random UUID. In a task it is recorded, so replays and retries get the same."""
    return uuids.UUID(observed("uuid", (), lambda: uuids.uuid4().hex, read=False, nests=True))


def once(name: str, args: tuple[Any, ...], request: Callable[[str | None], tuple[Any, bool]]) -> Any:
    """Send a request, as a step if the caller is a task.

    ``request`` takes the step's idempotency key. It returns its result, and whether it changed anything.
    """
    if not (branch := branches.outside_steps()):
        return request(None)[0]
    with contextlib.closing(Call(branch, name, args, fingerprint.show_call(name, args, {}))) as call:
        call.decide()
        if call.replayed:
            return call.replay()
        call.begin()
        try:
            value, changed = request(call.key())
        except BaseException as e:
            call.fail(e)
            raise
        call.record.read = not changed
        return call.succeed(value)


def on_call(function: Any, observer: Callable[[Call], None]) -> None:
    """Before a function is made a step, have each of its calls passed to ``observer``, even a replayed one."""
    function._yr_on_call = observer


def check_exceptions(given: Any) -> None:
    """Raise unless ``no_retry`` is an exception class or a tuple of them."""
    classes = given if isinstance(given, tuple) else (given,)
    if not all(isinstance(one, type) and issubclass(one, BaseException) for one in classes):
        raise YRTypeError(errors.INVALID, message=f"no_retry is {given!r:.80}; give a class of exceptions, or a tuple")


def _is_interruption(error: BaseException) -> bool:
    return isinstance(error, errors.StepTimedOut) or not isinstance(error, Exception)


class _Step:
    """A function with its options. Stored code holds instances of this class, so later options have defaults."""

    timeout: float | None = None
    no_retry: Exceptions = ()
    undo: Callable[..., Any] | None = None
    undo_interrupted: bool | None = None

    def __init__(self, function: Any, retries: int, backoff: float, key: Any) -> None:
        self.function, self.retries, self.backoff, self.key = function, retries, backoff, key
        self.name = getattr(function, "__qualname__", type(function).__name__)

    def lacks_undo_interrupted(self) -> bool:
        return self.undo is not None and self.undo_interrupted is None and not undoing.finds_outcome(self.undo)

    def _call(self, branch: Branch, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Call:
        given = self.key(*args, **kwargs) if self.key else (args, kwargs, fingerprint.captured(self.function))
        module = getattr(self.function, "__module__", None)
        call = Call(branch, self.name, (module, given), "", bool(self.key))
        recorded = call.steps.histories.recorded_text(call.record)  # formatting a history is a large part of a replay
        call.record.call = recorded or fingerprint.show_call(self.name, args, kwargs)
        call.may_sleep = not self.timeout
        call.in_transaction = getattr(self.function, "__globals__", {}).get("__name__") in _DATABASE_STEPS
        if observer := getattr(self.function, "_yr_on_call", None):
            observer(call)
        return call

    def _span(self, tries: int) -> contextlib.AbstractContextManager[Any]:
        """Return the span of one try, if the task is traced."""
        if tracing.used and tracing.sampled(tracing.current()):
            return trace.Span(f"step {self.name}", "yr", {"yr.attempt": tries + 1})
        return contextlib.nullcontext()

    def _retry_delay(self, call: Call, error: BaseException) -> float | None:
        """Seconds until the next try; ``None`` if there is none."""
        final = isinstance(error, (errors.Fatal, self.no_retry)) or not isinstance(error, Exception)
        tries, is_fatal_inside = call.record.tries, any(error is one for one in call.steps.fatal)
        if final or is_fatal_inside or tries >= self.retries or call.attempt.stop:
            return None
        return exponential(self.backoff, _MAX_BACKOFF, tries)

    def _replay(self, call: Call) -> Any:
        try:
            return call.replay()
        except self.no_retry as e:
            call.steps.fatal.append(e)
            raise

    def _plain(self) -> Any:
        return attempts.host.substitute(self.function) if attempts.host else self.function

    def run(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        if not (branch := branches.recording()):
            with plain_steps.running(self.name, vars(self)):
                return self._plain()(*args, **kwargs)
        with contextlib.closing(self._call(branch, args, kwargs)) as call:
            call.decide()
            call.use_legacy_result()
            if call.replayed:
                return self._replay(call)
            execution = _Execution(self, call, args, kwargs)
            try:
                value = self._try(call, execution.function)
            except BaseException as e:
                execution.fail(e)
                raise
            return execution.succeed(value)

    def _try(self, call: Call, function: Callable[[], Any]) -> Any:
        while True:
            while call.has_running_nested():
                call.steps.host.pause(POLL_INTERVAL)
            call.begin_try()
            streams.begin_try(call)
            try:
                with self._span(call.record.tries):
                    value = interpreter.call_within(function, self.name, self.timeout) if self.timeout else function()
                call.end_try()
                return value
            except BaseException as e:
                call.end_try(e)
                call.interrupted |= _is_interruption(e)
                if (delay := self._retry_delay(call, e)) is None:
                    raise
            call.steps.host.pause(delay)
            call.record.tries += 1

    async def run_async(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        if not (branch := branches.recording()):
            with plain_steps.running(self.name, vars(self)):
                return await self._plain()(*args, **kwargs)
        order = sequencer.for_step(branch)
        with contextlib.closing(self._call(branch, args, kwargs)) as call:
            await order.enter(call)
            call.use_legacy_result()
            if call.replayed:
                return self._replay(call)
            with order.deferring_saves():
                execution = _Execution(self, call, args, kwargs)
            try:
                await order.saved()
                value = await self._try_async(call, execution.function)
            except asyncio.CancelledError as e:
                await order.finish(call)
                order.cancel(call, e)
                raise
            except Exception as e:
                if cancelled := await order.finish(call):
                    order.cancel(call, cancelled)
                    raise cancelled from e
                async with order.saving():
                    execution.fail(e)
                raise
            if cancelled := await order.finish(call):
                execution.keep_undo(value)
                order.cancel(call, cancelled)
                raise cancelled
            call.ends_task = order.ends_task(call, sys._getframe(1))
            async with order.saving():
                return execution.succeed(value)

    async def _try_async(self, call: Call, function: Callable[[], Any]) -> Any:
        while True:
            while call.has_running_nested():
                await asyncio.sleep(POLL_INTERVAL)
            call.begin_try()
            streams.begin_try(call)
            try:
                with self._span(call.record.tries):
                    value = await (
                        interpreter.await_within(function(), self.name, self.timeout) if self.timeout else function()
                    )
                call.end_try()
                return value
            except BaseException as e:
                call.end_try(e)
                call.interrupted |= _is_interruption(e)
                if (delay := self._retry_delay(call, e)) is None:
                    raise
            await asyncio.sleep(delay)
            call.record.tries += 1


class _Execution:
    """A call of a step that really runs. It detects side effects that a replay would not repeat."""

    def __init__(self, step: _Step, call: Call, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        self._step, self._call = step, call
        if step.lacks_undo_interrupted() and not call.undoes and _edition.has(_edition.Rule.EXPLICIT_UNDO):
            call.attempt.final = True
            call.attempt.halt(undoing.missing_option(step.name))
        self.function = functools.partial(call.steps.host.substitute(step.function), *args, **kwargs)
        self._undo = undoing.StoredUndo(call, step.undo, args, kwargs) if step.undo and not call.undoes else None
        self._given = None if fingerprint.is_immutable(args, kwargs) else (args, kwargs)
        self._before = call.steps.histories.examine(self._given)[0] if self._given else None
        if self._undo:
            self._undo.begin(step.undo_interrupted)
        call.begin()

    def _check_arguments(self) -> list[Any]:
        """Record a hazard if the step changed its arguments. Return the arguments that can be closed."""
        if not self._before:
            return []
        record, before = self._call.record, self._before
        after, closable = self._call.steps.histories.examine(self._given)
        if (before.exact, before.data) != (after.exact, after.data):
            record.changes_only_rows = rows.are_equal(self._call.row_digests(), record.rows)
            record.hazard = (
                f"ChangedArgument: step {record.name} has changed its argument, and a replay does not:"
                f" {record.call[:300]}. Return the new value from the step."
            )
        return closable

    def fail(self, error: BaseException) -> None:
        self._check_arguments()
        if isinstance(error, self._step.no_retry):
            self._call.steps.fatal.append(error)
        if self._undo:
            self._undo.fail()
        self._call.fail(error)

    def succeed(self, value: Any) -> Any:
        call = self._call
        call.steps.transactions.track(call.record, self._check_arguments())
        return call.succeed(value, b"", *([self._undo.update(value)] if self._undo else ()))

    def keep_undo(self, value: Any) -> None:
        """Store the undo call of a step that finished, but was cancelled before the task got the result."""
        if self._undo:
            self._call.attempt.enqueue(self._undo.update(value))


@overload
def step(function: F) -> F: ...
@overload
def step(
    *,
    retries: int = ...,
    backoff: float | datetime.timedelta = ...,
    key: Callable[..., Any] | None = ...,
    timeout: float | datetime.timedelta | None = ...,
    no_retry: Exceptions = ...,
    undo: Callable[..., Any] | None = ...,
    undo_interrupted: bool | None = ...,
) -> Callable[[F], F]: ...
def step(
    function: Any = None,
    *,
    retries: int = 0,
    backoff: Any = 1.0,
    key: Callable[..., Any] | None = None,
    timeout: Any = None,
    no_retry: Exceptions = (),
    undo: Callable[..., Any] | None = None,
    undo_interrupted: bool | None = None,
) -> Any:
    """Record the outcome of each call in a task. A later attempt gets that outcome, and does not repeat the call.

    Outside of a task it is the plain function. So it is inside of a step, if the task has no ``nested_steps``.
    Times are seconds or a ``timedelta``.

    Args:
        function: with ``@yr.step`` alone.
        retries: further tries after it has raised, in the same worker.
        backoff: seconds before the first of them; it doubles.
        key: gets the arguments, and returns what tells one call from another. By default all of them do.
        timeout: seconds for each try; then ``StepTimedOut`` is raised.
        no_retry: exceptions after which neither the step nor, if they end it, the task is tried again.
        undo: called as ``undo(result, *args, **kwargs)`` if the task later fails for good or is cancelled.
        undo_interrupted: whether ``undo`` is also called for an interrupted call, with ``yr.tasks.UNKNOWN`` as the
            result. If not, a warning names the step. It is required with ``undo``, except that edition 0.4 guesses it
            from whether the code refers to ``UNKNOWN``.
    """
    backoff, timeout = _units.seconds(backoff), _units.seconds(timeout)
    if not (isinstance(retries, int) and 0 <= retries <= _MAX_RETRIES and 0 <= backoff < float("inf")):
        text = f"retries is {retries!r} and backoff {backoff!r}; give 0 to {_MAX_RETRIES}, and seconds"
        raise YRValueError(errors.INVALID, message=text)
    if timeout is not None and not 0 < timeout < 1e9:
        raise YRValueError(errors.INVALID, message=f"timeout is {timeout!r}; give seconds above 0, or None")
    if undo is not None and not callable(undo):
        raise YRTypeError(errors.INVALID, message=f"undo is {undo!r:.80}; give a function")
    if undo_interrupted is not None and (undo is None or not isinstance(undo_interrupted, bool)):
        text = f"undo_interrupted is {undo_interrupted!r:.80}; give True or False, together with undo"
        raise YRTypeError(errors.INVALID, message=text)
    check_exceptions(no_retry)

    def declare(function: Any) -> Any:
        if not callable(function):
            raise YRTypeError(errors.INVALID, message=f"yr.step takes a function, or options by name: {function!r:.80}")
        this = _Step(function, retries, backoff, key)
        this.timeout, this.no_retry, this.undo, this.undo_interrupted = timeout, no_retry, undo, undo_interrupted
        if this.lacks_undo_interrupted():
            without_undo_interrupted[getattr(function, "__module__", "")] = this.name

        def plain(*args: Any, **kwargs: Any) -> Any:
            return this.run(args, kwargs)

        async def awaited(*args: Any, **kwargs: Any) -> Any:
            return await this.run_async(args, kwargs)

        return functools.wraps(function, updated=())(awaited if inspect.iscoroutinefunction(function) else plain)

    return declare if function is None else declare(function)
