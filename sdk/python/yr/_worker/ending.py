"""Ends a worker's process like any Python program, within its grace period.

It joins threads, runs ``atexit`` handlers and finalizers, destroys the user's objects and flushes files. It skips the
teardown of the interpreter, which would take longer than all the rest.
"""

from __future__ import annotations

import atexit
import contextlib
import gc
import io
import os
import sys
import threading
from typing import Any, Callable, NoReturn

THREAD_SECONDS = 5.0  # how long to wait for non-daemon threads
_LIBRARIES = (os.path.dirname(os.__file__), "site-packages", "dist-packages")
_OWN = os.path.dirname(os.path.dirname(__file__))
_WRITERS = (io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom)


def leave(code: int, forget: Callable[[], None], timeout: float = THREAD_SECONDS) -> NoReturn:
    """Exit from the main thread. ``forget()`` drops the worker's references to user code.

    Non-daemon threads get ``timeout`` seconds.
    """
    ended = threading.Event()
    if any(not t.daemon and t is not threading.main_thread() for t in threading.enumerate()):
        threading.Thread(target=_exit_after_timeout, args=(ended, code, timeout), name="yr-end", daemon=True).start()
    _try(threading._shutdown)  # type: ignore[attr-defined]
    ended.set()
    _try(atexit._run_exitfuncs)
    forget()
    for name in [name for name, module in sys.modules.items() if _is_users(getattr(module, "__file__", None))]:
        del sys.modules[name]
    gc.collect()
    flush_files()
    os._exit(code)


def _exit_after_timeout(ended: threading.Event, code: int, seconds: float) -> None:
    if not ended.wait(seconds):
        exit_now(code)


def exit_now(code: int) -> NoReturn:
    """Exit although the main thread, or another non-daemon thread, still runs."""
    try:
        atexit._run_exitfuncs()
        flush_files()
    finally:
        os._exit(code)


class ExitInsteadOfResult:
    """Takes the place of a worker's queue of frames, so that other calls need no check."""

    def __init__(self, frames: Any, call: bytes, send_queued: Callable[[], object]) -> None:
        self._frames, self._call, self._send_queued = frames, call, send_queued

    def __iter__(self) -> Any:
        return iter(self._frames)

    def append(self, frame: bytes) -> None:
        """Queue a frame, or exit if it is a result of the call. The call's ID follows the header of 16 bytes."""
        if frame.startswith(self._call, 16):
            self._send_queued()
            exit_now(0)
        self._frames.append(frame)


def _try(step: Callable[[], None]) -> None:
    """Run one step of the exit. An exception is printed, so that the next steps still run."""
    try:
        step()
    except BaseException:
        sys.excepthook(*sys.exc_info())


def _is_users(file: str | None) -> bool:
    return file is not None and not any(place in file for place in _LIBRARIES) and not file.startswith(_OWN)


def flush_files() -> None:
    """Flush all open files, including those that nothing will close."""
    for writer in [o for o in gc.get_objects() if isinstance(o, _WRITERS)]:
        with contextlib.suppress(Exception):  # it was closed, or detached, or its disk is full
            writer.flush()
    flush_stdio()


def flush_stdio() -> None:
    """Make what user code printed visible."""
    for stream in (sys.stdout, sys.stderr):
        with contextlib.suppress(AttributeError, OSError, ValueError):  # user code replaced or closed it
            stream.flush()
