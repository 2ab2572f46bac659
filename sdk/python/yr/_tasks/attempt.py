"""The attempt that runs, as its code sees it."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any

from . import values

if TYPE_CHECKING:
    from .branches import Branch
    from .host import Host
    from .steps import Steps

host: Host | None = None  # in a worker of tasks


class Attempt:
    """One run of a task's function.

    Attributes:
        id: of the task; the same in all its attempts.
        number: of this attempt, from 1.
    """

    # The host's and the runner's.
    _root: Branch | None = None
    _steps: Steps | None = None
    _remains = False  # it has ended, and something of it still runs
    _children = False
    _progress = b""  # that the home has not been told

    def __init__(self, work: dict[str, Any]) -> None:
        self.id: str = work["id"]
        self.number: int = work["attempt"]
        self._work = work
        self._begun = time.time()
        self._stop: str = work.get("stop", "")  # why it must
        self._waking = "wakes" in work  # it repeats what it did before it slept
        self._orders: list[BaseException] = []  # to stop, that were raised in it
        self._threads: set[Branch] = set()  # that run

    def _dumps(self, value: Any, what: str) -> bytes:
        given = self._work["input"]
        if given and not values.is_pickle(given):
            return values.as_json(value, what, values.MAX_OUTPUT)
        return values.dumps(value, what, values.MAX_OUTPUT)


def current() -> Attempt | None:
    """The attempt that runs in this process; ``None`` outside of a task."""
    return host.attempt if host else None


def progress(value: Any) -> None:
    """Show how far the task is, to ``Run.progress``. It does not wait, and does nothing outside of a task."""
    if host and (attempt := host.attempt):
        output = attempt._dumps(value, "the progress of a task")
        with host.lock:
            attempt._progress = output
