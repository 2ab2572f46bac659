"""A running attempt, and the interface of the process that runs it."""

from __future__ import annotations

import asyncio
import contextlib
import sys
import threading
import time
from collections.abc import Coroutine
from typing import Any, Callable, NoReturn, TypeVar

from yr._base import context as _context, edition as _edition
from yr._worker.ending import flush_stdio
from yr._workloads.tasks.data import errors, values
from yr._workloads.tasks.data.journal import Journal
from yr._workloads.tasks.data.protocol import Update, Work, is_resumed

T = TypeVar("T")

_MAX_WARNINGS, _MAX_TEXT = 20, 1000  # the owner's limits
_SHORT_WAIT = 0.1  # seconds; a shorter wait keeps its worker
_MAX_POLL_INTERVAL = 0.25  # seconds between the polls of a wait that keeps its worker

host: Worker | None = None  # in a worker of tasks, and under yr.testing


class Attempt:
    """One run of a task's function.

    Attributes:
        id: of the task; the same in all its attempts.
        number: of this attempt, from 1.
    """

    id: str
    number: int


class RunningAttempt(Attempt):
    """An attempt as the SDK sees it. Higher layers keep their own state in its parts."""

    nested_steps: bool | None = None  # the task's option, or its edition's default
    accepts_warnings = False  # the user has turned strictness off, so no edition would turn it on
    journal: Journal | None = None  # once it is loaded
    main: asyncio.Task[Any] | None = None  # the main asyncio task of a coroutine function
    has_leftovers = False  # the attempt has ended, but its threads or processes have not
    finished = False  # its function has returned or raised
    saving: asyncio.Future[None] | None = None  # the latest save that does not block the loop, until it is on disk
    children = False  # it has started other tasks
    progress = b""  # not yet sent to the owner
    fault = ""  # why the attempt cannot go on
    final = False  # no retry follows the fault
    not_undone = ""  # the warning of an undo attempt that has left interrupted steps
    final_update: Update | None = None  # set when the attempt sleeps, restarts or ends a dry run
    _unprinted: tuple[str, ...] = ()  # warnings held until the replay ends, since its output is discarded

    def __init__(self, work: Work, worker: Worker) -> None:
        self.id, self.number, self.work, self.host = work["id"], work["attempt"], work, worker
        self.begun, self.resumed = time.time(), is_resumed(work)
        self.thread = 0  # the thread that calls the task's function
        self.stop = work.get("stop", "")  # why the attempt must stop
        self.waking = "wakes" in work  # the attempt is replaying after a sleep
        self.stop_errors: list[BaseException] = []  # raised in the attempt to stop it
        self.loops: set[asyncio.AbstractEventLoop] = set()  # the loops whose decisions are recorded
        self._parts: dict[Any, Any] = {}
        self._creating = threading.RLock()

    def part(self, create: Callable[[RunningAttempt], T]) -> T:
        """hot: return ``create(self)``, which is called once for each attempt."""
        if create not in self._parts:
            with self._creating:
                if create not in self._parts:
                    self._parts[create] = create(self)
        return self._parts[create]  # type: ignore[no-any-return]

    def find(self, create: Callable[[RunningAttempt], T]) -> T | None:
        """Return a part if it has been created."""
        return self._parts.get(create)

    def enqueue(self, update: Update) -> None:
        """Queue an update for the owner."""
        self.host.enqueue({"id": self.id, **update})

    def dumps(self, value: Any, what: str) -> bytes:
        """Encode a result in the format of the task's input."""
        given = self.work["input"]
        if given and not values.is_pickle(given):
            return values.as_json(value, what, values.MAX_OUTPUT, values.plain_data)
        return values.dumps(value, what, values.MAX_OUTPUT)

    def warn(self, text: str, old_rule: str = "") -> None:
        """Add a warning to the task's status and log, once. The log also names the old default that has caused it."""
        text, known = text.encode(errors="backslashreplace").decode()[:_MAX_TEXT], self.work.setdefault("warnings", [])
        if text not in known and len(known) < _MAX_WARNINGS:
            known.append(text)
            self.enqueue({"warning": text})
            if old_rule and not _edition.has(old_rule) and not self.work.get("dry_run"):
                _edition.report(old_rule)
                text = f"{text} {_edition.advice(old_rule)}"
            self._unprinted += (text,)
            if not self.waking:
                self.print_warnings()

    def print_warnings(self) -> None:
        """Print the warnings that were held back."""
        texts, self._unprinted = self._unprinted, ()
        for text in texts:
            print(f"yr: warning: {text}", file=sys.stderr)

    def report(self, text: str, old_rule: str = "") -> None:
        """Warn that the task may not replay correctly, or fail a strict task without a retry."""
        if not self.work.get("strict"):
            self.warn(text, old_rule or ("" if self.accepts_warnings else _edition.Rule.STRICT_TASKS))
        elif not self.fault:
            if old_rule:
                _edition.report(old_rule)
                text = f"{text} {_edition.advice(old_rule)}"
            self.fault, self.final = text, True

    def fail(self, text: str) -> None:
        """Mark the attempt as failed. ``check``, or the task's next step, then raises ``Halt``."""
        self.fault = self.fault or text

    def check(self) -> None:
        """Raise ``Halt`` if the attempt has a fault."""
        if self.fault:
            raise errors.Halt(self.fault)

    def halt(self, text: str) -> NoReturn:
        """End the attempt with an error that the task's code cannot mistake for a step's exception."""
        self.fail(text)
        raise errors.Halt(self.fault)

    def end(self, update: Update) -> errors.Halt:
        """Set the final update. It applies even if the task's code catches the returned exception."""
        self.final_update = self.final_update or update.copy()
        return errors.Halt("the task has given its worker up")

    def new_stop_error(self) -> errors.TaskError:
        """Create the exception that stops the attempt."""
        error = errors.of_state(self.stop, f"attempt {self.number} was told to stop")
        self.stop_errors.append(error)
        return error

    def is_ending(self) -> bool:
        """Return whether the attempt is going to sleep, has failed, must stop or has finished."""
        return bool(self.final_update or self.fault or self.finished or (self.stop and not self.waking))

    def end_replay(self) -> None:
        """Note that a woken attempt has reached the point where it slept. The replay's output is already in the log."""
        if self.waking:
            flush_stdio()
            self.host.awake(self)
            self.print_warnings()


class Worker:
    """The interface between an attempt and its process. ``yr.testing`` replaces the clock and the owner."""

    function: dict[str, Any]
    attempt: RunningAttempt | None
    runner: Any
    lock: threading.Lock
    shared_loop: asyncio.AbstractEventLoop | None = None  # the loop on which several attempts run at once
    replays_every_wait = False  # an attempt sleeps even if its wait is already over

    def save_updates(self, updates: list[Update]) -> None:
        """Store these updates, the queued ones and the output so far, and wait until they are on disk."""
        raise NotImplementedError

    def enqueue(self, update: Update) -> None:
        """Queue an update for the next report."""
        raise NotImplementedError

    def abort(self, why: str) -> NoReturn:
        """End an attempt whose code does not let it end."""
        raise NotImplementedError

    def awake(self, attempt: RunningAttempt) -> None:
        """End the replay of a woken attempt, and discard its output so far."""
        attempt.waking = False

    def defer_stop(self) -> contextlib.AbstractContextManager[Any]:
        """Defer a request to stop until the end of a block."""
        return contextlib.nullcontext()

    def now(self) -> float:
        """Seconds since 1970."""
        return time.time()

    def pause(self, seconds: float, until_update: bool = False) -> None:
        """Block this thread. With ``until_update`` it may return early, when an event arrives or a task ends."""
        time.sleep(seconds)

    def next_poll(self, last: float) -> float:
        """Return the next polling interval, in seconds, of a wait that keeps its worker."""
        return min(2 * last, _MAX_POLL_INTERVAL)

    def is_worth_sleeping(self, seconds: float) -> bool:
        """Return whether an attempt gives its worker up for a wait."""
        return seconds >= _SHORT_WAIT

    def adopt(self, attempt: RunningAttempt) -> None:
        """Prepare the running event loop for an attempt."""

    def substitute(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Return the function to run for a step. Tests may replace it."""
        return function

    def storable(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Return the object to pickle for an undo function."""
        return function

    def declared(self, stored: Any) -> Any:
        """Return the undo function that a result of ``storable`` stands for."""
        return stored

    def run_coroutine(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        """Run a coroutine of the current attempt, from code that is in no event loop."""
        return asyncio.run(coroutine)


def running() -> RunningAttempt | None:
    """Return the attempt whose journal records the calling code. A forked child has none."""
    return host.attempt if host and not _context.is_forked_from_worker else None


def current() -> Attempt | None:
    """The attempt of the calling code; ``None`` outside of a task."""
    return host.attempt if host else None


def progress(value: Any) -> None:
    """Show how far the task is, to ``Run.progress``. It does not wait, and does nothing outside of a task."""
    if attempt := running():
        output = attempt.dumps(value, "the progress of a task")
        with attempt.host.lock:
            attempt.progress = output
