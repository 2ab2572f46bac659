"""Lets coroutines await the replies of a session. Their event loop reads the socket, which saves a change of thread."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import select
from typing import TYPE_CHECKING, Any

from yr._core.process.references import Callback

if TYPE_CHECKING:
    from yr._core.transport.session import Session

_linux: Any = select  # the SDK is also type-checked for macOS, which has neither epoll nor sessions on Unix sockets


class LoopReplies:
    """The awaited replies of one session, on any number of loops."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._awaited: set[asyncio.Future[None]] = set()
        self._readers: dict[asyncio.AbstractEventLoop, int] = {}  # how many replies each loop reads for
        # The loops watch this instead of the socket, whose descriptor another thread closes when the connection breaks.
        self._watched = _linux.epoll()
        self._welcome: object = None  # of the connection that ``_watched`` has
        session.on_interrupted.append(self._wake_all)

    async def wait(self, corr: int, timeout: float) -> None:
        """hot: return when a queued request has its reply, the connection has broken, or the time is up."""
        session, loop = self._session, asyncio.get_running_loop()
        arrived: asyncio.Future[None] = loop.create_future()
        self._awaited.add(arrived)
        timer = loop.call_later(timeout, _resolve, arrived)
        self._count_reader(loop, 1)
        try:
            session.objects.add_watch([corr], Callback(lambda: _wake(arrived)))
            session.flush()
            if not (session.dead or session.resuming):
                await arrived
        finally:
            self._count_reader(loop, -1)
            timer.cancel()
            self._awaited.discard(arrived)
            session.objects.watch.pop(corr, None)

    def _count_reader(self, loop: asyncio.AbstractEventLoop, change: int) -> None:
        session = self._session
        if session.is_worker:  # its main thread usually reads
            session.watch_callbacks(change)
            return
        if self._welcome is not session.welcome:
            self._welcome = session.welcome
            with contextlib.suppress(OSError, ValueError):  # it is registered already, or has broken
                self._watched.register(session.fileno(), _linux.EPOLLIN)
        before = self._readers.get(loop, 0)
        self._readers[loop] = before + change
        if not before:
            contextvars.Context().run(loop.add_reader, self._watched.fileno(), session.poll)
        elif not self._readers[loop]:
            del self._readers[loop]
            loop.remove_reader(self._watched.fileno())

    def _wake_all(self) -> None:
        for arrived in self._awaited.copy():
            _wake(arrived)


def _wake(arrived: asyncio.Future[None]) -> None:
    if arrived.get_loop() is asyncio._get_running_loop():
        _resolve(arrived)
    else:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            arrived.get_loop().call_soon_threadsafe(_resolve, arrived)


def _resolve(arrived: asyncio.Future[None]) -> None:
    if not arrived.done():
        arrived.set_result(None)
