"""The instance that runs attempts of one function. ``workloads/tasks/hosts`` creates and calls it.

Attempts run in the main thread, where a signal can interrupt them. During a long attempt, a second thread sends updates
to the owner, returns the attempts that have not started, and receives requests to stop. After ``share``, a
``SharedWorker`` runs the attempts instead.
"""

from __future__ import annotations

import asyncio
import collections
import contextlib
import contextvars
import importlib
import math
import os
import signal
import threading
import time
from collections.abc import Coroutine
from typing import Any, NoReturn

from yr._core import tracing
from yr._worker.ending import flush_stdio
from yr.exception import YRError

from . import attempt as attempts, client, loops
from .attempt import Attempt
from .door import Away
from .output import Output
from .shared import SharedWorker
from .worker import Worker

_FIRST_REPORT = 0.05  # seconds until the first report
_REPORT_INTERVAL = 0.5  # seconds between the reports of a long attempt
_HEARTBEAT_TIMEOUT = 6.0  # seconds, until the daemon has sent its own value
_MAX_BATCH_BYTES = 1 << 20  # bytes of results and logs, after which the rest of the work is given back


class Host(Worker):
    """A real worker. With an empty key, it only checks that the code can be loaded."""

    def __init__(self, function: dict[str, Any], code: bytes, key: str) -> None:
        self.function = function
        self.attempt = None
        self.lock = threading.Lock()  # protects attempt, its progress, and the next three fields
        self._work: collections.deque[dict[str, Any]] = collections.deque()
        self._updates: list[dict[str, Any]] = []
        self._output = Output()
        self._reporting = threading.Lock()  # updates arrive in order, and before run() returns
        self._begun = math.inf
        self._key = key
        self._term = 0  # of the owner that adopted this worker
        self._last: tuple[list[dict[str, Any]], list[dict[str, Any]]] = ([], [])  # work, and what run() returned
        self._loop: asyncio.AbstractEventLoop | None = None  # of all attempts; created for the first coroutine
        self._shared: SharedWorker | None = None
        attempts.host = self
        client.waits_for_space = self._may_continue
        signal.signal(signal.SIGTERM, signal.SIG_DFL)  # the end of the worker is no exception of the task
        module = importlib.import_module(f"yr._tasks.runners.{function['environment']['runner']}")
        self.runner = module.Runner(function, bytes(code), key)
        threading.Thread(target=self._report_loop, name="yr-tasks", daemon=True).start()
        threading.Thread(target=self._heartbeat_loop, name="yr-tasks-pulse", daemon=True).start()

    def run(self, work: list[dict[str, Any]]) -> list[dict[str, Any]]:
        """hot: run attempts, and return the updates that have not been sent to the owner."""
        if work[0].get("term", 0) < self._term:  # sent by an owner that has since been replaced
            return []
        if self._shared:  # an owner of 0.2.0 has adopted this worker, and must replace it
            return [{"id": one["id"], "back": True, "remains": True} for one in work]
        size = 0
        with self.lock:
            self._begun = time.monotonic()
            self._work.extend(work)
            attempt = self._next()
        while attempt:
            with tracing.Scope(attempt._work.get("span", b""), True):
                update = contextvars.copy_context().run(self.runner.run, attempt)
            flush_stdio()
            with self.lock:
                self._add(attempt, update, True)
                size += len(update["output"]) + len(update.get("log", b""))
                if size > _MAX_BATCH_BYTES or attempt._has_leftovers:
                    self._return_unstarted()
                attempt = self._next()
        with self._reporting, self.lock:
            self._begun, updates, self._updates = math.inf, self._updates, []
        self._last = work, updates
        return updates

    def rejoin(self, work: list[dict[str, Any]], term: int) -> list[dict[str, Any]]:
        """Return the outcomes of attempts to a new owner. This call is queued behind any running ``run``."""
        if self._shared:  # as in run
            return [{"id": "", "remains": True}]
        self._term = max(self._term, term)
        made, updates = self._last
        got = {(one["id"], one["attempt"], one.get("wakes")) for one in made}
        had = {one["id"] for one in work if (one["id"], one["attempt"], one.get("wakes")) in got}
        never = [{"id": one["id"], "back": True} for one in work if one["id"] not in had]
        return [one for one in updates if one["id"] in had] + never

    def share(self) -> list[dict[str, Any]]:
        """Prepare for ``exchange``. There are no updates yet."""
        self._output.close()
        attempts.host = self._shared = SharedWorker(self.function, self.runner)
        self._shared.start()
        return []

    def exchange(self, request: dict[str, Any]) -> list[dict[str, Any]]:
        """See ``SharedWorker.exchange``."""
        assert self._shared
        return self._shared.exchange(request)

    def dry_run(self, work: list[dict[str, Any]]) -> list[dict[str, Any]]:
        """Replay the journals of tasks against this code. No step runs, and no update is sent."""
        outcomes = []
        for one in work:
            self.attempt = Attempt({**one, "dry_run": True, "wakes": 1, "strict": False}, self)
            update = contextvars.copy_context().run(self.runner.run, self.attempt)
            outcomes.append({"id": one["id"], "outcome": update.get("outcome", ""), "error": update.get("error", "")})
        self.attempt, self._updates = None, []
        return outcomes

    def save_updates(self, updates: list[dict[str, Any]]) -> None:
        """Store these updates, the queued ones and the output so far, and wait until they are on disk."""
        with self.runner.defer_stop():
            flush_stdio()
            self._report(updates)

    def abort(self, why: str) -> NoReturn:
        """End the worker, with the reason in the attempt's log."""
        print(f"yr: {why}", flush=True)
        self.save_updates([])
        os._exit(1)

    def defer_stop(self) -> contextlib.AbstractContextManager[Any]:
        """Defer a request to stop until the end of a block."""
        block: contextlib.AbstractContextManager[Any] = self.runner.defer_stop()
        return block

    def enqueue(self, update: dict[str, Any]) -> None:
        """Queue an update for the next report."""
        with self.lock:
            self._updates.append(update)

    def awake(self, attempt: Attempt) -> None:
        """End the replay of a woken attempt, and discard its output so far."""
        with self.lock:
            if attempt._waking:
                attempt._waking = False
                self._output.discard()

    def run_coroutine(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        """Run a coroutine on the worker's loop, to which the clients in the task's modules are bound."""
        assert self.attempt
        if not self._loop or self._loop.is_closed():
            self._loop = asyncio.new_event_loop()
        return loops.run(self._loop, self.attempt, coroutine)

    def _may_continue(self) -> bool:
        attempt = attempts.current()
        return attempt is not None and not attempt._stop

    def _next(self) -> Attempt | None:
        self.attempt = Attempt(self._work.popleft(), self) if self._work else None
        return self.attempt

    def _add(self, attempt: Attempt, update: dict[str, Any], last: bool) -> None:
        update["id"] = attempt.id
        update.setdefault("output", attempt._progress)
        attempt._progress = b""
        if last or not attempt._waking:
            self._output.take(update, last)
        self._updates.append(update)

    def _return_unstarted(self) -> None:
        self._updates += [{"id": work["id"], "back": True} for work in self._work]
        self._work.clear()

    def _report_loop(self) -> None:
        last = 0.0
        while not self._shared:
            time.sleep(_FIRST_REPORT)
            now = time.monotonic()
            is_streaming = any("item" in update for update in self._updates)  # a client waits for each item
            interval = 0.0 if is_streaming else min(_REPORT_INTERVAL, (now - self._begun) / 10)
            if now - self._begun >= _FIRST_REPORT and now - last >= interval:
                last = now
                self._report()

    def _heartbeat_loop(self) -> None:
        """Exit if the daemon stops responding, because the worker's attempts will be retried elsewhere.

        An idle worker exits too: a paused daemon may hold work for it, and would deliver that after the retry.
        """
        timeout = _HEARTBEAT_TIMEOUT
        while True:
            time.sleep(_REPORT_INTERVAL)
            if timeout or self.attempt or (self._shared and self._shared.running):
                try:
                    timeout = client.heartbeat(timeout or client.RETRY_TIMEOUT)
                except Away:
                    if timeout:
                        os._exit(1)
                except YRError:  # a daemon of an earlier version
                    return

    def _report(self, steps: list[dict[str, Any]] | None = None) -> None:
        with self._reporting:
            with self.lock:
                attempt = self.attempt
                if not attempt:
                    return
                if steps is None:  # a periodic report, so this is a long attempt
                    self._return_unstarted()
                self._add(attempt, {}, False)
                updates, self._updates = [*self._updates, *(steps or ())], []
            try:
                response = client.post("/news", {"key": self._key, "news": updates}, math.inf).get(attempt.id)
            except Exception:  # the owner has dropped this worker, and retries the attempt elsewhere
                os._exit(1)
            if response:
                attempt._children = response["children"]
                if response["stop"] and not attempt._stop:
                    attempt._stop = response["stop"]
                    self.runner.stop()
