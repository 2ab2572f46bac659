"""Records which jobs of a thread pool a task saw finished, in ``wait``, ``as_completed`` and ``result(timeout)``."""

from __future__ import annotations

import concurrent.futures as futures
import contextlib
import queue
import time
from collections.abc import Iterable, Iterator
from concurrent.futures import Future
from typing import Any, Callable

from yr._workloads.tasks import interpreter
from yr._workloads.tasks.data.journal import FUTURES, VALUE
from yr._workloads.tasks.steps.branches import Branch
from yr._workloads.tasks.steps.calls import Call, steps_of

_wait = futures.wait


def _paths(branch: Branch, jobs: Iterable[Future[Any]]) -> dict[str, Future[Any]] | None:
    """Jobs by their branches; ``None`` unless the task has submitted them all, outside of steps."""
    jobs = set(jobs)
    paths = {vars(job).get("_yr_branch"): job for job in jobs}
    return None if branch.in_step() or None in paths or len(paths) != len(jobs) else paths  # type: ignore[return-value]


def _finished(branch: Branch, jobs: dict[str, Future[Any]], wait: Callable[[], list[str]]) -> list[str]:
    """Return the paths of the jobs that ``wait`` has seen finished. A replay gets the same."""
    label = branch.label(None, "futures ")
    if not steps_of(branch.attempt).records_races():
        return wait()
    call = Call(branch, FUTURES, label, "futures.wait()", keyed=True, kind=VALUE)
    call.decide()
    if call.replayed:
        paths: list[str] = call.replay()
        if not all(path in jobs for path in paths):  # a retry has submitted other jobs
            return wait()
        _wait([jobs[path] for path in paths])
        return paths
    call.record.read = True
    paths = wait()
    call.observe(paths)
    return paths


def _waited(branch: Branch, jobs: dict[str, Future[Any]], timeout: float | None, when: str) -> list[str]:
    def wait() -> list[str]:
        return [vars(job)["_yr_branch"] for job in _wait(jobs.values(), timeout, when).done]

    return _finished(branch, jobs, wait)


@interpreter.hook("futures.wait")
def _recorded_wait(
    branch: Branch, wait: Any, fs: Any, timeout: float | None = None, return_when: str = futures.ALL_COMPLETED
) -> Any:
    fs = list(fs)
    jobs = _paths(branch, fs)
    if not jobs or (timeout is None and return_when == futures.ALL_COMPLETED):
        return wait(fs, timeout, return_when)
    done = {jobs[path] for path in _waited(branch, jobs, timeout, return_when)}
    return interpreter.WaitResult(done, set(fs) - done)


@interpreter.hook("futures.as_completed")
def _recorded_as_completed(branch: Branch, as_completed: Any, fs: Any, timeout: float | None = None) -> Any:
    fs = list(fs)
    jobs = _paths(branch, fs)
    return _in_recorded_order(branch, jobs, timeout) if jobs else as_completed(fs, timeout)


def _in_recorded_order(branch: Branch, jobs: dict[str, Future[Any]], timeout: float | None) -> Iterator[Future[Any]]:
    deadline = None if timeout is None else time.monotonic() + timeout
    ended: queue.SimpleQueue[Future[Any]] = queue.SimpleQueue()
    for job in jobs.values():
        job.add_done_callback(ended.put)

    def wait() -> list[str]:
        paths: list[str] = []
        with contextlib.suppress(queue.Empty):
            while not (paths and ended.empty()):
                left = None if deadline is None else max(0.0, deadline - time.monotonic())
                if (path := vars(ended.get(timeout=left))["_yr_branch"]) in jobs:  # or a replay has yielded it
                    paths.append(path)
        return paths

    while jobs:
        if not (paths := _finished(branch, jobs, wait)):
            raise futures.TimeoutError(f"{len(jobs)} futures are unfinished")
        yield from map(jobs.pop, paths)


@interpreter.hook("job.result")
def _recorded_result(branch: Branch, result: Any, job: Future[Any], timeout: float | None = None) -> Any:
    if timeout is None or not (jobs := _paths(branch, [job])):
        return result(job, timeout)
    if not _waited(branch, jobs, timeout, futures.ALL_COMPLETED):
        raise futures.TimeoutError
    return result(job)
