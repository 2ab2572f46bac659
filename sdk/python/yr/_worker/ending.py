"""How a worker's process ends: as any Python program does, within the time that it is given.

Threads are waited for, what ``atexit`` and finalizers have is run, objects of user code are destroyed, files are
written. What the interpreter does after that, taking itself apart, would cost more than all of it.
"""

from __future__ import annotations

import atexit
import contextlib
import gc
import io
import os
import sys
import threading
from typing import Callable, NoReturn

THREAD_SECONDS = 5.0  # that threads get which are no daemons
_LIBRARIES = (os.path.dirname(os.__file__), "site-packages", "dist-packages")
_OWN = os.path.dirname(os.path.dirname(__file__))
_WRITERS = (io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom)


def leave(code: int, forget: Callable[[], None], patience: float = THREAD_SECONDS) -> NoReturn:
    """End the process from its main thread. ``forget()`` drops what the worker has of user code.

    Threads that are no daemons get ``patience`` seconds.
    """
    ended = threading.Event()
    if any(not t.daemon and t is not threading.main_thread() for t in threading.enumerate()):
        threading.Thread(target=_lose_patience, args=(ended, code, patience), name="yr-end", daemon=True).start()
    _try(threading._shutdown)  # type: ignore[attr-defined]
    ended.set()
    _try(atexit._run_exitfuncs)
    forget()
    for name in [name for name, module in sys.modules.items() if _is_users(getattr(module, "__file__", None))]:
        del sys.modules[name]
    gc.collect()
    flush_files()
    os._exit(code)


def _lose_patience(ended: threading.Event, code: int, seconds: float) -> None:
    if not ended.wait(seconds):
        leave_beside(code)


def leave_beside(code: int) -> NoReturn:
    """End the process although its main thread, or another one that is no daemon, still runs."""
    try:
        atexit._run_exitfuncs()
        flush_files()
    finally:
        os._exit(code)


def _try(step: Callable[[], None]) -> None:
    """An exception in one step of the end does not keep the next ones from being taken."""
    try:
        step()
    except BaseException:
        sys.excepthook(*sys.exc_info())


def _is_users(file: str | None) -> bool:
    return file is not None and not any(place in file for place in _LIBRARIES) and not file.startswith(_OWN)


def flush_files() -> None:
    """Write what open files still have to write, also of those that nothing will close."""
    for writer in [o for o in gc.get_objects() if isinstance(o, _WRITERS)]:
        with contextlib.suppress(Exception):  # it was closed, or detached, or its disk is full
            writer.flush()
    flush_stdio()


def flush_stdio() -> None:
    """Make what user code printed visible."""
    for stream in (sys.stdout, sys.stderr):
        with contextlib.suppress(AttributeError, OSError, ValueError):  # user code replaced or closed it
            stream.flush()
