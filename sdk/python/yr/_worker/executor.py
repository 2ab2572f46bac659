"""Where tasks run: in the main thread or in a pool of threads; ``loop`` has the event loop.

The main thread does the reading, unless the instance has ``__yr_main__``.
Tasks are started in the order of their delivery.
"""

from __future__ import annotations

import logging
import threading
import time
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from yr._base.switching import SWITCHES_ANYWHERE, RLock
from yr._core.protocol import wire
from yr._core.services.runtime import Runtime
from yr._core.transport.session import Session

from .tasks import Tasks
from .unsent import UnsentResults

if TYPE_CHECKING:
    import asyncio

_log = logging.getLogger("yr.worker")
FLUSH_AFTER = 0.0001  # seconds an unsent result may wait while other tasks run
FENCE, CHECKS_FENCE = 1, 2  # words of the progress page
RECALLED, CANCELS = 8, 9  # the bytes of the fence that the agent sets


class Serial:
    """One task at a time, in the main thread. hot: stateless functions and ordered instances."""

    in_main = True

    def __init__(self, runtime: Runtime, tasks: Tasks, page: memoryview) -> None:
        self._runtime = runtime
        self._session = runtime.session
        self._tasks = tasks
        self._page = page
        self._run = tasks.run
        self._unsent = UnsentResults(runtime.session, page)
        self._running: tuple | None = None  # the task
        self._last_cancelled = b""  # the ID of the last task that was marked as running when its CANCEL came
        self._lock = RLock()
        self._waiting = 0  # threads that wait
        tasks.serial = True
        tasks.current_call = lambda: next(iter(self.running()), None)
        tasks.current_target = lambda: task[2:4] if (task := self._running) else None
        page[CHECKS_FENCE] = 0x101  # both bytes
        self._session.busy = lambda: self._running
        runtime.blocking = self._blocked

    def start_pending(self) -> None:
        """hot: run what was delivered, until nothing is left."""
        session, tasks, page = self._session, self._tasks, self._page
        pending, out, run = session.tasks, session.out, self._run
        since = 0.0
        while pending:
            try:
                task = pending.popleft() if SWITCHES_ANYWHERE else pending[0]
            except IndexError:  # given back by a RECALL that another thread read
                return
            # At once: it runs.
            if SWITCHES_ANYWHERE:
                self._running = task
            elif pending and pending[0] is task:
                self._running = task
                del pending[0]
            else:
                continue

            page[0] = task[0]
            if page[FENCE]:
                self._give_back(task)
                return
            if tasks.keep_results:
                self._unsent.protect()
            if out:
                now = time.monotonic()
                if not since:
                    since = now
                    session.arm()
                elif now - since > FLUSH_AFTER:
                    (self._unsent.send if tasks.keep_results else session.flush)()
                    since = 0.0
            run(task)
            self._running = None
            del task
            if tasks.failed:
                tasks.retire()
            if tasks.fatal:
                return

    def _give_back(self, task: tuple) -> None:
        """Put a task back unstarted: the agent may have sent it to another worker, or has sent a CANCEL."""
        self._page[0] = task[0] - 1
        self._session.tasks.appendleft(task)
        self._running = None
        fence = self._page.cast("B")
        if fence[RECALLED]:
            fence[RECALLED] = 0
            self._tasks.give_back(wire.YIELD_RECALLED)
        else:
            fence[CANCELS] = 0
            self._runtime.catch_up()
            if self._last_cancelled == task[1]:  # its CANCEL was read while the task was out of the queue
                self.cancel(task[1])

    def cancel(self, id: bytes) -> None:
        """Cancel a task unless it has started."""
        if id in self.running():
            self._last_cancelled = id
        self._tasks.cancel_queued(self._session.tasks, id)

    def running(self) -> list:
        """Return the identifiers of tasks that were started and have not ended."""
        task = self._running
        return [task[1]] if task else []

    def interrupted(self, e: BaseException) -> None:
        """An exception came upon the main thread outside of a task, which was about to begin, had ended, or is none."""
        task, self._running = self._running, None
        if task is not None and not self._tasks.answered(task[0]):
            self._tasks.raised(task, e)
        elif isinstance(e, Exception):
            _log.warning("a signal handler that a function has left behind raised when none ran", exc_info=e)

    def rest(self, seconds: float) -> None:
        """Nothing runs: this is the thread for it, or that had its time."""

    def say_again(self, out: list) -> None:
        """Resuming: a task that waits still does."""
        if self._waiting:
            out.append(wire.blocked(wire.NO_YIELD))

    @contextmanager
    def _blocked(self) -> Iterator[None]:
        """Around a wait: the worker gives its CPU share and its backlog back.

        Also in threads that the task started: it will wait for them sooner or later.
        """
        if not self.running():
            yield
            return
        out = self._session.out
        with self._lock:
            self._waiting += 1
            if self._waiting == 1:
                out.append(wire.blocked(self._tasks.unqueue() if self._tasks.stateless else wire.NO_YIELD))
        try:
            yield
        finally:
            with self._lock:
                self._waiting -= 1
                if not self._waiting:
                    out.append(wire.frame(wire.UNBLOCKED))


class Beside:
    """What executors have in common whose tasks do not run in the main thread."""

    in_main = False
    _session: Session

    def running(self) -> list:
        """Return the identifiers of tasks that were started and have not ended."""
        raise NotImplementedError

    def interrupted(self, e: BaseException) -> None:
        """The main thread was: no task has to do with it."""
        if isinstance(e, Exception):
            _log.warning("a signal handler raised while no user code ran in the main thread", exc_info=e)

    def rest(self, seconds: float) -> None:
        """Give the running tasks some time to end."""
        self._session.wait(lambda: not self.running(), time.monotonic() + seconds)


class _Threads:
    """Some threads of a pool, and the tasks that wait for them. The pool's lock guards all fields."""

    def __init__(self, prefix: str, n: int) -> None:
        self.queue: deque[tuple[Any, ...]] = deque()
        self.names = (f"{prefix}-{k}" for k in range(n))  # of the threads that may still be made
        self.resting: list[Any] = []  # the lock that each idle thread waits for; the last one was busy last
        self.roused = False  # a thread is on its way
        self.started = False  # there is at least one thread


class Pool(Beside):
    """Up to ``n`` tasks at a time, each in a thread of its own.

    While tasks wait, one thread is on its way to them. It gets its turn only when those that run let go of the
    interpreter, so that short tasks are all run by one thread. All threads are there from the start, as programs may
    count them; with ``lazy`` there are only as many as ever blocked at once.
    Each of ``groups`` has that many threads of its own, and the constructor runs in the group "".
    """

    def __init__(
        self, runtime: Runtime, tasks: Tasks, page: memoryview, n: int, lazy: bool, groups: dict[str, int] | None = None
    ) -> None:
        self._session = runtime.session
        self._tasks = tasks
        self._page = page
        self._lock = RLock()
        self._shared = _Threads("yr-task", n)  # with groups, only for a node of 0.4.0, which names no task's group
        self._groups = {name: _Threads(f"yr-task-{name}".rstrip("-"), size) for name, size in (groups or {}).items()}
        self._all = [self._shared, *self._groups.values()]
        self._running: dict = {}  # delivery -> identifier
        self._waiting = 0
        self._told = False  # the agent knows that every running task waits
        self._mine = threading.local()
        tasks.current_call = lambda: getattr(self._mine, "call", None)
        tasks.current_target = lambda: getattr(self._mine, "target", None)
        runtime.blocking = self._blocked
        for threads in self._groups.values() or self._all:
            while not lazy and self._add_thread(threads):
                pass

    def start_pending(self) -> None:
        """Hand what was delivered to the threads."""
        pending = self._session.tasks
        with self._lock:
            try:
                while pending:
                    task = pending.popleft()
                    (self._threads_for(task) if self._groups else self._shared).queue.append(task)
            except IndexError:  # given back by a RECALL that another thread read
                pass
            for threads in self._all:
                if threads.queue and not threads.roused:
                    self._rouse(threads)

    def _threads_for(self, task: tuple[Any, ...]) -> _Threads:
        if isinstance(task[3], wire.GroupedMethod):
            return self._groups[task[3].group]
        return self._groups[""] if task[-1] & wire.FLAG_CONSTRUCT else self._shared

    def cancel(self, id: bytes) -> None:
        """Cancel a task unless it has started."""
        with self._lock:
            if not self._tasks.cancel_queued(self._session.tasks, id):
                for threads in self._all:
                    self._tasks.cancel_queued(threads.queue, id)

    def _rouse(self, threads: _Threads) -> None:
        """Send a thread to the queue, if there can be one. Holds the lock."""
        if threads.resting or self._add_thread(threads):
            threads.roused = True
            threads.resting.pop().release()

    def _add_thread(self, threads: _Threads) -> bool:
        name = next(threads.names, None)
        if name is None:
            return False
        bell = threading.Lock()
        bell.acquire()
        try:
            threading.Thread(target=self._serve, args=(bell, threads), name=name, daemon=True).start()
        except RuntimeError:  # the process ends, or may have no more threads: those that it has do the work
            if not (self._running and threads.started):
                raise
            return False
        threads.started = True
        threads.resting.append(bell)
        return True

    def _serve(self, bell: Any, threads: _Threads) -> None:
        self._mine.task = True
        while bell.acquire():
            self._work(bell, threads)
            self._session.flush()

    def _work(self, bell: Any, threads: _Threads) -> None:
        """hot: run tasks until none waits."""
        session, tasks, queue, running = self._session, self._tasks, threads.queue, self._running
        done = None  # the delivery that this thread has run
        while True:
            with self._lock:
                if done is None:
                    threads.roused = False
                else:
                    del running[done]
                task = queue.popleft() if queue else None
                if task is None:
                    threads.resting.append(bell)
                else:
                    running[task[0]] = task[1]
                    self._page[0] = max(self._page[0], task[0])
                    if queue and not threads.roused:
                        self._rouse(threads)
                if self._waiting or self._told:
                    self._tell()
            if task is None:
                return
            if done is not None:
                session.arm()
            done, self._mine.call, self._mine.target = task[0], task[1], task[2:4]
            tasks.run(task)
            del task
            if tasks.failed:
                tasks.retire()

    def running(self) -> list:
        """Return the identifiers of tasks that were started and have not ended."""
        # A task's thread may still be busy when its result was dropped. A new daemon must not wait for that result.
        ended = {delivery for delivery, _ in self._tasks.dropped.copy()}
        with self._lock:
            started = [id for delivery, id in self._running.items() if delivery not in ended]
            return [*started, *(task[1] for threads in self._all for task in threads.queue)]

    def say_again(self, out: list) -> None:
        """Resuming: tasks that wait still do."""
        if self._told:
            out.append(wire.blocked(wire.NO_YIELD))

    def _tell(self) -> None:
        """Say BLOCKED when every running task waits, UNBLOCKED when that is over. Holds the lock."""
        stuck = bool(self._running) and self._waiting == len(self._running)
        if stuck and not self._told:
            self._session.out.append(wire.blocked(wire.NO_YIELD))
        elif self._told and not stuck:
            self._session.out.append(wire.frame(wire.UNBLOCKED))
            self._session.arm()
        self._told = stuck

    @contextmanager
    def _blocked(self) -> Iterator[None]:
        if not getattr(self._mine, "task", False):
            yield
            return
        with self._lock:
            self._waiting += 1
            self._tell()
        try:
            yield
        finally:
            with self._lock:
                self._waiting -= 1
                self._tell()


def new_event_loop() -> asyncio.AbstractEventLoop:
    """The fastest one that is installed."""
    try:
        import uvloop

        return uvloop.new_event_loop()
    except ImportError:
        import asyncio

        return asyncio.new_event_loop()
