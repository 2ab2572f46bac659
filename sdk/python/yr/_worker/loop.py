"""Tasks on an event loop. A module of its own, because importing asyncio takes a tenth of a template's start."""

from __future__ import annotations

import asyncio
import contextvars
import inspect
import threading
import weakref
from typing import Any

from yr._core.process import tracing
from yr._core.protocol import wire
from yr._core.services.runtime import Runtime

from .executor import Beside, new_event_loop
from .tasks import Tasks

# The task of an event loop that this code runs for; inherited by the asyncio tasks that it starts.
# A weak reference to the asyncio task of the running call. The task holds its context, so a strong one makes a cycle.
_job: contextvars.ContextVar[Any] = contextvars.ContextVar("yr_job", default=lambda: None)
_target: contextvars.ContextVar[Any] = contextvars.ContextVar("yr_target", default=None)  # see Tasks.current_target


def current_job() -> Any:
    """Return the asyncio task of the running call, or None."""
    return _job.get()()


class Loop(Beside):
    """Coroutine methods interleave on one event loop, up to ``n`` at a time; other methods block it."""

    def __init__(self, runtime: Runtime, tasks: Tasks, page: memoryview, n: int) -> None:
        self._session = runtime.session
        self._tasks = tasks
        self._page = page
        self._free = n
        self._start_scheduled = False
        self._loop = new_event_loop()
        self._running: dict[Any, Any] = {}  # future -> identifier of its task; also keeps the futures alive
        self._waiting: dict[Any, Any] = {}  # future -> how many references it awaits, if any
        self._cancelled: set[bytes] = set()  # IDs of the running tasks that their callers have cancelled
        self._reported_blocked = False  # the agent knows that every running task waits
        tasks.current_call = lambda: self._running.get(current_job())
        tasks.current_target = _target.get
        runtime.awaiting = self._awaiting
        threading.Thread(target=self._serve, name="yr-loop", daemon=True).start()

    def can_start(self) -> bool:
        """Return whether the loop must be told of tasks. If not, the main thread goes on reading, and sees a CANCEL."""
        return bool(self._session.tasks) and self._free > 0 and not self._start_scheduled

    def start_pending(self) -> None:
        """Make the loop start the delivered tasks."""
        if self.can_start():
            self._start_scheduled = True
            self._loop.call_soon_threadsafe(self._start)

    def running(self) -> list[bytes]:
        """Return the identifiers of tasks that were started and have not ended."""
        # _ended runs in a later turn of the loop, when the result may have been dropped. A new daemon would await it.
        return [id for job, id in self._running.copy().items() if not job.done()]

    def cancel(self, id: bytes) -> None:
        """Drop a task that has not started, or cancel its coroutine."""
        if not self._tasks.cancel_queued(self._session.tasks, id) and id not in self._cancelled:
            self._cancelled.add(id)  # at once, because a plain method may block the loop ahead of the task's first step
            # The extra turn lets a new task take its first step. Cancelled before that, it would send no result.
            self._loop.call_soon_threadsafe(self._loop.call_soon, self._cancel_running, id)

    def _cancel_running(self, id: bytes) -> None:
        for job, running in self._running.items():
            if running == id:
                job.cancel()
                return
        self._cancelled.discard(id)

    def say_again(self, out: list[bytes]) -> None:
        """After a reconnect, send BLOCKED again if the tasks still wait."""
        if self._reported_blocked:
            out.append(wire.blocked(wire.NO_YIELD))

    def _awaiting(self, job: asyncio.Future[Any] | None, change: int) -> asyncio.Future[Any] | None:
        """Count the references that a task awaits, and return the task. Called on the loop."""
        job = job or current_job()
        if job is not None:
            n = self._waiting.get(job, 0) + change
            if n > 0:
                self._waiting[job] = n
            else:
                self._waiting.pop(job, None)
            self._report_blocked()
        return job

    def _report_blocked(self) -> None:
        stuck = bool(self._running) and all(job in self._waiting for job in self._running)
        if stuck != self._reported_blocked:
            self._reported_blocked = stuck
            self._session.out.append(wire.blocked(wire.NO_YIELD) if stuck else wire.frame(wire.UNBLOCKED))
            self._session.arm()

    def _serve(self) -> None:
        asyncio.set_event_loop(self._loop)
        self._loop.run_forever()

    def _start(self) -> None:
        self._start_scheduled = False
        pending = self._session.tasks
        while pending and self._free > 0:
            try:
                task = pending.popleft()
            except IndexError:  # the reading thread has cancelled it
                break
            self._page[0] = max(self._page[0], task[0])
            self._free -= 1
            # A future for every task, so that all of them start in the order of their delivery.
            job = asyncio.ensure_future(self._run(task), loop=self._loop)
            self._running[job] = task[1]
            job.add_done_callback(self._ended)
        self._report_blocked()

    async def _run(self, task: tuple[Any, ...]) -> None:
        if task[7] & wire.FLAG_TRACED:
            with tracing.Scope(task[7].span):
                await self._run((*task[:7], task[7] & ~wire.FLAG_TRACED))
            return
        _job.set(weakref.ref(asyncio.current_task()))
        _target.set(task[2:4])
        tasks = self._tasks
        if task[1] in self._cancelled:
            tasks.cancelled(task)
            return
        construct = task[7] & wire.FLAG_CONSTRUCT
        try:
            if construct:
                value = tasks.construct(task)
                if finish := getattr(type(value), "__yr_async_init__", None):
                    await finish(value)
            else:
                function = tasks.method(task[3])
                args, kwargs = tasks.arguments(task)
                value = function(*args, **kwargs)
                if task[7] & wire.FLAG_ITEMS:
                    await tasks.give_async(task, value)
                    return
                if inspect.isawaitable(value):
                    value = await value
        except BaseException as e:
            if isinstance(e, asyncio.CancelledError) and task[1] in self._cancelled:
                tasks.cancelled(task, "running")
            else:
                tasks.raised(task, e)
            return
        if construct:
            tasks.constructed(task, value)
        else:
            tasks.returned(task, value)

    def _ended(self, job: asyncio.Future[Any]) -> None:
        self._cancelled.discard(self._running.pop(job))
        self._waiting.pop(job, None)
        self._free += 1
        self._start()
        self._session.flush()
