"""A worker that runs many attempts at once; see ``worker_concurrency``.

The attempts share one event loop, which has its own thread. The main thread responds to the owner's exchanges
(workloads/tasks/controller/exchange.go), so records are stored even while an attempt blocks the loop.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import gc
import os
import threading
import time
import traceback
from collections.abc import Coroutine
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NoReturn

from yr._core import tracing

from . import branches, execution, loops, output, values, variables
from .attempt import Attempt
from .branches import Branch
from .outbox import Entry, Outbox
from .worker import Worker

_MAX_WAIT = 0.02  # seconds for which an exchange waits for updates; new work and stops wait as long
_REPORT_INTERVAL = 0.25  # seconds between the reports of logs and progress
_MAX_SPINS = 16  # iterations of a busy loop, after which its updates are sent anyway
_BATCH_DELAY = 0.004  # seconds for which updates are collected while new work keeps arriving
_GC_THRESHOLD = 20_000  # allocations; at Python's 700, the objects of each attempt are scanned several times
_SPARE_THREADS = 32  # of the default executor, besides one for each attempt


class SharedWorker(Worker):
    """Runs the attempts of a coroutine function."""

    def __init__(self, function: dict[str, Any], runner: Any) -> None:
        self.function, self.runner = function, runner
        self.lock = threading.Lock()  # protects running and the attempts' progress, and orders their updates
        self.running: dict[Attempt, output.Log] = {}
        self._outbox = Outbox()
        self._loop = loops.SharedLoop()
        self._context = contextvars.copy_context()  # as the task's modules have left it
        # Only the main thread uses these three fields.
        self._term = 0
        self._reported = 0.0
        self._stored: list[asyncio.Future[None]] = []  # the saves that the current exchange has confirmed
        # Only the loop's thread uses these two.
        self._supervisors: set[asyncio.Task[None]] = set()  # asyncio refers to its tasks only weakly
        self._flush_scheduled = False

    def start(self) -> None:
        """Start the loop's thread."""
        gc.freeze()
        gc.set_threshold(_GC_THRESHOLD)
        output.route(lambda: self.running.get(self.attempt))  # type: ignore[arg-type]
        threads = self.function["policy"]["worker_concurrency"] + _SPARE_THREADS
        self._loop.set_default_executor(ThreadPoolExecutor(threads, "asyncio"))
        threading.Thread(target=self._run_loop, name="yr-tasks-loop").start()

    @property
    def attempt(self) -> Attempt | None:  # type: ignore[override]
        """The attempt of the calling code."""
        attempt = branches.attempt_of_context()
        return attempt if attempt in self.running else None

    # The main thread.

    def exchange(self, request: dict[str, Any]) -> list[dict[str, Any]]:
        """hot: take confirmations, work and requests to stop. Return the updates of all attempts."""
        if request["term"] < self._term:  # sent by an owner that has since been replaced
            return []
        self._term = request["term"]
        if request.get("rejoin"):
            return self._rejoin(request.get("work", []))
        if request["stored"]:
            self._outbox.confirm()
        new, stops = [Attempt(work, self) for work in request.get("work", ())], request.get("stops")
        with self.lock:
            is_filling = bool(new and self.running)
            stopping = [one for one in self.running if one.id in stops and not one._stop] if stops else []
            self.running.update((attempt, output.Log()) for attempt in new)
        stored, self._stored = self._stored, []
        if stored or new or stopping:
            self._loop.call_soon_threadsafe(self._deliver, stored, new, stopping, stops)
        if is_filling:
            time.sleep(_BATCH_DELAY)
        if request["stored"]:
            self._outbox.urgent.wait(_MAX_WAIT)
        else:  # the owner has no space
            time.sleep(_REPORT_INTERVAL)
        if request["stored"] and time.monotonic() - self._reported > _REPORT_INTERVAL:
            self._report_output()
        return self._outbox.take()

    def _rejoin(self, work: list[dict[str, Any]]) -> list[dict[str, Any]]:
        expected = set(map(_identity, work))
        with self.lock:
            self._outbox.keep_sent(lambda attempt: _identity(attempt._work) in expected)
            received = {_identity(attempt._work) for attempt in (*self.running, *self._outbox.attempts())}
        return self._outbox.take() + [{"id": one["id"], "back": True} for one in work if _identity(one) not in received]

    def _report_output(self) -> None:
        self._reported = time.monotonic()
        with self.lock:
            for attempt in self.running:
                if updates := self._new_output(attempt):
                    self._outbox.add(Entry(attempt, updates))

    def _new_output(self, attempt: Attempt) -> list[dict[str, Any]]:
        update: dict[str, Any] = {}
        if attempt._progress:
            update["output"], attempt._progress = attempt._progress, b""
        if not attempt._waking:
            self.running[attempt].take(update)
        return [{"id": attempt.id, **update}] if update else []

    # The loop's thread.

    def _run_loop(self) -> None:
        asyncio.set_event_loop(self._loop)
        root = self._loop.create_task(_outlive_attempts())  # anyio keeps its threads until this task ends
        while not root.done():
            # asyncio raises these here as well as in the task that caused them, whose attempt then fails.
            with contextlib.suppress(SystemExit, KeyboardInterrupt, RuntimeError):
                self._loop.run_until_complete(root)

    def _deliver(
        self, stored: list[asyncio.Future[None]], new: list[Attempt], stopping: list[Attempt], reasons: Any
    ) -> None:
        for saved in stored:
            saved.set_result(None)
        for attempt in new:
            self._supervisors.add(self._context.run(asyncio.Task, self._supervise(attempt)))
        for attempt in stopping:
            if not attempt._stop:
                attempt._stop = reasons[attempt.id]
                if attempt._root and attempt._main and not (attempt._main.done() or attempt._waking):
                    with branches.within(attempt._root):
                        execution.interrupt(attempt)

    async def _supervise(self, attempt: Attempt) -> None:
        attempt._thread, attempt._root = threading.get_ident(), Branch(attempt)
        branches.enter(attempt._root)
        try:
            with tracing.Scope(attempt._work.get("span", b"")):
                update = await self._run(attempt)
        except BaseException:  # the owner must learn of every attempt's end
            update = {"outcome": "lost", "error": traceback.format_exc(), "remains": True}
        with self.lock:
            update["id"] = attempt.id
            update.setdefault("output", attempt._progress)
            attempt._has_leftovers = True  # a thread that is left over can take no further step
            self.running.pop(attempt).take(update)
            self._outbox.add(Entry(attempt, [update]))
        self._supervisors.discard(asyncio.current_task())  # type: ignore[arg-type]
        self._schedule_flush()

    async def _run(self, attempt: Attempt) -> dict[str, Any]:
        value = error = None
        values.Stored.task = attempt.id
        variables.report_missing(attempt)
        try:
            if attempt._work.get("undo"):  # undo functions may block
                undo = functools.partial(contextvars.copy_context().run, execution.call, attempt, self.runner.function)
                value = await branches.without_hooks(self._loop.run_in_executor, None, undo)
            else:
                value = await execution.call_async(attempt, self.runner.function)
        except BaseException as e:
            error = e
        await loops.drain(attempt)
        while attempt._steps and attempt._steps.running and not attempt._stop:  # in other threads
            await asyncio.sleep(loops.THREAD_POLL_INTERVAL)
        update = execution.conclude(attempt, value, error, self.runner.no_retry)
        if update.get("outcome") in ("failed", "stopped"):
            update["remains"] = await self._keeps_threads(attempt)
        return update

    async def _keeps_threads(self, attempt: Attempt) -> bool:
        """Return whether threads outlast the grace period. The worker must then end before the task is retried."""
        deadline = time.monotonic() + self.function["policy"]["grace"]
        while branches.has_threads(attempt) and time.monotonic() < deadline:
            await asyncio.sleep(loops.THREAD_POLL_INTERVAL)
        return branches.has_threads(attempt)

    def _schedule_flush(self) -> None:
        if not self._flush_scheduled:
            self._flush_scheduled = True
            self._loop.call_soon(self._flush, _MAX_SPINS, context=contextvars.Context())

    def _flush(self, spins: int) -> None:
        """Send the queued updates once no other attempt is about to add its own."""
        if spins and vars(self._loop)["_ready"]:
            self._loop.call_soon(self._flush, spins - 1)
        else:
            self._flush_scheduled = False
            self._outbox.urgent.set()

    # The methods of Worker, which any thread of an attempt calls.

    def save_updates(self, updates: list[dict[str, Any]]) -> None:
        """hot: store updates. Inside of ``Sequencer.saving``, the end of that block waits for the disk instead."""
        attempt = self.attempt
        on_loop = branches.running_loop() is self._loop
        sequencer = attempt._sequencers.get(self._loop) if attempt and on_loop else None
        if sequencer and sequencer.defers_saves:
            saved = sequencer.attempt._saving = _Saved()
            self._add(updates, lambda: self._stored.append(saved))
            self._schedule_flush()
            return
        stored = threading.Event()
        if self._add(updates, stored.set):
            self._outbox.urgent.set()
            stored.wait()

    def enqueue(self, update: dict[str, Any]) -> None:
        """Queue an update for the next exchange."""
        with self.lock:
            attempt = self.attempt
            if not branches.attempt_of_context():  # as in the callback of a thread pool
                attempt = next((one for one in self.running if one.id == update["id"]), None)
            if attempt:
                self._outbox.add(Entry(attempt, [update]))

    def _add(self, updates: list[dict[str, Any]], on_stored: Any) -> bool:
        with self.lock:
            if attempt := self.attempt:
                self._outbox.add(Entry(attempt, self._new_output(attempt) + updates, on_stored))
        return attempt is not None

    def abort(self, why: str) -> NoReturn:
        """End the worker, with the reason in the attempt's log."""
        print(f"yr: {why}", flush=True)
        self.save_updates([])
        os._exit(1)

    def awake(self, attempt: Attempt) -> None:
        """End the replay of a woken attempt, and discard its output so far."""
        with self.lock:
            if attempt._waking and attempt in self.running:
                attempt._waking, self.running[attempt] = False, output.Log()

    def run_coroutine(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        """Run a coroutine on the loop, from another thread."""
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result()

    def may_block(self) -> bool:
        """Return false on the loop, where the awaited task may be among the attempts that the wait blocks."""
        return branches.running_loop() is not self._loop


class _Saved(asyncio.Future):  # type: ignore[type-arg]
    """Ends when a save is on disk. An asyncio task that is cancelled meanwhile gets its exception afterwards."""

    def cancel(self, msg: Any = None) -> bool:
        return False


async def _outlive_attempts() -> None:
    while threading.main_thread().is_alive():
        await asyncio.sleep(_REPORT_INTERVAL)


def _identity(work: dict[str, Any]) -> tuple[Any, ...]:
    return work["id"], work["attempt"], work.get("wakes")
