"""A pool whose reading thread runs a lone task itself, because a change of thread takes longer than most actions.

While that task runs, a standby thread watches the socket. If anything arrives, the standby thread reads in the main
thread's place, and hands new tasks to the pool. So a task that blocks delays no other.
"""

from __future__ import annotations

import contextlib
import select
import threading
from typing import Any

from yr._core.services.runtime import Runtime

from .executor import Pool
from .tasks import Tasks

_linux: Any = select  # the SDK is also type-checked for macOS, which has neither epoll nor workers

# Another thread of the process may read a frame before the standby thread wakes for it. It also looks in this often.
CHECK_SECONDS = 0.05
# After tasks have overlapped, this many lone ones still go to the pool, because a change of reader is expensive.
POOLED_AFTER_OVERLAP = 32
_FOREVER = float("inf")


class InlinePool(Pool):
    """Up to ``n`` tasks at a time. It is for instances whose methods do not care in which thread they run."""

    def __init__(self, runtime: Runtime, tasks: Tasks, page: memoryview, n: int) -> None:
        super().__init__(runtime, tasks, page, n - 1, lazy=True)
        self._inline: tuple[Any, ...] | None = None  # the task that the main thread runs
        self._pooled = 0  # lone tasks that are still to go to the pool
        self._watched = _linux.epoll()  # has the session's socket only during that task
        threading.Thread(target=self._stand_by, name="yr-standby", daemon=True).start()

    def start_pending(self) -> None:
        """hot: run a task in this thread if no other runs or waits; otherwise hand all to the pool."""
        pending = self._session.tasks
        with self._lock:
            is_alone = len(pending) == 1 and not self._running and not self._shared.queue
            if not is_alone or self._pooled:
                self._pooled = self._pooled - 1 if is_alone else POOLED_AFTER_OVERLAP
                return super().start_pending()
            try:
                task = self._inline = pending.popleft()
            except IndexError:  # the worker is ending
                return None
            self._running[task[0]] = task[1]
            self._page[0] = max(self._page[0], task[0])
        self._mine.task, self._mine.call, self._mine.target = True, task[1], task[2:4]
        try:
            self._run_watched(task)
        finally:
            with self._lock:
                self._inline = None
                del self._running[task[0]]
                if self._waiting or self._told:
                    self._tell()
        return self._session.flush()

    def _run_watched(self, task: tuple[Any, ...]) -> None:
        fd = self._session.fileno()
        with contextlib.suppress(OSError, ValueError):  # the connection has broken
            self._watched.register(fd, _linux.EPOLLIN | _linux.EPOLLONESHOT)
        try:
            self._tasks.run(task)
        finally:
            with contextlib.suppress(OSError, ValueError):
                self._watched.unregister(fd)

    def _stand_by(self) -> None:
        while not self._session.dead:
            self._watched.poll(CHECK_SECONDS)
            if task := self._inline:
                self._read_during(task)

    def _read_during(self, task: tuple[Any, ...]) -> None:
        pending = self._session.tasks
        while self._inline is task and self._session.wait(lambda: bool(pending) or self._inline is not task, _FOREVER):
            self._pooled = POOLED_AFTER_OVERLAP
            super().start_pending()
