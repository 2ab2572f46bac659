"""The running attempt, as the task's code sees it."""

from __future__ import annotations

import threading
import time
from typing import TYPE_CHECKING, Any

from . import values

if TYPE_CHECKING:
    import asyncio

    from .branches import Branch
    from .calls import Steps
    from .jobs import Withheld
    from .sequencer import Sequencer
    from .streams import Writer
    from .worker import Worker

host: Worker | None = None  # in a worker of tasks, and under yr.testing


class Attempt:
    """One run of a task's function.

    Attributes:
        id: of the task; the same in all its attempts.
        number: of this attempt, from 1.
    """

    # Private state of the host and the runner.
    _root: Branch | None = None
    _steps: Steps | None = None
    _stream: Writer | None = None
    _main: asyncio.Task[Any] | None = None  # the main asyncio task of a coroutine function
    _has_leftovers = False  # the attempt has ended, but its threads or processes have not
    _finished = False  # its function has returned or raised
    _saving: asyncio.Future[None] | None = None  # the latest save that does not block the loop, until it is on disk
    _callbacks = 0  # how many a shared loop has scheduled for its code outside of steps
    _children = False
    _progress = b""  # not yet sent to the owner
    _fault = ""  # why the attempt cannot go on
    _not_undone = ""  # the warning of an undo attempt that has left interrupted steps
    _final = False  # no retry follows the fault
    _final_update: dict[str, Any] | None = None  # set when the attempt sleeps, restarts or ends a dry run
    _unprinted: tuple[str, ...] = ()  # warnings held until the replay ends, since its output is discarded

    def __init__(self, work: dict[str, Any], worker: Worker) -> None:
        self.id: str = work["id"]
        self.number: int = work["attempt"]
        self._work, self._host = work, worker
        self._begun = time.time()
        self._thread = threading.get_ident()
        self._stop: str = work.get("stop", "")  # why the attempt must stop
        self._waking = "wakes" in work  # the attempt is replaying after a sleep
        self._resumed = self._waking or self.number > 1  # it may have a journal
        self._stop_errors: list[BaseException] = []  # raised in the attempt to stop it
        self._threads: set[Branch] = set()  # the branches of running threads
        self._as_completed: set[Any] = set()  # pending futures that were passed to asyncio.as_completed, except tasks
        self._tasks: dict[asyncio.Task[Any], None] = {}  # its asyncio tasks on a shared loop, oldest first
        self._withheld: list[Withheld] = []
        self._sequencers: dict[Any, Sequencer] = {}  # by event loop

    def _dumps(self, value: Any, what: str) -> bytes:
        given = self._work["input"]
        if given and not values.is_pickle(given):
            return values.as_json(value, what, values.MAX_OUTPUT, values.plain_data)
        return values.dumps(value, what, values.MAX_OUTPUT)


def current() -> Attempt | None:
    """The attempt of the calling code; ``None`` outside of a task."""
    return host.attempt if host else None


def progress(value: Any) -> None:
    """Show how far the task is, to ``Run.progress``. It does not wait, and does nothing outside of a task."""
    if attempt := current():
        output = attempt._dumps(value, "the progress of a task")
        with attempt._host.lock:
            attempt._progress = output
