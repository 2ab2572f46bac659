"""The instance that runs attempts of one function. ``workloads/tasks/hosts`` makes and calls it.

Attempts run in the main thread, where a signal reaches them. When they take longer than a moment, a second thread
tells the home what there is so far, gives back what has not begun, and learns whether to stop.
"""

from __future__ import annotations

import collections
import contextlib
import importlib
import math
import os
import signal
import threading
import time
from typing import TYPE_CHECKING, Any, Callable, NoReturn

from yr._core import tracing
from yr._worker.ending import flush_stdio
from yr.exception import YRError

from . import attempt as attempts, door
from .attempt import Attempt
from .output import Output

if TYPE_CHECKING:
    from .sequencer import Sequencer

_SHORT_WAIT = 0.1  # seconds that are not worth giving a worker up for
_LONGEST_POLL = 0.25  # seconds between the looks of a wait that keeps its worker
_MOMENT = 0.05  # seconds until the first report
_SELDOM = 0.5  # seconds between the reports of a long attempt
_FIRST_PULSE = 6.0  # seconds that the daemon has to answer, until it has said how many
_MUCH = 1 << 20  # bytes of results and logs, after which the rest of the work is given back


class Worker:
    """What an attempt needs of the process that runs it. ``yr.testing`` replaces the clock and the home."""

    function: dict[str, Any]
    attempt: Attempt | None
    runner: Any
    lock: threading.Lock
    replays_every_wait = False  # an attempt sleeps even if what it waits for is there

    def remember(self, news: list[dict[str, Any]]) -> None:
        """Return when news are on disk, with all notes and what was printed until now."""
        raise NotImplementedError

    def note(self, news: dict[str, Any]) -> None:
        """Have something told with the next news."""
        raise NotImplementedError

    def abort(self, why: str) -> NoReturn:
        """End an attempt whose code does not let it end."""
        raise NotImplementedError

    def awake(self, attempt: Attempt) -> None:
        """End the replay of a woken attempt, and discard its output so far."""
        attempt._waking = False

    def undisturbed(self) -> contextlib.AbstractContextManager[Any]:
        """Have an order to stop wait until the end of a block."""
        return contextlib.nullcontext()

    def now(self) -> float:
        """Seconds since 1970."""
        return time.time()

    def pause(self, seconds: float, until_news: bool = False) -> None:
        """Block this thread. With ``until_news`` it may return when an event comes or a task ends."""
        time.sleep(seconds)

    def next_poll(self, last: float) -> float:
        """Seconds until a wait that keeps its worker looks again."""
        return min(2 * last, _LONGEST_POLL)

    def is_worth_sleeping(self, seconds: float) -> bool:
        """Say whether an attempt gives its worker up for a wait."""
        return seconds >= _SHORT_WAIT

    def adopt(self, sequencer: Sequencer) -> None:
        """Prepare an event loop of an attempt."""

    def substitute(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """What runs as the function of a step."""
        return function

    def storable(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """What is pickled for an undo function."""
        return function


class Host(Worker):
    """Without a key it only tries whether the code can be loaded."""

    def __init__(self, function: dict[str, Any], code: bytes, key: str) -> None:
        self.function = function
        self.attempt = None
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

    def dry_run(self, work: list[dict[str, Any]]) -> list[dict[str, Any]]:
        """Replay the journals of tasks against this code. No step runs, and the home is told nothing."""
        outcomes = []
        for one in work:
            self.attempt = Attempt({**one, "dry_run": True, "wakes": 1, "strict": False}, self)
            news = self.runner.run(self.attempt)
            outcomes.append({"id": one["id"], "outcome": news.get("outcome", ""), "error": news.get("error", "")})
        self.attempt, self._news = None, []
        return outcomes

    def remember(self, news: list[dict[str, Any]]) -> None:
        """Return when news are on disk, with all notes and what was printed until now."""
        with self.runner.undisturbed():
            flush_stdio()
            self._report(news)

    def abort(self, why: str) -> NoReturn:
        """End the worker, with the reason in the attempt's log."""
        print(f"yr: {why}", flush=True)
        self.remember([])
        os._exit(1)

    def undisturbed(self) -> contextlib.AbstractContextManager[Any]:
        """Have an order to stop wait until the end of a block."""
        block: contextlib.AbstractContextManager[Any] = self.runner.undisturbed()
        return block

    def note(self, news: dict[str, Any]) -> None:
        """Have something told with the next news."""
        with self.lock:
            self._news.append(news)

    def awake(self, attempt: Attempt) -> None:
        """End the replay of a woken attempt, and discard its output so far."""
        with self.lock:
            if attempt._waking:
                attempt._waking = False
                self._output.discard()

    def _next(self) -> Attempt | None:
        self.attempt = Attempt(self._work.popleft(), self) if self._work else None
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

    def _report(self, steps: list[dict[str, Any]] | None = None) -> None:
        with self._reporting:
            with self.lock:
                attempt = self.attempt
                if not attempt:
                    return
                if steps is None:  # it takes longer than a moment
                    self._give_back()
                self._add(attempt, {}, False)
                news, self._news = [*self._news, *(steps or ())], []
            try:
                order = door.post("/news", {"key": self._key, "news": news}, math.inf).get(attempt.id)
            except Exception:  # the home has given this worker up, and the attempt is made elsewhere
                os._exit(1)
            if order:
                attempt._children = order["children"]
                if order["stop"] and not attempt._stop:
                    attempt._stop = order["stop"]
                    self.runner.stop()
