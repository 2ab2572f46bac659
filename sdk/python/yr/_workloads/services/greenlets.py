"""Sends projects of gevent and eventlet to a command. A worker has threads before it imports an entry, and both
libraries break those threads when they replace the module ``_thread``.
"""

from __future__ import annotations

import _thread
import contextlib
import json
import shlex
import sys
from collections.abc import Iterator
from types import ModuleType

from yr._workloads.services.failure import Failure

_LIBRARIES = ("gevent", "eventlet")


class ThreadsPatched(BaseException):
    """Ends an import before it has replaced the threads. ``except Exception`` does not catch it."""


@contextlib.contextmanager
def refuse_patches(entry: str) -> Iterator[None]:
    """Fail with advice if the block lets one of the libraries replace threads."""
    refused: list[str] = []

    class Guarded(ModuleType):
        def __setattr__(self, name: str, value: object) -> None:
            library = sys._getframe(1).f_globals.get("__name__", "").partition(".")[0]
            if library in _LIBRARIES:
                refused.append(library)
                raise ThreadsPatched
            super().__setattr__(name, value)

    _thread.__class__ = Guarded
    try:
        yield
    except Failure:
        if not refused:
            raise
    finally:
        _thread.__class__ = ModuleType
    if refused:
        problem = f"{entry} lets {refused[0]} patch Python's threads, which only works in a process of its own"
        raise Failure("load", f"{problem}; {_advice(refused[0], entry)}")


def warning(entry: str) -> str:
    """Return advice for a WSGI application that has imported one of the libraries, or an empty string."""
    for library in _LIBRARIES:
        if library in sys.modules:
            problem = f"it imports {library}, but an entry runs in threads, and each open event stream holds one"
            return f"{problem}. If it relies on {library}, {_advice(library, entry)}"
    return ""


def _advice(library: str, entry: str) -> str:
    name, called, arguments = entry.partition("(")
    module, _, attribute = name.replace(":", ".").rpartition(".")
    app = attribute + called + arguments
    if library == "gevent":
        line = f"gunicorn -k gevent -b $HOST:$PORT {shlex.quote(f'{module}:{app}')}"
        return f"add gunicorn to the requirements, and replace the entry with: command = {json.dumps(line)}"
    # Current releases of gunicorn have no worker for eventlet.
    serve = f"eventlet.wsgi.server(eventlet.listen(('$HOST', $PORT)), {module}.{app})"
    line = f'python -c "import {module}, eventlet.wsgi; {serve}"'
    return f"replace the entry with: command = {json.dumps(line)}"
