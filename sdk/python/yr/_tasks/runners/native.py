"""Attempts of ``yr.task``: calls of its function in the worker itself."""

from __future__ import annotations

import asyncio
import contextlib
import glob
import importlib
import os
import pathlib
import pickle
import signal
import threading
import time
import types
from collections.abc import AsyncGenerator, Coroutine, Generator, Iterator
from typing import Any

from yr._tasks import branches, counted, errors, modules, stops, values
from yr._tasks.attempt import Attempt, progress
from yr.exception import describe_user_exception
from yr.sandbox import _guard

_STOP = signal.SIGRTMIN + 5  # one that programs leave alone
_MAX_ERROR = 16_000  # characters


class Runner:
    """Has the function loaded."""

    def __init__(self, function: dict[str, Any], code: bytes, key: str) -> None:
        values.Stored.queue = function["queue"]
        self._django = importlib.import_module("django.db") if modules.install(code) else None
        counted.install()
        self.function = pickle.loads(code)
        self._exposed: Attempt | None = None  # in which the signal may raise now
        self._main: asyncio.Task[Any] | None = None  # of a coroutine function
        signal.signal(_STOP, self._raise)
        branches.follow()

    def run(self, attempt: Attempt) -> dict[str, Any]:
        """hot: make an attempt, and say how it came out."""
        error = None
        try:
            try:
                self._exposed = attempt
                self._raise()
                value = self._call(attempt._work["input"])
            finally:
                self._exposed = self._main = None
            news: dict[str, Any] = {"outcome": "succeeded", "output": attempt._dumps(value, "the result of a task")}
        except BaseException as e:
            error, news = e, {"outcome": "failed"}
        if attempt._steps or attempt._orders or error is not None:
            news = _conclude(attempt, news, error)
        if self._django:  # as at the end of a request
            self._django.close_old_connections()
        return news

    def stop(self) -> None:
        """Look whether the attempt must stop; from any thread."""
        signal.pthread_kill(threading.main_thread().ident or 0, _STOP)

    @contextlib.contextmanager
    def undisturbed(self) -> Iterator[None]:
        """Have an order to stop wait until the end of the block."""
        if threading.current_thread() is not threading.main_thread():
            yield
            return
        attempt, self._exposed = self._exposed, None
        try:
            yield
        finally:
            self._exposed = attempt
        self._raise()

    def _raise(self, *_: object) -> None:
        attempt = self._exposed
        if not attempt or not attempt._stop or attempt._waking:
            return
        branch = branches.current()
        if not branch or branch.told or (attempt._orders and self._main):
            return
        branch.told, error = True, stops.order(attempt)
        if self._main and not self._main.done() and not asyncio.current_task(self._main.get_loop()):
            self._main.get_loop().call_soon_threadsafe(self._main.cancel)  # the loop itself would swallow it
        else:
            raise error

    def _call(self, given: bytes) -> Any:
        args, kwargs = values.loads(given) if given else ((), {})
        value = self.function(*args, **kwargs)
        if isinstance(value, types.GeneratorType):
            return _exhaust(value)
        if isinstance(value, types.AsyncGeneratorType):
            value = _exhaust_async(value)
        return asyncio.run(self._as_main(value)) if isinstance(value, types.CoroutineType) else value

    async def _as_main(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        self._main = asyncio.current_task()
        return await coroutine


def _conclude(attempt: Attempt, news: dict[str, Any], error: BaseException | None) -> dict[str, Any]:
    """Say how an attempt came out that has taken steps, or has not just returned."""
    steps = attempt._steps
    if steps and steps.sleep:
        return {"sleep": steps.sleep}
    while steps and steps.running and not attempt._stop:  # in other threads
        time.sleep(0.005)
    if error is not None:
        cancelled = attempt._orders and isinstance(error, asyncio.CancelledError)
        news["error"] = _describe(attempt._orders[0] if cancelled else error)
    if steps and (fault := steps.fault or steps.unawaited()):
        news = {"outcome": "failed", "error": fault}
    if attempt._orders:
        news["outcome"] = "stopped"
    if news["outcome"] != "succeeded":
        left = attempt._orders and (attempt._stop == "timed_out" or _has_children())
        news["remains"] = attempt._remains = bool(left or branches.has_threads(attempt))
        if left:  # the end of the worker would not reach those with a session of their own
            for pid in _guard.below(os.getpid()):
                with contextlib.suppress(OSError):
                    os.kill(pid, signal.SIGKILL)
        if steps:
            steps.reopen(error)
    return news


def _has_children() -> bool:
    with contextlib.suppress(OSError):
        return any(pathlib.Path(path).read_text() for path in glob.glob("/proc/self/task/*/children"))
    return True


def _exhaust(items: Generator[Any, None, Any]) -> Any:
    """What a generator returns, or else the last that it has yielded."""
    latest = None
    try:
        latest = next(items)
        while True:
            try:
                progress(latest)
                latest = next(items)
            except (errors.Cancelled, errors.TimedOut) as e:  # between two items it has not reached the generator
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
    while frames and frames.tb_frame.f_globals is globals():
        frames = frames.tb_next
    text = describe_user_exception(e.with_traceback(frames)).encode(errors="backslashreplace").decode()
    return text if len(text) <= _MAX_ERROR else f"{text[: _MAX_ERROR // 2]}\n...\n{text[-_MAX_ERROR // 2 :]}"
