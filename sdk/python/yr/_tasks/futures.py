"""Records which jobs of a thread pool a task saw finished, in ``wait``, ``as_completed`` and ``result(timeout)``."""

from __future__ import annotations

import concurrent.futures as futures
import functools
import time
from collections.abc import Iterable, Iterator
from concurrent.futures import Future, _base
from typing import Any

from . import branches
from .branches import Branch
from .calls import Call
from .journal import VALUE

_wait = futures.wait


@functools.cache
def follow() -> None:
    """Have these calls recorded, in this process."""
    for module in (futures, _base):
        branches.wrap(module, "wait", _recorded_wait)
        branches.wrap(module, "as_completed", _recorded_as_completed)
    branches.wrap(Future, "result", _recorded_result)


def _paths(branch: Branch, jobs: Iterable[Future[Any]]) -> dict[str, Future[Any]] | None:
    """Jobs by their branches; ``None`` unless the task has submitted them all, outside of steps."""
    jobs = set(jobs)
    paths = {vars(job).get("_yr_branch"): job for job in jobs}
    return None if branch.in_step() or None in paths or len(paths) != len(jobs) else paths  # type: ignore[return-value]


def _finished(branch: Branch, jobs: dict[str, Future[Any]], timeout: float | None, when: str) -> list[str]:
    """Wait as ``futures.wait`` does, and return the paths of the finished jobs. A replay gets the same."""
    attempt, call = branch.attempt, None
    label = branch.label(None, "futures ")
    if attempt._resumed:
        call = Call(branch, "futures", label, "futures.wait()", keyed=True, kind=VALUE)
        call.decide()
        if call.replayed:
            paths: list[str] = call.replay()
            if all(path in jobs for path in paths):  # or a retry has submitted other jobs
                _wait([jobs[path] for path in paths])
                return paths
            call = None
    done = _wait(jobs.values(), timeout, when).done
    paths = [path for path, job in jobs.items() if job in done]
    if attempt._steps and not attempt._resumed:  # a task without steps has nothing to replay
        call = Call(branch, "futures", label, "futures.wait()", keyed=True, kind=VALUE)
        call.decide()
    if call:
        call.record.read = True
        call.observe(paths)
    return paths


def _recorded_wait(
    branch: Branch, wait: Any, fs: Any, timeout: float | None = None, return_when: str = futures.ALL_COMPLETED
) -> Any:
    fs = list(fs)
    jobs = _paths(branch, fs)
    if not jobs or (timeout is None and return_when == futures.ALL_COMPLETED):
        return wait(fs, timeout, return_when)
    done = {jobs[path] for path in _finished(branch, jobs, timeout, return_when)}
    return _base.DoneAndNotDoneFutures(done, set(fs) - done)


def _recorded_as_completed(branch: Branch, as_completed: Any, fs: Any, timeout: float | None = None) -> Any:
    fs = list(fs)
    jobs = _paths(branch, fs)
    return _in_recorded_order(branch, jobs, timeout) if jobs else as_completed(fs, timeout)


def _in_recorded_order(branch: Branch, jobs: dict[str, Future[Any]], timeout: float | None) -> Iterator[Future[Any]]:
    deadline = None if timeout is None else time.monotonic() + timeout
    while jobs:
        left = None if deadline is None else max(0.0, deadline - time.monotonic())
        if not (paths := _finished(branch, jobs, left, futures.FIRST_COMPLETED)):
            raise futures.TimeoutError(f"{len(jobs)} futures are unfinished")
        yield from map(jobs.pop, paths)


def _recorded_result(branch: Branch, result: Any, job: Future[Any], timeout: float | None = None) -> Any:
    if timeout is None or not (jobs := _paths(branch, [job])):
        return result(job, timeout)
    if not _finished(branch, jobs, timeout, futures.ALL_COMPLETED):
        raise futures.TimeoutError
    return result(job)
