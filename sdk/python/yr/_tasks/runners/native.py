"""Attempts of ``yr.task``: calls of its function in the worker itself."""

from __future__ import annotations

import contextlib
import glob
import importlib
import os
import pathlib
import pickle
import signal
import threading
from typing import Any

from yr import _python_version
from yr._tasks import branches, counted, execution, modules, values, variables
from yr._tasks.attempt import Attempt
from yr.sandbox import _guard

_STOP = signal.SIGRTMIN + 5  # one that programs leave alone
_NOT_EXPOSED = contextlib.nullcontext()


class Runner:
    """Has the function loaded."""

    def __init__(self, function: dict[str, Any], code: bytes, key: str) -> None:
        _python_version.check()
        variables.watch(function["environment"].get("program_variables", ()))
        execution.follow()
        self._django = importlib.import_module("django.db") if modules.install(code) else None
        counted.install()
        self.function, self._no_retry = pickle.loads(code), ()
        if isinstance(self.function, execution.WithOptions):
            self.function, self._no_retry = self.function.function, self.function.no_retry
        self._exposed: Attempt | None = None  # in which the signal may raise now
        self._thread = threading.main_thread().ident or 0
        signal.signal(_STOP, self._raise)

    def run(self, attempt: Attempt) -> dict[str, Any]:
        """hot: make an attempt, and say how it came out."""
        value = error = None
        values.Stored.task = attempt.id
        variables.report_missing(attempt)
        try:
            try:
                self._exposed = attempt
                self._raise()
                value = execution.call(attempt, self.function)
            finally:
                self._exposed = None
        except BaseException as e:
            error = e
        news = execution.conclude(attempt, value, error, self._no_retry)
        if news.get("outcome") in ("failed", "stopped"):
            news["remains"] = attempt._remains = _end_leftovers(attempt)
        if self._django:  # as at the end of a request
            self._django.close_old_connections()
        return news

    def stop(self) -> None:
        """Look whether the attempt must stop; from any thread."""
        signal.pthread_kill(self._thread, _STOP)

    def undisturbed(self) -> contextlib.AbstractContextManager[None]:
        """hot: have an order to stop wait until the end of a block."""
        return _Undisturbed(self) if self._exposed and threading.get_ident() == self._thread else _NOT_EXPOSED

    def _raise(self, *_: object) -> None:
        attempt = self._exposed
        if attempt and attempt._stop and not attempt._waking and (error := execution.interrupt(attempt)):
            raise error


class _Undisturbed:
    def __init__(self, runner: Runner) -> None:
        self._runner, self._attempt = runner, runner._exposed

    def __enter__(self) -> None:
        self._runner._exposed = None

    def __exit__(self, raised: object, *_: object) -> None:
        self._runner._exposed = self._attempt
        if raised is None:
            self._runner._raise()


def _end_leftovers(attempt: Attempt) -> bool:
    """Kill the processes of an attempt that was stopped. Say whether its worker has to end."""
    left = attempt._orders and (attempt._stop == "timed_out" or _has_children())
    if left:  # the end of the worker would not reach those with a session of their own
        for pid in _guard.below(os.getpid()):
            with contextlib.suppress(OSError):
                os.kill(pid, signal.SIGKILL)
    return bool(left or branches.has_threads(attempt))


def _has_children() -> bool:
    with contextlib.suppress(OSError):
        return any(pathlib.Path(path).read_text() for path in glob.glob("/proc/self/task/*/children"))
    return True
