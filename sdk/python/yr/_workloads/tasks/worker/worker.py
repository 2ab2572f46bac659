"""The worker: it runs attempts, and queues their updates for the owner.

With a concurrency of 1, the attempt has the process: it runs in the main thread, where a signal can interrupt it.
After ``share``, the event loop has its own thread, so records are stored even while an attempt blocks the loop.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import gc
import math
import os
import threading
import time
import traceback
from collections.abc import Coroutine
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NoReturn

from yr._core.process import tracing
from yr._core.services.runtime import require
from yr._worker.deferring import Deferring
from yr._worker.ending import flush_stdio
from yr._workloads.tasks import interpreter
from yr._workloads.tasks.data import client, output
from yr._workloads.tasks.data.outbox import Entry, Outbox
from yr._workloads.tasks.data.protocol import Update, Work
from yr._workloads.tasks.steps import branches, loops, sequencer
from yr._workloads.tasks.steps.attempt import RunningAttempt, Worker
from yr._workloads.tasks.steps.calls import Steps
from yr._workloads.tasks.worker import execution

_THREAD_POLL_INTERVAL, _EXIT_POLL_INTERVAL = 0.005, 0.25  # seconds
_MAX_SPINS = 16  # iterations of a busy loop, after which its updates are sent anyway
_MIN_GROUP = 8  # entries that are worth a response of their own while other attempts are still at work
_GC_THRESHOLD = 20_000  # allocations; at Python's 700, the objects of each attempt are scanned several times
_SPARE_THREADS = 32  # of the default executor, besides one for each attempt


class ProcessWorker(Worker):
    """The worker of a real process."""

    def __init__(self, function: dict[str, Any], key: str) -> None:
        self.function, self.key = function, key
        self.lock = threading.Lock()  # protects running and the attempts' progress, and orders their updates
        self.running: dict[RunningAttempt, output.Output | output.Log] = {}
        self.outbox = Outbox()
        self.reporting = threading.Lock()  # held while updates are posted, so that they arrive in order
        self._output = output.Output()
        self._only: RunningAttempt | None = None  # the attempt that has the whole process
        self._loop: Any = None  # of all attempts; created for the first coroutine
        self._stored: list[asyncio.Future[None]] = []  # saves that are confirmed, and not yet delivered to the loop
        self._supervisors: set[asyncio.Task[None]] = set()  # asyncio refers to its tasks only weakly
        self._flush_scheduled = False

    @property
    def attempt(self) -> RunningAttempt | None:  # type: ignore[override]
        """The attempt of the calling code."""
        attempt = self._only or branches.attempt_of_context()
        return attempt if attempt in self.running else None

    def share(self) -> None:
        """Raise the concurrency to the function's ``worker_concurrency``."""
        gc.freeze()
        gc.set_threshold(_GC_THRESHOLD)
        self._output.close()
        output.route(lambda: self.running.get(self.attempt))  # type: ignore[arg-type]
        self._context = contextvars.copy_context()  # as the task's modules have left it
        self._loop = self.shared_loop = asyncio.SelectorEventLoop()
        threads = self.function["policy"]["worker_concurrency"] + _SPARE_THREADS
        self._loop.set_default_executor(ThreadPoolExecutor(threads, "asyncio"))
        self._exchanges = Deferring(require(), require().tasks, self._loop)
        threading.Thread(target=self._run_loop, name="yr-tasks-loop").start()

    def run(self, work: Work) -> Update:
        """hot: run an attempt in this thread. Queue its final update, and return it."""
        attempt = self._only = self._admit(work)
        with tracing.Scope(work.get("span", b""), True):
            update: Update = contextvars.copy_context().run(self.runner.run, attempt)
        flush_stdio()
        self._finish(attempt, update)
        return update

    def submit(self, work: list[Work], stops: dict[str, str]) -> None:
        """hot: pass new attempts, requests to stop and the confirmed saves to the shared loop."""
        with self.lock:
            stopping = [one for one in self.running if one.id in stops and not one.stop] if stops else []
        stored, self._stored = self._stored, []
        news = stored, list(map(self._admit, work)), stopping, stops
        if self._exchanges.is_in_loop_callback:
            self._deliver(*news)
        elif stored or work or stopping:
            self._loop.call_soon_threadsafe(self._deliver, *news)

    def _admit(self, work: Work) -> RunningAttempt:
        attempt = RunningAttempt(work, self)
        with self.lock:
            self.running[attempt] = output.Log() if self.shared_loop else self._output
        return attempt

    def _finish(self, attempt: RunningAttempt, update: Update) -> None:
        with self.lock:
            update["id"], self._only = attempt.id, None
            update.setdefault("output", attempt.progress)
            self.running.pop(attempt).take(update, True)
            self.outbox.add(Entry(attempt.work, [update]))

    def queue_output(self, attempt: RunningAttempt | None, updates: list[Update], on_stored: Any = None) -> bool:
        """Queue an attempt's new output and progress, followed by ``updates``. Return whether it is still running."""
        new: Update = {}
        with self.lock:
            if not attempt or attempt not in self.running:
                return False
            if attempt.progress:
                new["output"], attempt.progress = attempt.progress, b""
            if not attempt.waking:
                self.running[attempt].take(new, False)
            if new:
                updates = [{"id": attempt.id, **new}, *updates]
            if updates or on_stored:
                self.outbox.add(Entry(attempt.work, updates, on_stored))
        return True

    def post(self, updates: list[Update]) -> None:
        """Send all updates over HTTP, because the owner's call cannot return while an attempt has the main thread."""
        with self.reporting:
            if not (attempt := self._only) or not self.queue_output(attempt, updates or [{"id": attempt.id}]):
                return
            try:
                responses = client.post("/news", {"key": self.key, "news": self.outbox.take_all()}, math.inf)
            except Exception:  # the owner has dropped this worker, and retries the attempt elsewhere
                os._exit(1)
            if response := responses.get(attempt.id):
                attempt.children = response["children"]
                if response["stop"] and not attempt.stop:
                    attempt.stop = response["stop"]
                    self.runner.stop()

    # The shared loop's thread.

    def _run_loop(self) -> None:
        asyncio.set_event_loop(self._loop)
        root = self._loop.create_task(_outlive_attempts())  # anyio keeps its threads until this task ends
        while not root.done():
            # asyncio raises these here as well as in the task that caused them, whose attempt then fails.
            with contextlib.suppress(SystemExit, KeyboardInterrupt, RuntimeError):
                self._loop.run_until_complete(root)

    def _deliver(
        self,
        stored: list[asyncio.Future[None]],
        new: list[RunningAttempt],
        stopping: list[RunningAttempt],
        reasons: Any,
    ) -> None:
        for saved in stored:
            saved.set_result(None)
        for attempt in new:
            self._supervisors.add(self._context.run(asyncio.Task, self._supervise(attempt)))
        for attempt in stopping:
            if not attempt.stop:
                attempt.stop = reasons[attempt.id]
                if attempt.main and not (attempt.main.done() or attempt.waking):
                    with branches.within(branches.of(attempt).root):
                        execution.interrupt(attempt)

    async def _supervise(self, attempt: RunningAttempt) -> None:
        try:
            with tracing.Scope(attempt.work.get("span", b"")):
                update = await self._run(attempt)
        except BaseException:  # the owner must learn of every attempt's end
            update = {"outcome": "lost", "error": traceback.format_exc(), "remains": True}
        attempt.has_leftovers = True  # a thread that is left over can take no further step
        self._finish(attempt, update)
        self._supervisors.discard(asyncio.current_task())  # type: ignore[arg-type]
        self._flush()

    async def _run(self, attempt: RunningAttempt) -> Update:
        value = error = None
        execution.enter(attempt, self.runner.nested_steps, self.runner.accepts_warnings)
        try:
            if attempt.work.get("undo"):  # undo functions may block
                undo = functools.partial(contextvars.copy_context().run, execution.call, attempt, self.runner.function)
                value = await interpreter.without_hooks(self._loop.run_in_executor, None, undo)
            else:
                value = await execution.call_async(attempt, self.runner.function)
        except BaseException as e:
            error = e
        await _drain(attempt)
        while (steps := attempt.find(Steps)) and steps.running and not attempt.stop:  # in other threads
            await asyncio.sleep(_THREAD_POLL_INTERVAL)
        update = execution.conclude(attempt, value, error, self.runner.no_retry)
        if update.get("outcome") in ("failed", "stopped"):
            update["remains"] = await self._keeps_threads(attempt)
        return update

    async def _keeps_threads(self, attempt: RunningAttempt) -> bool:
        """Return whether threads outlast the grace period. The worker must then end before the task is retried."""
        deadline = time.monotonic() + self.function["policy"]["grace"]
        while branches.has_threads(attempt) and time.monotonic() < deadline:
            await asyncio.sleep(_THREAD_POLL_INTERVAL)
        return branches.has_threads(attempt)

    def _flush(self) -> None:
        """hot: send the queued updates once no other attempt is about to add its own.

        Half of many attempts go ahead, so that the owner commits their updates while the other half is at work.
        """
        is_group = self.outbox.count() >= max(_MIN_GROUP, len(self.running) // 2)
        if is_group or not interpreter.has_ready_callbacks(self._loop):
            self._send(from_loop=True)
        elif not self._flush_scheduled:
            self._flush_scheduled = True
            self._loop.call_soon(self._flush_when_idle, _MAX_SPINS, context=contextvars.Context())

    def _flush_when_idle(self, spins: int) -> None:
        if spins and interpreter.has_ready_callbacks(self._loop):
            self._loop.call_soon(self._flush_when_idle, spins - 1)
            return
        self._flush_scheduled = False
        if self.outbox.count():
            self._send(from_loop=True)

    def _send(self, from_loop: bool) -> None:
        self.outbox.is_urgent = True
        self._exchanges.reply(self.outbox.is_due, from_loop)

    # The methods of Worker, which any thread of an attempt calls.

    def save_updates(self, updates: list[Update]) -> None:
        """hot: store updates. Inside of ``Sequencer.saving``, the end of that block waits for the disk instead."""
        if not self.shared_loop:
            with self.defer_stop():
                flush_stdio()
                self.post(updates)
            return
        attempt, on_loop = self.attempt, interpreter.running_loop() is self._loop
        if attempt and on_loop and (order := sequencer.find(attempt, self._loop)) and order.defers_saves:
            saved = attempt.saving = _Saved()
            self.queue_output(attempt, updates, lambda: self._stored.append(saved))
            self._flush()
            return
        stored = threading.Event()
        if self.queue_output(attempt, updates, stored.set):
            with self._exchanges.blocking():
                self._send(from_loop=False)
                stored.wait()

    def enqueue(self, update: Update) -> None:
        with self.lock:
            attempt = self.attempt
            if not branches.attempt_of_context():  # as in the callback of a thread pool
                attempt = next((one for one in self.running if one.id == update["id"]), None)
            if attempt:
                self.outbox.add(Entry(attempt.work, [update]))

    def defer_stop(self) -> contextlib.AbstractContextManager[Any]:
        return self.runner.defer_stop()  # type: ignore[no-any-return]

    def abort(self, why: str) -> NoReturn:
        """End the worker, with the reason in the attempt's log."""
        print(f"yr: {why}", flush=True)
        self.save_updates([])
        os._exit(1)

    def awake(self, attempt: RunningAttempt) -> None:
        with self.lock:
            if attempt.waking and attempt in self.running:
                attempt.waking = False
                self.running[attempt].discard()

    def run_coroutine(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        """Like ``asyncio.run``, on the worker's loop, to which the clients in the task's modules are bound."""
        if not self._only:
            return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result()
        if not self._loop or self._loop.is_closed():
            self._loop = asyncio.new_event_loop()
        asyncio.set_event_loop(self._loop)
        try:
            return _complete(self._loop.create_task(coroutine))
        finally:
            try:
                _complete(interpreter.without_hooks(self._loop.create_task, _drain(self._only)))
            finally:
                asyncio.set_event_loop(None)
                if executor := interpreter.default_executor(self._loop, detach=True):  # its threads keep their contexts
                    interpreter.without_hooks(executor.shutdown, False)


class _Saved(asyncio.Future):  # type: ignore[type-arg]
    """Ends when a save is on disk. An asyncio task that is cancelled meanwhile gets its exception afterwards."""

    def cancel(self, msg: Any = None) -> bool:
        return False


async def _outlive_attempts() -> None:
    while threading.main_thread().is_alive():
        await asyncio.sleep(_EXIT_POLL_INTERVAL)


async def _drain(attempt: RunningAttempt) -> None:
    """End what an attempt has left on the running loop, as ``asyncio.run`` does before it closes its loop."""
    loop, own = asyncio.get_running_loop(), asyncio.current_task()
    while left := [task for task in loops.tasks_to_cancel(attempt, loop) if task is not own]:
        for task in left:
            task.cancel()
        await asyncio.wait(left)
    while any(branch.in_default_executor for branch in list(branches.of(attempt).threads)):
        await asyncio.sleep(_THREAD_POLL_INTERVAL)
    if order := sequencer.find(attempt, loop):
        order.close()


def _complete(task: asyncio.Task[Any]) -> Any:
    while True:
        try:
            return task.get_loop().run_until_complete(task)
        except RuntimeError as e:  # a run that a signal interrupted may have left its request to stop the loop
            if task.done() or "Event loop stopped" not in str(e):
                raise
