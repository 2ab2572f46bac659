"""An executor for an instance whose work runs on its own event loop, and whose methods reply when that loop has news.

A change of thread takes longer than most such work. So any thread may send the reply, and while the loop keeps up it
also reads the socket and runs the methods. The main thread reads whenever the loop is idle or blocked.
"""

from __future__ import annotations

import asyncio
import contextlib
import select
import threading
import time
from collections.abc import Iterator
from typing import Any, Callable, NamedTuple

from yr._core.services.runtime import Runtime

from .executor import Serial
from .tasks import Tasks

_linux: Any = select  # the SDK is also type-checked for macOS, which has neither epoll nor workers

STANDBY_SECONDS = 0.02  # the main thread reads again if the loop has run no method for this long


class Later(NamedTuple):
    """What a method returns in order to reply later."""

    deadline: float  # monotonic; the call gets its reply then at the latest, and always before the next call runs
    compute: Callable[[], Any]  # returns the reply


class Deferring(Serial):
    """Runs one method at a time, in the main thread or on the loop. Create it before the loop runs."""

    in_main = False

    def __init__(self, runtime: Runtime, tasks: Tasks, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__(runtime, tasks, tasks.page)
        self._run = self._run_or_defer
        self.is_in_loop_callback = False  # the running method may use the loop, and interrupts no other code there

        self._turn = threading.RLock()  # held while a method runs or a reply is sent; protects the fields below
        self._open: tuple[tuple[Any, ...], Later] | None = None  # the task that awaits its reply
        self._loop_keeps_up = False  # the loop has sent the last reply
        self._blocked_threads = 0  # see ``blocking``
        self._loop_reads = False  # ``_watched`` has the session's socket
        self._methods_on_loop = 0

        self._is_polling = False  # the loop is reading, and will then run what it has read
        self._attention = threading.Event()  # ends the main thread's standby
        self._watched = _linux.epoll()  # unlike the loop's own selector, it may be changed from any thread
        loop.add_reader(self._watched.fileno(), self._on_readable)
        self._session.after_reads(self._has_unnoticed_tasks, self._attention.set)
        tasks.successor = self

    def start_pending(self) -> None:
        """hot: run what was delivered."""
        with self._turn:
            super().start_pending()
        self._session.flush()

    def _run_or_defer(self, task: tuple[Any, ...]) -> None:
        self._queue_reply()
        try:
            args, kwargs = self._tasks.arguments(task)
            value = self._tasks.method(task[3])(*args, **kwargs)
        except BaseException as e:
            self._tasks.raised(task, e)
            return
        if isinstance(value, Later):
            self._open = task, value
        else:
            self._tasks.returned(task, value)

    def reply(self, is_due: Callable[[], bool], from_loop: bool) -> None:
        """hot: reply to the open call, if there is one and ``is_due()``. No method runs meanwhile."""
        with self._turn:
            self._loop_keeps_up = from_loop
            if self._open and is_due():
                self._queue_reply()
        self._session.flush()

    def _queue_reply(self) -> None:
        if self._open:
            task, later = self._open
            try:
                self._tasks.returned(task, later.compute())
            except Exception as e:
                self._tasks.raised(task, e)
            self._open = None

    @contextlib.contextmanager
    def blocking(self) -> Iterator[None]:
        """Have the main thread read during a block that waits for a call, because the loop may wait for that block."""
        with self._turn:
            self._blocked_threads += 1
            if self._loop_reads:
                self._attention.set()
        try:
            yield
        finally:
            with self._turn:
                self._blocked_threads -= 1

    def running(self) -> list[bytes]:
        """Return the identifiers of tasks that were started and have no reply."""
        tasks = self._running, (self._open or (None,))[0]  # in the order in which a task passes through them
        return list({task[1] for task in tasks if task})

    def interrupted(self, e: BaseException) -> None:
        """An exception came upon the main thread. The open call fails, because its reply may be half made."""
        with self._turn:
            if self._open and not self._tasks.answered(self._open[0][0]) and self._open[0] is not self._running:
                self._tasks.raised(self._open[0], e)
            self._open = None
            super().interrupted(e)

    def rest(self, seconds: float) -> None:
        """Reply to the open call, and run no further method."""
        with self._turn:
            self._let_loop_read(False)
            self._queue_reply()

    # Who reads.

    def wait(self, due: Callable[[], bool], _: float) -> None:
        """In the main thread: return when ``due()``. Until then, read or stand by, and send overdue replies."""
        session = self._session
        while not (due() or session.dead):
            with self._turn:
                if self._open and self._open[1].deadline <= time.monotonic():
                    self.reply(lambda: True, from_loop=False)
                self._let_loop_read(self._loop_keeps_up and not self._blocked_threads and not session.resuming)
                deadline = self._open[1].deadline if self._open else float("inf")
                loop_reads, methods = self._loop_reads, self._methods_on_loop
            if not loop_reads:
                session.wait(due, deadline)
            elif self._attention.wait(min(STANDBY_SECONDS, deadline - time.monotonic())):
                self._attention.clear()
            elif methods == self._methods_on_loop:
                self._loop_keeps_up = False

    def _let_loop_read(self, reads: bool) -> None:
        if reads != self._loop_reads:
            self._loop_reads = False
            with contextlib.suppress(OSError, ValueError):  # the connection has broken, and the main thread reads
                if reads:
                    self._watched.register(self._session.fileno(), _linux.EPOLLIN)
                    self._loop_reads = True
                else:
                    self._watched.unregister(self._session.fileno())

    def _has_unnoticed_tasks(self) -> bool:
        """Other code that waits for a frame may have read a task, of which the socket then tells nobody."""
        return self._loop_reads and not self._is_polling and bool(self._session.tasks)

    def _on_readable(self) -> None:
        """hot: read, and run the methods, on the loop."""
        session = self._session
        self._is_polling = True
        try:
            session.poll()
        finally:
            self._is_polling = False
        with self._turn:
            if session.resuming or session.dead:
                self._let_loop_read(False)
                self._attention.set()
            elif self._loop_reads and session.tasks:
                self._methods_on_loop += 1
                self.is_in_loop_callback = True
                try:
                    self.start_pending()
                finally:
                    self.is_in_loop_callback = False
