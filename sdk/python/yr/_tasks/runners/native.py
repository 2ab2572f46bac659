"""Attempts of ``yr.task``: calls of its function in the worker itself."""

from __future__ import annotations

import asyncio
import contextlib
import pickle
import signal
import threading
import types
from collections.abc import AsyncGenerator, Generator, Iterator
from typing import Any

from yr._tasks import errors, values
from yr._tasks.attempt import Attempt, progress
from yr.exception import describe_user_exception

_STOP = signal.SIGRTMIN + 5  # one that programs leave alone
_MAX_ERROR = 16_000  # characters


class Runner:
    """Has the function loaded."""

    def __init__(self, function: dict[str, Any], code: bytes, key: str) -> None:
        values.Stored.queue = function["queue"]
        self.function = pickle.loads(code)
        self._exposed: Attempt | None = None  # in which the signal may raise now
        self._stopped: Attempt | None = None  # in which it has
        signal.signal(_STOP, self._raise)

    def run(self, attempt: Attempt) -> dict[str, Any]:
        """hot: make an attempt, and say how it came out."""
        try:
            try:
                self._exposed = attempt
                self._raise()
                value = self._call(attempt._work["input"])
            finally:
                self._exposed = None
            news: dict[str, Any] = {"outcome": "succeeded", "output": attempt._dumps(value, "the result of a task")}
        except BaseException as e:
            news = {"outcome": "failed", "error": _describe(e)}
        if self._stopped is attempt:
            news["outcome"] = "stopped"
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
        if attempt and attempt._stop and self._stopped is not attempt:
            self._stopped = attempt
            raise errors.of_state(attempt._stop, f"attempt {attempt.number} was told to stop")

    def _call(self, given: bytes) -> Any:
        args, kwargs = values.loads(given) if given else ((), {})
        value = self.function(*args, **kwargs)
        if isinstance(value, types.GeneratorType):
            return _exhaust(value)
        if isinstance(value, types.AsyncGeneratorType):
            value = _exhaust_async(value)
        return asyncio.run(value) if isinstance(value, types.CoroutineType) else value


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
