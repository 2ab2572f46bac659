"""Request batching: concurrent calls of a function become one call with lists. See docs/services.md."""

from __future__ import annotations

import asyncio
import functools
import inspect
import threading
import time
from collections.abc import Sequence
from concurrent.futures import Future
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any, Callable

__all__ = ["batch"]

# The host of a service sets it for each request. It says whether the request's caller has left.
caller_left: ContextVar[Callable[[], bool] | None] = ContextVar("caller_left", default=None)


def batch(
    function: Callable[..., Any] | None = None, *, max_size: int = 32, max_wait: float = 0.005, split: bool = False
) -> Any:
    """Collect concurrent calls of a function or method into batches.

    Callers pass one item and get one result. The function gets a list for each parameter, and returns a list of as
    many results. A result that is an exception is raised for its caller alone. One batch runs at a time.

    It works in handlers, web applications and instances with ``concurrency``. An ``async`` function runs on the
    callers' event loop, so pass slow work to ``asyncio.to_thread``. Too few or too many results give all callers a
    ``ValueError``. The item of a caller that leaves before its batch begins is dropped, and code that waits for it gets
    ``BrokenPipeError`` or is cancelled.

    Args:
        function: A plain or an ``async`` function.
        max_size: The most calls in a batch.
        max_wait: The seconds that a call waits for others, unless a batch runs anyway.
        split: If a batch raises, run its halves again until only the bad inputs fail. The function must then be
            safe to repeat. Otherwise every call of that batch gets the exception.
    """
    if isinstance(max_size, bool) or not isinstance(max_size, int) or max_size < 1:
        raise ValueError(f"max_size is {max_size!r}; give a whole number of at least 1")
    if not isinstance(max_wait, (int, float)) or not 0 <= max_wait <= 3600:
        raise ValueError(f"max_wait is {max_wait!r}; give 0 to 3600 seconds")
    if function is None:
        return functools.partial(batch, max_size=max_size, max_wait=max_wait, split=split)
    if not callable(function):
        raise TypeError(f"yr.batch got {function!r}; name its options, as in @yr.batch(max_size=8)")
    spec = _Spec(function, max_size, max_wait, split)

    # These two refer to nothing but functions of this module and spec, so that a class with them can be pickled.
    async def call_async(*args: Any, **kwargs: Any) -> Any:
        return await _submit_async(spec, args, kwargs)

    def call(*args: Any, **kwargs: Any) -> Any:
        return _submit(spec, args, kwargs)

    return functools.wraps(function)(call_async if inspect.iscoroutinefunction(function) else call)


class _Spec:
    """A decorated function with its options."""

    def __init__(self, function: Callable[..., Any], max_size: int, max_wait: float, split: bool) -> None:
        self.function, self.max_size, self.max_wait, self.split = function, max_size, max_wait, split
        self.name = getattr(function, "__qualname__", repr(function))
        self.signature = inspect.signature(function)
        parameters = list(self.signature.parameters.values())
        self.owners = 1 if parameters and parameters[0].name in ("self", "cls") else 0
        self.width = len(parameters)
        if self.width == self.owners or any(p.kind > p.POSITIONAL_OR_KEYWORD for p in parameters):
            raise TypeError(f"{self.name} must take a list, or several, as plain parameters without * and **")

    def arguments(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[Any, ...]:
        """Return one value for each parameter, or raise TypeError as a plain call would."""
        if not kwargs and len(args) == self.width:
            return args
        bound = self.signature.bind(*args, **kwargs)
        bound.apply_defaults()
        return bound.args

    def call(self, calls: Sequence[_Call]) -> Any:
        """Call the function with a list for each parameter."""
        columns = zip(*(c.args[self.owners :] for c in calls))
        return self.function(*calls[0].args[: self.owners], *map(list, columns))

    def set_results(self, calls: Sequence[_Call], returned: Any) -> None:
        """Give each call its result."""
        results: list[Any]
        if isinstance(returned, (str, bytes, dict, set, frozenset)) or not hasattr(returned, "__len__"):
            problem = f"{self.name} returned a {type(returned).__name__}; return a list with a result for each input"
            results = [TypeError(problem) for _ in calls]
        elif len(results := list(returned)) != len(calls):
            problem = f"{self.name} returned {len(results)} results for {len(calls)} inputs; return one for each"
            results = [ValueError(problem) for _ in calls]
        for call, result in zip(calls, results):
            call.end(result)

    def failed(self, calls: list[_Call], error: BaseException) -> list[list[_Call]]:
        """Fail a batch, or return the parts of it that are to run again."""
        if self.split and len(calls) > 1 and isinstance(error, Exception):
            return [calls[len(calls) // 2 :], calls[: len(calls) // 2]]
        for call in calls:
            call.end(error)
        return []


@dataclass
class _Call:
    args: tuple[Any, ...]
    future: Future[Any] | asyncio.Future[Any]
    left: Callable[[], bool] | None = field(default_factory=caller_left.get)
    since: float = field(default_factory=time.monotonic)

    def end(self, result: Any) -> None:
        if self.future.done():  # it was cancelled
            return
        if isinstance(result, (StopIteration, asyncio.CancelledError)):  # futures cannot carry these
            result = RuntimeError(f"the batch ended with {result!r}")
        if isinstance(result, BaseException):
            self.future.set_exception(result)
        else:
            self.future.set_result(result)


class _Queue:
    """The calls that wait for one function, object and event loop. It exists while there are any."""

    def __init__(self, key: tuple[int, ...], spec: _Spec, full: threading.Event | asyncio.Event) -> None:
        self.key, self.spec, self.full = key, spec, full
        self.calls: list[_Call] = []
        self.task: asyncio.Task[None] | None = None  # the loop holds its tasks only weakly

    def time_to_wait(self) -> float | None:
        """Return the seconds for which further calls may come; None if the queue has ended."""
        with _lock:
            if not self.calls:
                del _queues[self.key]
                return None
            self.full.clear()
            if len(self.calls) >= self.spec.max_size:
                return 0.0
            return self.calls[0].since + self.spec.max_wait - time.monotonic()

    def take(self) -> list[list[_Call]]:
        """Return the next batch in a list, without the calls whose callers have left."""
        taken: list[_Call] = []
        with _lock:
            seen = 0
            for call in self.calls:
                seen += 1
                if call.left is not None and call.left():
                    call.end(BrokenPipeError("the caller has left"))
                elif not call.future.done():
                    taken.append(call)
                if len(taken) == self.spec.max_size:
                    break
            del self.calls[:seen]
        return [taken] if taken else []


_lock = threading.Lock()
_queues: dict[tuple[int, ...], _Queue] = {}


def _enqueue(spec: _Spec, call: _Call, loop: asyncio.AbstractEventLoop | None) -> _Queue | None:
    """Add a call to its queue. Returns the queue if it is new, and so has nothing that runs it."""
    key = (id(spec), id(loop), *map(id, call.args[: spec.owners]))
    with _lock:
        queue = new = _queues.get(key)
        if queue is None:
            queue = new = _queues[key] = _Queue(key, spec, asyncio.Event() if loop else threading.Event())
        else:
            new = None
        queue.calls.append(call)
        if len(queue.calls) >= spec.max_size:
            queue.full.set()
    return new


def _submit(spec: _Spec, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
    future: Future[Any] = Future()
    if queue := _enqueue(spec, _Call(spec.arguments(args, kwargs), future), None):
        threading.Thread(target=_run, args=(queue,), name=f"batch of {spec.name}", daemon=True).start()
    return future.result()


def _run(queue: _Queue) -> None:
    spec, full = queue.spec, queue.full
    assert isinstance(full, threading.Event)
    while (seconds := queue.time_to_wait()) is not None:
        full.wait(seconds)
        parts = queue.take()
        while parts:
            calls = parts.pop()
            try:
                spec.set_results(calls, spec.call(calls))
            except BaseException as e:
                parts += spec.failed(calls, e)


async def _submit_async(spec: _Spec, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
    loop = asyncio.get_running_loop()
    future = loop.create_future()
    if queue := _enqueue(spec, _Call(spec.arguments(args, kwargs), future), loop):
        queue.task = loop.create_task(_run_async(queue))
        queue.task.add_done_callback(functools.partial(_abandon, queue))
    return await future


async def _run_async(queue: _Queue) -> None:
    spec, full, loop = queue.spec, queue.full, asyncio.get_running_loop()
    assert isinstance(full, asyncio.Event)
    caller_left.set(None)  # the batch is no longer the request of its first call
    while (seconds := queue.time_to_wait()) is not None:
        timer = loop.call_later(max(seconds, 0), full.set)
        await full.wait()
        timer.cancel()
        parts = queue.take()
        while parts:
            calls = parts.pop()
            try:
                spec.set_results(calls, await spec.call(calls))
            except Exception as e:
                parts += spec.failed(calls, e)
            except BaseException:
                queue.calls += [call for part in (calls, *parts) for call in part]
                raise


def _abandon(queue: _Queue, _: asyncio.Task[None]) -> None:
    """Fail the calls of a queue whose task was cancelled, as happens when its loop closes."""
    with _lock:
        if _queues.get(queue.key) is queue:
            del _queues[queue.key]
    for call in queue.calls:
        call.end(asyncio.CancelledError())
