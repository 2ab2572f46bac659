"""Which database step the calling code is inside of, so that a further database step can join its transaction."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import threading
from collections.abc import AsyncIterator

from yr._workloads.tasks.data import errors
from yr._workloads.tasks.data.databases import Transaction

_level: contextvars.ContextVar[Level | None] = contextvars.ContextVar("yr_transaction", default=None)
_levels_of_calls: dict[object, Level] = {}  # for a step's threads, which do not inherit context variables


class Level:
    """One run of a database step's function, in its own transaction or in a savepoint."""

    def __init__(self, transaction: Transaction, parent: Level | None) -> None:
        self.transaction, self.parent = transaction, parent
        self.thread = threading.get_ident()
        self.has_separate_step = False  # a step inside has not joined
        self._returned = self._raised = False
        self._lock = asyncio.Lock() if transaction.is_async else None

    @contextlib.asynccontextmanager
    async def running(self, call: object = None) -> AsyncIterator[None]:
        """Run the function's block. ``call`` is the step's call, if that consists of nothing but this function."""
        token = _level.set(self)
        if call:
            _levels_of_calls[call] = self
        try:
            yield
        except BaseException:
            self._raised = True
            raise
        finally:
            _levels_of_calls.pop(call, None)
            with contextlib.suppress(ValueError):  # the garbage collector closes a coroutine in any context
                _level.reset(token)
            async with self._lock or contextlib.AsyncExitStack():  # a joined step may still use the connection
                self._returned = not self._raised

    @contextlib.asynccontextmanager
    async def turn(self, step: str) -> AsyncIterator[None]:
        """Give one inner step the connection, because the savepoints of concurrent steps would overlap."""
        async with self._lock or contextlib.AsyncExitStack():
            if self._raised or self._returned:
                raise errors.Fatal(
                    f"step {step} did not run, because the database step that called it has ended."
                    f" Await the call inside of step {self.transaction.step}."
                )
            yield

    def note_separate_step(self) -> None:
        """Note here and in the outer levels that an inner step has its own transaction."""
        self.has_separate_step = True
        if self.parent:
            self.parent.note_separate_step()


def current(call: object) -> Level | None:
    """Return the level of the calling code, which runs in the step with this call."""
    level = _level.get() or _levels_of_calls.get(call)
    while level and level._returned:  # the caller is an asyncio task that has outlived the function
        level = level.parent
    return level


def is_whole_step(call: object) -> bool:
    """Return whether a running step's call is that of a database step."""
    return call in _levels_of_calls
