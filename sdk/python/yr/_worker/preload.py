"""The imports that a template has before it forks: those of ``.pth`` files, and those that ``YR_PRELOAD`` lists.

Neither may leave a thread behind. An import cannot be undone, so the template then starts again with other variables.
"""

from __future__ import annotations

import importlib
import os
import signal
import sys
from typing import NoReturn

_TIMEOUT_SECONDS = 20  # the daemon gives a template 30 s to start
_FAILURE = "YR_PRELOAD_FAILURE"  # why an earlier start could not preload
_SAVED_THREADS = "YR_SAVED_OMP_NUM_THREADS"  # the value that _limit_startup_threads has replaced
# PyArrow, which pandas imports, otherwise starts a thread for an allocator that it does not use by default.
_NO_ARROW_THREAD = {"JE_ARROW_MALLOC_CONF": "background_thread:false"}


def import_modules() -> None:
    """Imports the modules of ``YR_PRELOAD`` in their order. That only saves time, so a failure is not an error."""
    at_start = dict(os.environ)
    _limit_startup_threads()
    names = os.environ.get("YR_PRELOAD", "").replace(",", " ").split()
    if not names or _FAILURE in os.environ:
        return

    def give_up(reason: str) -> NoReturn:
        signal.alarm(0)
        _restart({**at_start, _FAILURE: reason})

    os.environ.update({**_NO_ARROW_THREAD, **os.environ})
    signal.signal(signal.SIGALRM, lambda *_: give_up(f"the imports took more than {_TIMEOUT_SECONDS} s"))
    signal.alarm(_TIMEOUT_SECONDS)
    for name in names:
        try:
            importlib.import_module(name)
        except (Exception, SystemExit) as error:
            give_up(f"importing {name} raised {error!r:.500}")
        if _has_threads():
            give_up(f"importing {name} starts threads, which a forked worker would lack")
    signal.alarm(0)
    signal.signal(signal.SIGALRM, signal.SIG_DFL)


def report_failure() -> None:
    """Writes to a new worker's log why its template has preloaded nothing."""
    if reason := os.environ.pop(_FAILURE, ""):
        print(f"yr: YR_PRELOAD has no effect, so each worker imports for itself: {reason}", file=sys.stderr)


def _limit_startup_threads() -> None:
    """Starts again with one thread for numeric libraries, if a ``.pth`` file has loaded them. Modin's does."""
    saved = os.environ.pop(_SAVED_THREADS, None)
    if saved:
        os.environ["OMP_NUM_THREADS"] = saved
    elif saved is not None:
        del os.environ["OMP_NUM_THREADS"]
    elif _has_threads():
        saved = os.environ.get("OMP_NUM_THREADS", "")
        _restart({**_NO_ARROW_THREAD, **os.environ, "OMP_NUM_THREADS": "1", _SAVED_THREADS: saved})


def _has_threads() -> bool:
    return len(os.listdir("/proc/self/task")) > 1


def _restart(environment: dict[str, str]) -> NoReturn:
    with open("/proc/self/cmdline", "rb") as file:
        command = file.read().split(b"\0")[:-1]
    os.execve(sys.executable, command, environment)
