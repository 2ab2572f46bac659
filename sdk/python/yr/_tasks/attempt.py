"""The attempt that runs, as its code sees it."""

from __future__ import annotations

import threading
import time
from typing import TYPE_CHECKING, Any

from . import values

if TYPE_CHECKING:
    import asyncio

    from .branches import Branch
    from .calls import Steps
    from .host import Worker
    from .jobs import Withheld
    from .sequencer import Sequencer

host: Worker | None = None  # in a worker of tasks, and under yr.testing


class Attempt:
    """One run of a task's function.

    Attributes:
        id: of the task; the same in all its attempts.
        number: of this attempt, from 1.
    """

    # The host's and the runner's.
    _root: Branch | None = None
    _steps: Steps | None = None
    _main: asyncio.Task[Any] | None = None  # of a coroutine function
    _remains = False  # it has ended, and something of it still runs
    _over = False  # its function has returned or raised
    _children = False
    _progress = b""  # that the home has not been told
    _fault = ""  # why the attempt cannot go on
    _final = False  # no retry follows the fault
    _leaving: dict[str, Any] | None = None  # the last news of an attempt that sleeps, restarts or ends its dry run
    _unprinted: tuple[str, ...] = ()  # warnings that wait for the end of the replay, whose output is discarded

    def __init__(self, work: dict[str, Any], worker: Worker) -> None:
        self.id: str = work["id"]
        self.number: int = work["attempt"]
        self._work, self._host = work, worker
        self._begun = time.time()
        self._thread = threading.get_ident()
        self._stop: str = work.get("stop", "")  # why it must
        self._waking = "wakes" in work  # it repeats what it did before it slept
        self._resumed = self._waking or self.number > 1  # it may have a journal
        self._orders: list[BaseException] = []  # to stop, that were raised in it
        self._threads: set[Branch] = set()  # that run
        self._withheld: list[Withheld] = []
        self._sequencers: dict[Any, Sequencer] = {}  # by event loop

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
    if attempt := current():
        output = attempt._dumps(value, "the progress of a task")
        with attempt._host.lock:
            attempt._progress = output
