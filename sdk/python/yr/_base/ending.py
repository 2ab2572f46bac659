"""What a process still has to say when it ends.

``atexit`` does not run in the children that :mod:`multiprocessing` forks, whose own finalizers do.
"""

from __future__ import annotations

import atexit
import os
import sys
import threading
from typing import Callable

_pids: dict[Callable[[], None], int] = {}  # call -> the process that it was registered in last
_over = False  # the interpreter ends, and only daemon threads are left
_REST = 2.0  # seconds; longer than an interpreter needs to end, and somebody may join the thread


def at_exit(call: Callable[[], None]) -> None:
    """Have ``call()`` run when this process ends, also if it is said again; it may run twice."""
    if call not in _pids:
        atexit.register(_run, call)
    if _pids.get(call) == os.getpid():
        return
    _pids[call] = os.getpid()
    process = sys.modules.get("multiprocessing.process")
    if process is not None and process.parent_process() is not None:
        from multiprocessing import util

        util.Finalize(None, _run, (call,), exitpriority=-1)  # after its own children were waited for


def rest() -> None:
    """Keep a daemon thread from going on while the interpreter ends.

    Called where what it waits for is over because the process is. It would raise and print that, and the
    interpreter dies of a thread that it stops while it prints.
    """
    if _over and threading.current_thread().daemon:
        threading.Event().wait(_REST)


def _run(call: Callable[[], None]) -> None:
    global _over
    _over = True
    call()
