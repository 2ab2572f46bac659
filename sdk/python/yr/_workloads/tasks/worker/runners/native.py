"""Attempts of ``yr.task``: calls of its function in the worker itself."""

from __future__ import annotations

import contextlib
import glob
import os
import pathlib
import pickle
import signal
import threading
from typing import Any

from yr._base import django as _django, modules, python_version as _python_version
from yr._programs import release as _release
from yr._workloads.tasks.data import classes
from yr._workloads.tasks.data.protocol import Update
from yr._workloads.tasks.steps import branches, legacy_steps, variables
from yr._workloads.tasks.steps.attempt import RunningAttempt
from yr._workloads.tasks.worker import execution
from yr.sandbox import _guard

_STOP = signal.SIGRTMIN + 5  # a signal that programs do not use
_NOTHING_TO_DEFER = contextlib.nullcontext()


class Runner:
    """Loads a task's function and runs its attempts."""

    def __init__(self, function: dict[str, Any], code: bytes, key: str) -> None:
        _python_version.check()
        variables.watch(function["environment"].get("program_variables", ()))
        execution.install_hooks()
        entry = function["environment"].get("entry")
        if not entry:
            modules.install(code)
        legacy_steps.install()
        if entry:
            origin = _release.load(entry)._origin
            self.function, self.no_retry = origin.function, origin.no_retry
            self.nested_steps = origin.nested_steps_in_edition()
            self.accepts_warnings = origin.accepts_warnings or variables.accept_warnings()
        else:
            self.function, self.no_retry, self.nested_steps, self.accepts_warnings = pickle.loads(code), (), None, False
            classes.note_code()
        if isinstance(self.function, execution.WithOptions):
            self.nested_steps, self.accepts_warnings = self.function.nested_steps, self.function.accepts_warnings
            self.function, self.no_retry = self.function.function, self.function.no_retry
        _django.close_lost_connections()  # also in the threads of attempts that share a loop
        self._interruptible: RunningAttempt | None = None  # the attempt in which the stop signal may raise now
        self._thread = threading.main_thread().ident or 0
        signal.signal(_STOP, self._raise)

    def run(self, attempt: RunningAttempt) -> Update:
        """hot: run an attempt, and return its final update."""
        value = error = None
        _django.renew_connections()
        execution.enter(attempt, self.nested_steps, self.accepts_warnings)
        try:
            try:
                self._interruptible = attempt
                self._raise()
                value = execution.call(attempt, self.function)
            finally:
                self._interruptible = None
        except BaseException as e:
            error = e
        update = execution.conclude(attempt, value, error, self.no_retry)
        if update.get("outcome") in ("failed", "stopped"):
            update["remains"] = attempt.has_leftovers = _end_leftovers(attempt)
        _django.renew_connections()
        return update

    def stop(self) -> None:
        """Interrupt the attempt if it must stop. Any thread may call this."""
        signal.pthread_kill(self._thread, _STOP)

    def defer_stop(self) -> contextlib.AbstractContextManager[None]:
        """hot: defer a request to stop until the end of a block."""
        return (
            _DeferredStop(self) if self._interruptible and threading.get_ident() == self._thread else _NOTHING_TO_DEFER
        )

    def _raise(self, *_: object) -> None:
        attempt = self._interruptible
        if attempt and attempt.stop and not attempt.waking and (error := execution.interrupt(attempt)):
            raise error


class _DeferredStop:
    def __init__(self, runner: Runner) -> None:
        self._runner, self._attempt = runner, runner._interruptible

    def __enter__(self) -> None:
        self._runner._interruptible = None

    def __exit__(self, raised: object, *_: object) -> None:
        self._runner._interruptible = self._attempt
        if raised is None:
            self._runner._raise()


def _end_leftovers(attempt: RunningAttempt) -> bool:
    """Kill the processes of an attempt that was stopped. Return whether its worker has to end."""
    left = attempt.stop_errors and (attempt.stop == "timed_out" or _has_children())
    if left:  # processes in their own session would survive the worker
        for pid in _guard.below(os.getpid()):
            with contextlib.suppress(OSError):
                os.kill(pid, signal.SIGKILL)
    return bool(left or branches.has_threads(attempt))


def _has_children() -> bool:
    with contextlib.suppress(OSError):
        return any(pathlib.Path(path).read_text() for path in glob.glob("/proc/self/task/*/children"))
    return True
