"""The public interface of the simulator."""

from __future__ import annotations

import dataclasses
import datetime
import math
import time
from typing import Any, Callable

from yr._core.services.runtime import current
from yr._workloads.tasks.data import client, errors
from yr._workloads.tasks.data.journal import RUNNING, Record
from yr._workloads.tasks.handles.run import Run
from yr._workloads.tasks.steps import attempt as attempts
from yr._workloads.tasks.worker import execution
from yr.actors import _node
from yr.config import Config
from yr.exception import YRTypeError, YRValueError
from yr.runtime_holder import global_runtime

from ._actors import Actors
from ._controller import Controller
from ._scheduler import Scheduler
from ._worker import Execution, SimulatedWorker, is_step


@dataclasses.dataclass(frozen=True)
class Step:
    """A line of ``yr tasks show``: a step, a wait or a recorded value."""

    call: str  # as in charge('ada', 5)
    outcome: str  # succeeded, failed, cancelled, waiting or running
    result: str  # or the exception, as text


@dataclasses.dataclass
class _Crash:
    function: Callable[..., Any] | None
    left: float
    stored: bool


class Simulator:
    """Within ``with``, ``yr.tasks`` and ``yr.actors`` use this process in place of a cluster.

    Tasks run while the test waits for a result, asks for a status, calls an actor or skips time. They have the edition
    of the test's project. An actor class is registered at its first use.

    ``Run.result`` raises ``Stuck`` if there will be no result, or after 1000 jumps of the clock. Its timeout counts
    simulated time. The simulated clock drives the waits of ``yr.tasks``, the timers of a task's event loop, retries,
    and actors' timers and delayed messages. The ``timeout`` of a step that is no coroutine counts real seconds.

    Args:
        strict: tasks fail where they would otherwise warn. ``False`` leaves only tasks with ``strict=True`` strict.
            By default they are as strict as on a cluster, or in edition 0.4 all are.
        replay: a task gives its worker up at every wait, and is replayed. Otherwise it never does.
        start: the time at the beginning; by default now.
    """

    def __init__(
        self, *, strict: bool | None = None, replay: bool = True, start: datetime.datetime | None = None
    ) -> None:
        self._scheduler = Scheduler(start.timestamp() if start else float(int(time.time())), self._explain)
        self._worker = SimulatedWorker(self._scheduler, replay)
        self._controller = self._worker.controller = Controller(self._scheduler, self._worker.execute, strict)
        self._crashes: list[_Crash] = []
        self._local_runtime: Any = None

    def __enter__(self) -> Simulator:
        if attempts.host:
            raise YRValueError(errors.INVALID, message="a Simulator cannot begin inside of another one, or of a task")
        execution.install_hooks()
        attempts.host, client.local, _node.local = self._worker, self._request, Actors(self._scheduler, self._worker)
        global_runtime.begin_on_demand = self._begin_local_mode
        return self

    def __exit__(self, *_: object) -> None:
        try:
            self._worker.crash_all()
            self._scheduler.close()
        finally:
            attempts.host = client.local = _node.local = None
            with global_runtime.lock:
                global_runtime.begin_on_demand = lambda: None
                if self._local_runtime and self._local_runtime is current():
                    global_runtime.end()

    def _begin_local_mode(self) -> Any:
        """Run functions, instances and keys in this process, unless the test has called ``yr.init``."""
        with global_runtime.lock:
            if current() is None:
                self._local_runtime = global_runtime.begin(Config(local_mode=True))
            return current()

    @property
    def now(self) -> datetime.datetime:
        """The simulated time, which ``yr.tasks.now()`` returns too."""
        return datetime.datetime.fromtimestamp(self._scheduler.now, datetime.timezone.utc)

    def skip(self, duration: float | datetime.timedelta = 0) -> None:
        """Let time pass, and run all that becomes due in it. Without a duration, run what can run now."""
        seconds = duration.total_seconds() if isinstance(duration, datetime.timedelta) else duration
        if not 0 <= seconds < math.inf:
            raise YRValueError(
                errors.INVALID, message=f"cannot skip {duration!r}; give seconds or a timedelta from 0 on"
            )
        self._worker.wait(lambda: False, seconds)

    def replace(self, step: Callable[..., Any], replacement: Callable[..., Any]) -> None:
        """Have another function run as a step or as an undo function. Its outcomes are recorded like the step's."""
        if not callable(step) or not callable(replacement):
            raise YRTypeError(errors.INVALID, message="replace takes a step, and the function that runs in its place")
        self._worker.replacements[getattr(step, "__wrapped__", step)] = replacement

    def crash_after(self, step: Callable[..., Any] | None = None, *, times: float = 1, recorded: bool = True) -> None:
        """Have the worker crash after the next calls of a step, or of any step.

        Args:
            step: a function with ``@yr.step``.
            times: how many calls; ``math.inf`` is all. Each crash counts against the task's ``crashes``.
            recorded: ``False`` crashes before the outcome is stored, so that the step runs again.
        """
        self._crashes.append(_Crash(step, times, recorded))
        self._worker.crashes = self._is_crash

    def steps(self, run: Run[Any]) -> list[Step]:
        """The journal of a task, in the order in which its calls began."""
        return [Step(one["call"], one["outcome"], one["result"]) for one in client.get(f"/{run.id}/steps")]

    def _is_crash(self, _: Execution, record: Record, stored: bool) -> bool:
        for crash in () if record.outcome == RUNNING else self._crashes:
            if crash.left > 0 and crash.stored == stored and is_step(record, crash.function):
                crash.left -= 1
                return True
        return False

    def _request(self, method: str, path: str, body: dict[str, Any]) -> Any:
        if path == "/wait":
            wanted = len(set(body["ids"]))
            self._worker.wait(lambda: len(self._controller.request(method, path, body)) >= wanted, body["seconds"])
        elif path.endswith(("/items", "/reply")):
            self._worker.wait(lambda: any(self._controller.request(method, path, body).values()), body["seconds"])
        elif not self._worker.current() and path not in ("/functions", "/values") and (path or method == "GET"):
            self._scheduler.settle()  # the test sees and changes tasks that have got as far as they can
        return self._controller.request(method, path, body)

    def _explain(self) -> str:
        waiting = [f"{task.origin.name}: {task.reason()}" for task in self._controller.tasks.values() if not task.ended]
        return "; ".join(waiting[:10]) or "no task is left"
