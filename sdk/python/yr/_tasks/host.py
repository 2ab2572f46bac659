"""The instance that runs attempts of one function. ``workloads/tasks/hosts`` makes and calls it.

Attempts run in the main thread, where a signal reaches them. When they take longer than a moment, a second thread
tells the home what there is so far, gives back what has not begun, and learns whether to stop.
"""

from __future__ import annotations

import collections
import importlib
import math
import os
import signal
import threading
import time
from typing import Any

from yr._core import tracing
from yr._worker.ending import flush_stdio
from yr.exception import YRError

from . import attempt as attempts, door
from .attempt import Attempt
from .output import Output

_MOMENT = 0.05  # seconds until the first report
_SELDOM = 0.5  # seconds between the reports of a long attempt
_FIRST_PULSE = 6.0  # seconds that the daemon has to answer, until it has said how many
_MUCH = 1 << 20  # bytes of results and logs, after which the rest of the work is given back


class Host:
    """Without a key it only tries whether the code can be loaded."""

    def __init__(self, function: dict[str, Any], code: bytes, key: str) -> None:
        self.function = function
        self.attempt: Attempt | None = None
        self.lock = threading.Lock()  # of attempt, its progress, and the next three
        self._work: collections.deque[dict[str, Any]] = collections.deque()
        self._news: list[dict[str, Any]] = []
        self._output = Output()
        self._reporting = threading.Lock()  # news arrive in their order, and before run() returns
        self._begun = math.inf
        self._key = key
        self._term = 0  # of the home that has adopted it
        self._last: tuple[list[dict[str, Any]], list[dict[str, Any]]] = ([], [])  # work, and what run() returned
        attempts.host = self
        signal.signal(signal.SIGTERM, signal.SIG_DFL)  # the end of the worker is no exception of the task
        module = importlib.import_module(f"yr._tasks.runners.{function['environment']['runner']}")
        self.runner = module.Runner(function, bytes(code), key)
        threading.Thread(target=self._keep_reporting, name="yr-tasks", daemon=True).start()
        threading.Thread(target=self._keep_in_touch, name="yr-tasks-pulse", daemon=True).start()

    def run(self, work: list[dict[str, Any]]) -> list[dict[str, Any]]:
        """hot: make attempts, and return the news that the home has not had."""
        if work[0].get("term", 0) < self._term:  # it was on its way when its home was replaced
            return []
        size = 0
        with self.lock:
            self._begun = time.monotonic()
            self._work.extend(work)
            attempt = self._next()
        while attempt:
            with tracing.Scope(attempt._work.get("span", b""), True):
                news = self.runner.run(attempt)
            flush_stdio()
            with self.lock:
                self._add(attempt, news, True)
                size += len(news["output"]) + len(news.get("log", b""))
                if size > _MUCH or attempt._remains:
                    self._give_back()
                attempt = self._next()
        with self._reporting, self.lock:
            self._begun, all_news, self._news = math.inf, self._news, []
        self._last = work, all_news
        return all_news

    def rejoin(self, work: list[dict[str, Any]], term: int) -> list[dict[str, Any]]:
        """Tell a new home what has become of attempts. This call has waited for those that ran."""
        self._term = max(self._term, term)
        made, news = self._last
        got = {(one["id"], one["attempt"], one.get("wakes")) for one in made}
        had = {one["id"] for one in work if (one["id"], one["attempt"], one.get("wakes")) in got}
        never = [{"id": one["id"], "back": True} for one in work if one["id"] not in had]
        return [one for one in news if one["id"] in had] + never

    def remember(self, step: dict[str, Any]) -> None:
        """Return when the result of a step is on disk, with what was printed until now."""
        with self.runner.undisturbed():
            flush_stdio()
            self._report(step)

    def note(self, news: dict[str, Any]) -> None:
        """Have something told with the next news."""
        with self.lock:
            self._news.append(news)

    def awake(self) -> None:
        """Say that the attempt is where it went to sleep. What it has printed on the way is in its log already."""
        flush_stdio()
        with self.lock:
            if self.attempt and self.attempt._waking:
                self.attempt._waking = False
                self._output.discard()

    def _next(self) -> Attempt | None:
        self.attempt = Attempt(self._work.popleft()) if self._work else None
        return self.attempt

    def _add(self, attempt: Attempt, news: dict[str, Any], last: bool) -> None:
        news["id"] = attempt.id
        news.setdefault("output", attempt._progress)
        attempt._progress = b""
        if last or not attempt._waking:
            self._output.take(news, last)
        self._news.append(news)

    def _give_back(self) -> None:
        self._news += [{"id": work["id"], "back": True} for work in self._work]
        self._work.clear()

    def _keep_reporting(self) -> None:
        last = 0.0
        while True:
            time.sleep(_MOMENT)
            now = time.monotonic()
            if now - self._begun >= _MOMENT and now - last >= min(_SELDOM, (now - self._begun) / 10):
                last = now
                self._report()

    def _keep_in_touch(self) -> None:
        """End while an attempt runs and this node's daemon stands still: the attempt will be made elsewhere."""
        patience = _FIRST_PULSE
        while True:
            time.sleep(_SELDOM)
            if self.attempt:
                try:
                    patience = door.pulse(patience or door.PATIENCE)
                except door.Away:
                    if patience:
                        os._exit(1)
                except YRError:  # a daemon of an earlier version
                    return

    def _report(self, *steps: dict[str, Any]) -> None:
        with self._reporting:
            with self.lock:
                attempt = self.attempt
                if not attempt:
                    return
                if not steps:  # it takes longer than a moment
                    self._give_back()
                self._add(attempt, {}, False)
                news, self._news = [*self._news, *steps], []
            try:
                order = door.post("/news", {"key": self._key, "news": news}, math.inf).get(attempt.id)
            except Exception:  # the home has given this worker up, and the attempt is made elsewhere
                os._exit(1)
            if order:
                attempt._children = order["children"]
                if order["stop"] and not attempt._stop:
                    attempt._stop = order["stop"]
                    self.runner.stop()
