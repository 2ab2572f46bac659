"""Where the interpreter switches threads and runs signal handlers.

Python 3.9 does so between any two instructions, also inside a step that is marked "At once". Most steps run under a
lock or a turn anyway; the few that do not take a slower way there, and in a free-threaded Python.

Python 3.14 runs signal handlers between an ``__enter__`` that is written in C and the block that it guards. What one
raises there would leave a lock held for ever.
"""

from __future__ import annotations

import sys
import threading

SWITCHES_ANYWHERE = sys.version_info < (3, 10) or "t" in getattr(sys, "abiflags", "")
STEPS_NEED_NO_LOCK = sys.version_info >= (3, 11) and not SWITCHES_ANYWHERE  # 3.10 also switches at a taken branch

if sys.version_info >= (3, 14):
    import _thread

    class RLock(_thread.RLock):
        """A lock that ``with`` always releases: no handler runs after unpacking, or when Python code returns."""

        __slots__ = ()

        def __enter__(self) -> bool:
            (acquired,) = map(self.acquire, (True,))
            return acquired

    class Lock:
        """The same for a plain lock, whose class cannot be extended."""

        __slots__ = ("__exit__", "acquire", "locked", "release")
        __enter__ = RLock.__enter__

        def __init__(self) -> None:
            lock = threading.Lock()
            for name in self.__slots__:
                setattr(self, name, getattr(lock, name))

else:
    Lock = threading.Lock
    RLock = threading.RLock


class _Turns(dict[str, int]):
    def __missing__(self, turn: str) -> None:
        return None


def new_turns() -> dict[str, int]:
    """Return a table in which ``turn in turns and turns[turn] == me`` is safe while another thread ends its turn."""
    return _Turns() if SWITCHES_ANYWHERE else {}
