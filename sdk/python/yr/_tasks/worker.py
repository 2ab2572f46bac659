"""What an attempt needs from the process that runs it. It imports none of its implementations."""

from __future__ import annotations

import asyncio
import contextlib
import threading
import time
from collections.abc import Coroutine
from typing import TYPE_CHECKING, Any, Callable, NoReturn

if TYPE_CHECKING:
    from .attempt import Attempt
    from .sequencer import Sequencer

_SHORT_WAIT = 0.1  # seconds; a shorter wait keeps its worker
_MAX_POLL_INTERVAL = 0.25  # seconds between the polls of a wait that keeps its worker


class Worker:
    """The interface between an attempt and its process. ``yr.testing`` replaces the clock and the owner."""

    function: dict[str, Any]
    attempt: Attempt | None
    runner: Any
    lock: threading.Lock
    replays_every_wait = False  # an attempt sleeps even if its wait is already over

    def save_updates(self, updates: list[dict[str, Any]]) -> None:
        """Store these updates, the queued ones and the output so far, and wait until they are on disk."""
        raise NotImplementedError

    def enqueue(self, update: dict[str, Any]) -> None:
        """Queue an update for the next report."""
        raise NotImplementedError

    def abort(self, why: str) -> NoReturn:
        """End an attempt whose code does not let it end."""
        raise NotImplementedError

    def awake(self, attempt: Attempt) -> None:
        """End the replay of a woken attempt, and discard its output so far."""
        attempt._waking = False

    def defer_stop(self) -> contextlib.AbstractContextManager[Any]:
        """Defer a request to stop until the end of a block."""
        return contextlib.nullcontext()

    def now(self) -> float:
        """Seconds since 1970."""
        return time.time()

    def pause(self, seconds: float, until_update: bool = False) -> None:
        """Block this thread. With ``until_update`` it may return early, when an event arrives or a task ends."""
        time.sleep(seconds)

    def next_poll(self, last: float) -> float:
        """Return the next polling interval, in seconds, of a wait that keeps its worker."""
        return min(2 * last, _MAX_POLL_INTERVAL)

    def is_worth_sleeping(self, seconds: float) -> bool:
        """Return whether an attempt gives its worker up for a wait."""
        return seconds >= _SHORT_WAIT

    def adopt(self, sequencer: Sequencer) -> None:
        """Prepare an event loop of an attempt."""

    def substitute(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Return the function to run for a step. Tests may replace it."""
        return function

    def storable(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Return the object to pickle for an undo function."""
        return function

    def declared(self, stored: Any) -> Any:
        """Return the undo function that a result of ``storable`` stands for."""
        return stored

    def run_coroutine(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        """Run a coroutine of the current attempt, from code that is in no event loop."""
        return asyncio.run(coroutine)

    def may_block(self) -> bool:
        """Return whether this thread may block until another task ends."""
        return True
