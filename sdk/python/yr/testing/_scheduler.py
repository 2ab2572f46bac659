"""The simulated clock. It moves only while the test waits and no code of a task can run.

Each attempt has a thread. The test's thread starts or wakes one at a time, and waits until that one blocks or ends.
"""

from __future__ import annotations

import contextvars
import dataclasses
import heapq
import itertools
import math
import threading
from typing import Any, Callable

from yr.exception import YRRuntimeError

_MAX_JUMPS = 1000  # of the clock in one wait without a timeout
_SETTLED = 0.05  # real seconds after which an attempt counts as blocked when only a secondary thread is


class Stuck(YRRuntimeError):
    """The test waits for something that no task or actor will do."""


class Activity:
    """The threads of one attempt."""

    def __init__(self) -> None:
        self.thread: threading.Thread | None = None


@dataclasses.dataclass(eq=False)
class _Blocked:
    activity: Activity
    is_main: bool
    done: Callable[[], bool]
    deadline: float


class Scheduler:
    """Runs attempts and timed actions. ``lock`` protects the scheduler and the simulator's records."""

    def __init__(self, now: float, explain: Callable[[], str]) -> None:
        self.now = now
        self.lock = threading.Condition()
        self._explain = explain
        self._actions: list[tuple[float, int, Callable[[], Any]]] = []
        self._order = itertools.count()
        self._activities: list[Activity] = []
        self._blocked: list[_Blocked] = []
        self._failure: BaseException | None = None  # of the simulator itself, in another thread

    def at(self, when: float, action: Callable[[], Any]) -> None:
        """Have the test's thread call an action, without the lock."""
        with self.lock:
            heapq.heappush(self._actions, (when, next(self._order), action))

    def spawn(self, activity: Activity, function: Callable[[], None]) -> None:
        """Run a function in a thread of its own."""

        def run() -> None:
            try:
                contextvars.Context().run(function)
            except BaseException as e:
                self._failure = e
            with self.lock:
                self._activities.remove(activity)
                self.lock.notify_all()

        activity.thread = threading.Thread(target=run, name="yr-testing", daemon=True)
        with self.lock:
            self._activities.append(activity)
        contextvars.Context().run(activity.thread.start)

    def blocked_threads(self, activity: Activity) -> int:
        """How many threads of an activity are in ``block``."""
        with self.lock:
            return sum(one.activity is activity for one in self._blocked)

    def block(self, activity: Activity, done: Callable[[], bool], deadline: float) -> None:
        """Block a thread of an attempt until a condition holds, or until a time."""
        blocked = _Blocked(activity, threading.current_thread() is activity.thread, done, deadline)
        with self.lock:
            self._blocked.append(blocked)
            self.lock.notify_all()
            self.lock.wait_for(lambda: blocked not in self._blocked)

    def drive(self, done: Callable[[], bool], deadline: float) -> None:
        """Run all that can run, and move the clock, until a condition holds or until a time. The test calls this."""
        for jumps in itertools.count():
            self.settle()
            with self.lock:
                if done() or self.now >= deadline:
                    return
                times = [*(one.deadline for one in self._blocked), self._actions[0][0] if self._actions else math.inf]
                if min(*times, deadline) == math.inf:
                    raise Stuck(4005, message=f"the test would wait for ever: {self._explain()}")
                if jumps == _MAX_JUMPS and deadline == math.inf:
                    text = f"the clock has jumped {jumps} times; give the wait a timeout, or use skip()"
                    raise Stuck(4005, message=f"{text}: {self._explain()}")
                self.now = max(self.now, min(*times, deadline))

    def settle(self) -> None:
        """Run all that can run at this time."""
        while action := self._next():
            action()

    def _next(self) -> Callable[[], Any] | None:
        with self.lock:
            while True:
                self._await_quiet()
                if failure := self._failure:
                    self._failure = None
                    raise failure
                woken = next((one for one in self._blocked if one.done() or one.deadline <= self.now), None)
                if not woken:
                    break
                self._blocked.remove(woken)
                self.lock.notify_all()
            return heapq.heappop(self._actions)[2] if self._actions and self._actions[0][0] <= self.now else None

    def _await_quiet(self) -> None:
        while busy := {*self._activities} - {one.activity for one in self._blocked if one.is_main}:
            if not self.lock.wait(_SETTLED) and busy <= {one.activity for one in self._blocked}:
                return

    def close(self) -> None:
        """Drop what is planned, and let the blocked threads end. Their conditions must hold."""
        with self.lock:
            self._actions.clear()
        self.settle()
