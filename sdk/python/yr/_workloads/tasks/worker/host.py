"""The instance that ``workloads/tasks/hosts`` creates and calls. It translates between the owner and the worker.

The owner sends batches (``run``) or, after ``share``, exchanges (workloads/tasks/controller/exchange.go).
"""

from __future__ import annotations

import collections
import importlib
import itertools
import math
import os
import signal
import threading
import time
from typing import Any

from yr._core.services.runtime import require
from yr._worker.deferring import Later
from yr._workloads.tasks.data import client
from yr._workloads.tasks.data.door import Away
from yr._workloads.tasks.data.outbox import Entry
from yr._workloads.tasks.data.protocol import Exchange, Update, Work, identity
from yr._workloads.tasks.steps import attempt as attempts
from yr._workloads.tasks.worker.worker import ProcessWorker
from yr.exception import YRError

_FIRST_REPORT = 0.05  # seconds until the first report
_REPORT_INTERVAL = 0.5  # seconds between the reports of a long attempt
_HEARTBEAT_TIMEOUT = 6.0  # seconds, until the daemon has sent its own value
_MAX_BATCH_BYTES = 1 << 20  # bytes of results and logs, after which the rest of the work is given back
_MAX_WAIT = 0.02  # seconds for which an exchange waits for updates; new work and stops wait as long
_OUTPUT_INTERVAL = 0.25  # seconds between the exchanges that carry logs and progress


class Host:
    """With an empty key, it only checks that the code can be loaded."""

    def __init__(self, function: dict[str, Any], code: bytes, key: str) -> None:
        self._worker = attempts.host = ProcessWorker(function, key)
        self._outbox = self._worker.outbox
        require().hosts_workload = True
        self._unstarted: collections.deque[Work] = collections.deque()  # protected by the worker's lock
        self._begun = math.inf  # of the running batch
        self._reported = 0.0  # when an exchange last carried output
        self._term = 0  # of the owner that adopted this worker
        self._last: tuple[list[Work], list[Update]] = ([], [])  # a batch, and what run() returned
        client.waits_for_space = lambda: bool((attempt := attempts.running()) and not attempt.stop)
        signal.signal(signal.SIGTERM, signal.SIG_DFL)  # the end of the worker is no exception of the task
        module = importlib.import_module(f"yr._workloads.tasks.worker.runners.{function['environment']['runner']}")
        self._worker.runner = module.Runner(function, bytes(code), key)
        threading.Thread(target=self._report_loop, name="yr-tasks", daemon=True).start()
        threading.Thread(target=self._heartbeat_loop, name="yr-tasks-pulse", daemon=True).start()

    def run(self, work: list[Work]) -> list[Update]:
        """hot: run attempts, and return the updates that have not been sent to the owner."""
        if work[0].get("term", 0) < self._term:  # sent by an owner that has since been replaced
            return []
        if self._worker.shared_loop:  # an owner of 0.2.0 has adopted this worker, and must replace it
            return [{"id": one["id"], "back": True, "remains": True} for one in work]
        size, self._begun = 0, time.monotonic()
        self._unstarted.extend(work[1:])
        for one in itertools.chain(work[:1], iter(self._next, None)):
            update = self._worker.run(one)
            size += len(update["output"]) + len(update.get("log", b""))
            if size > _MAX_BATCH_BYTES or update.get("remains"):
                self._return_unstarted()
        with self._worker.reporting:
            self._begun, self._last = math.inf, (work, self._outbox.take_all())
        return self._last[1]

    def rejoin(self, work: list[Work], term: int) -> list[Update]:
        """Return the outcomes of attempts to a new owner. This call is queued behind any running ``run``."""
        if self._worker.shared_loop:  # as in run
            return [{"id": "", "remains": True}]
        self._term = max(self._term, term)
        made, updates = self._last
        missing = _not_received(work, made)
        had = {one["id"] for one in work} - {one["id"] for one in missing}
        return [one for one in updates if one["id"] in had] + missing

    def share(self) -> list[Update]:
        """Prepare for ``exchange``. There are no updates yet."""
        self._worker.share()
        return []

    def exchange(self, request: Exchange) -> list[Update] | Later:
        """hot: take confirmations, work and requests to stop. Return the updates of all attempts."""
        if request["term"] < self._term:  # sent by an owner that has since been replaced
            return []
        self._term = request["term"]
        if request.get("rejoin"):
            return self._rejoin(request.get("work", []))
        self._outbox.is_refused = not request["stored"]
        if request["stored"]:
            self._outbox.confirm()
        self._worker.submit(request.get("work", []), request.get("stops", {}))
        if self._outbox.is_due():
            return self._respond()
        return Later(time.monotonic() + (_MAX_WAIT if request["stored"] else _OUTPUT_INTERVAL), self._respond)

    def _respond(self) -> list[Update]:
        if not self._outbox.is_refused and time.monotonic() - self._reported > _OUTPUT_INTERVAL:
            self._reported = time.monotonic()
            for attempt in self._worker.running.copy():
                self._worker.queue_output(attempt, [])
        return self._outbox.take()

    def _rejoin(self, work: list[Work]) -> list[Update]:
        expected = set(map(identity, work))
        with self._worker.lock:
            self._outbox.keep_sent(lambda one: identity(one) in expected)
            received = [attempt.work for attempt in self._worker.running] + self._outbox.attempts()
        return self._outbox.take() + _not_received(work, received)

    def dry_run(self, work: list[Work]) -> list[Update]:
        """Replay the journals of tasks against this code. No step runs, and no update is sent."""
        ends = [self._worker.run({**one, "dry_run": True, "wakes": 1}) for one in work]
        self._outbox.take_all()
        return [{"id": one["id"], "outcome": one.get("outcome", ""), "error": one.get("error", "")} for one in ends]

    def _next(self) -> Work | None:
        with self._worker.lock:
            return self._unstarted.popleft() if self._unstarted else None

    def _return_unstarted(self) -> None:
        with self._worker.lock:
            while self._unstarted:
                work = self._unstarted.popleft()
                self._outbox.add(Entry(work, [{"id": work["id"], "back": True}]))

    def _report_loop(self) -> None:
        """During a long batch, return the attempts that have not started, send updates, and learn of stops."""
        last = 0.0
        while not self._worker.shared_loop:
            time.sleep(_FIRST_REPORT)
            now = time.monotonic()
            is_streaming = self._outbox.has_items()  # a client waits for each item
            interval = 0.0 if is_streaming else min(_REPORT_INTERVAL, (now - self._begun) / 10)
            if now - self._begun >= _FIRST_REPORT and now - last >= interval:
                last = now
                self._return_unstarted()
                self._worker.post([])

    def _heartbeat_loop(self) -> None:
        """Exit if the daemon stops responding, because the worker's attempts will be retried elsewhere.

        An idle worker exits too: a paused daemon may hold work for it, and would deliver that after the retry.
        """
        timeout = _HEARTBEAT_TIMEOUT
        while True:
            time.sleep(_REPORT_INTERVAL)
            if timeout or self._worker.running:
                try:
                    timeout = client.heartbeat(timeout or client.RETRY_TIMEOUT)
                except Away:
                    if timeout:
                        os._exit(1)
                except YRError:  # a daemon of an earlier version
                    return


def _not_received(work: list[Work], received: list[Work]) -> list[Update]:
    known = set(map(identity, received))
    return [{"id": one["id"], "back": True} for one in work if identity(one) not in known]
