"""The jobs of thread pools. Each is a branch, and a replay cancels those that were cancelled before they began.

A replay finishes recorded steps at once, so a pool would reach other jobs than it had when the task cancelled them.
"""

from __future__ import annotations

import contextvars
import functools
import sys
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, Callable

from yr._workloads.tasks import interpreter
from yr._workloads.tasks.data import fingerprint
from yr._workloads.tasks.data.journal import FUTURES, SUCCEEDED, VALUE, Record
from yr._workloads.tasks.steps import branches
from yr._workloads.tasks.steps.attempt import RunningAttempt
from yr._workloads.tasks.steps.branches import Branch
from yr._workloads.tasks.steps.calls import POLL_INTERVAL, Steps, steps_of

_STALL = 30.0  # seconds without any step, after which a replay is not expected to cancel a job


class Withheld(Future):  # type: ignore[type-arg]
    """A job that was cancelled before. Its pool gets it only if the replay does not cancel it again."""

    def __init__(
        self, pool: ThreadPoolExecutor, submit: Any, run: Callable[[], Any], steps: Steps, record: Record
    ) -> None:
        super().__init__()
        self._steps, self._record = steps, record
        self.pool, self._submit, self._run = pool, submit, run
        self._decided = threading.Lock()  # acquired by release or cancel, whichever is first; never released
        self.add_done_callback(Withheld._notify_waiters)

    def release(self) -> None:
        """Submit the job to its pool, now and in later replays."""
        if self._decided.acquire(blocking=False):
            self._record.again = True
            self._steps.enqueue(self._record)
            interpreter.without_hooks(self._submit, self.pool, self._work)

    def _notify_waiters(self: Any) -> None:
        if self._decided.acquire(blocking=False):
            self.set_running_or_notify_cancel()

    def _work(self) -> None:
        if self.set_running_or_notify_cancel():
            try:
                self.set_result(self._run())
            except BaseException as e:
                self.set_exception(e)


@interpreter.hook("pool.submit")
def _submit(parent: Branch, submit: Any, pool: Any, function: Any, /, *args: Any, **kwargs: Any) -> Future[Any]:
    branch, attempt, in_step = parent.fork(function), parent.attempt, parent.in_step()
    branch.blocks_sleep, branch.parent = True, parent

    def run() -> Any:
        branches.in_thread.job = branch
        try:
            with branches.within(branch):
                return function(*args, **kwargs)
        finally:
            branches.in_thread.job = None
            branches.of(attempt).threads.discard(branch)

    job: Future[Any]
    if attempt.resumed and not in_step and (record := _claim_cancellation(branch)):
        job = Withheld(pool, submit, run, steps_of(attempt), record)
        _withhold(attempt, job)
    else:
        branch.in_default_executor = pool is interpreter.default_executor(interpreter.running_loop())
        isolated = functools.partial(contextvars.Context().run, run)  # that pool's threads may serve other attempts
        job = interpreter.without_hooks(submit, pool, isolated if branch.in_default_executor else run)
        if not in_step:
            job.add_done_callback(functools.partial(_record_cancellation, branch))
        if not in_step and _is_replaying(attempt):
            vars(job)["cancel"] = lambda: not _is_replaying(attempt) and Future.cancel(job)
    branches.of(attempt).threads.add(branch)
    vars(job)["_yr_branch"] = branch.path
    job.add_done_callback(lambda _: branches.of(attempt).threads.discard(branch))
    return job


@interpreter.hook("pool.shutdown")
def _shutdown(branch: Branch, shutdown: Any, pool: Any, wait: bool = True, *, cancel_futures: bool = False) -> None:
    for job in list(branch.attempt.part(_withheld)):
        if job.pool is pool and not (cancel_futures and job.cancel()):
            job.release()
    replays = not branch.in_step() and _is_replaying(branch.attempt)
    shutdown(pool, wait, cancel_futures=cancel_futures and not replays)


def _withheld(_: RunningAttempt) -> list[Withheld]:
    return []


def _is_replaying(attempt: RunningAttempt) -> bool:
    """Return whether recorded decisions remain. Journals of 0.1.0 do not count, as they omit cancelled jobs."""
    if not attempt.resumed or attempt.is_ending():
        return False
    steps = steps_of(attempt)
    with steps.lock:
        head = next(iter(steps.journal.history), None)
    return bool(head and head.began)


def _cancellation(branch: Branch) -> Record:
    digests = fingerprint.of("cancelled", 0)
    return Record(FUTURES, digests, branch.path, True, kind=VALUE, read=True, call="future.cancel()", result="True")


def _claim_cancellation(branch: Branch) -> Record | None:
    steps = steps_of(branch.attempt)
    with steps.lock:
        if found := steps.journal.find_in_branch(_cancellation(branch)):
            steps.journal.history.pop(steps.journal.claim(found), None)
    return found


def _record_cancellation(branch: Branch, job: Future[Any]) -> None:
    if not job.cancelled() or branch.attempt.is_ending() or not (steps := steps_of(branch.attempt)).records_races():
        return
    record = _cancellation(branch)
    record.round, record.began, record.finished = steps.round, steps.host.now(), steps.host.now()
    with steps.lock:
        steps.journal.end(steps.journal.begin(record), SUCCEEDED)
    if error := sys.exc_info()[1]:  # if that ends the attempt, the retry runs the job
        steps.raised.append((error, record))
    steps.enqueue(record)


def _withhold(attempt: RunningAttempt, job: Withheld) -> None:
    attempt.part(_withheld).append(job)
    if len(attempt.part(_withheld)) == 1:
        release = functools.partial(contextvars.copy_context().run, _release_after_replay, attempt)
        interpreter.without_hooks(threading.Thread(target=release, daemon=True).start)


def _release_after_replay(attempt: RunningAttempt) -> None:
    steps = steps_of(attempt)
    while not attempt.is_ending():
        time.sleep(10 * POLL_INTERVAL)
        if not steps.journal.history or time.monotonic() - steps.last_activity > _STALL:
            for job in () if attempt.is_ending() else list(attempt.part(_withheld)):
                job.release()
    for job in attempt.part(_withheld):
        job.cancel()
