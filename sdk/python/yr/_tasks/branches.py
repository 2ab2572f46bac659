"""Where in an attempt a step is called. Each thread, job of an executor and asyncio task is a named branch."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
from collections.abc import Iterator
from typing import Any

from . import attempt as attempts, interpreter
from .attempt import RunningAttempt
from .journal import Record


class StepCall:
    """What a branch knows of the call of a step."""

    attempt: RunningAttempt
    record: Record
    runs = False  # the step's code is running


class Branch:
    """A thread, job or asyncio task. Its path has the function name and ordinal of each branch from the root down."""

    def __init__(self, attempt: RunningAttempt, path: str = "") -> None:
        self.attempt, self.path = attempt, path
        self.call: StepCall | None = None  # the step that created the branch
        self.stop_raised = False  # the stop exception was raised in this branch
        self.blocks_sleep = False  # its thread keeps the attempt from sleeping
        self.in_default_executor = False  # the end of a coroutine function waits for such a job
        self._made: dict[str, int] = {}

    def fork(self, function: Any) -> Branch:
        """Create a child branch that runs a function."""
        if self.in_step():  # a replayed step does not create the branch again, so it takes no ordinal
            child = Branch(self.attempt, self.path)
            child.call = self.step()
            return child
        child = Branch(self.attempt, f"{self.path}{self.label(function)}/")
        if journal := self.attempt.journal:
            journal.forked[child.path] = journal.position
        return child

    def label(self, function: Any, kind: str = "") -> str:
        """Name the next use of a function in this branch."""
        name = kind + getattr(function, "__qualname__", type(function).__name__)
        self._made[name] = number = self._made.get(name, 0) + 1
        return f"{name} {number}"

    def is_sequential(self) -> bool:
        """Return whether the branch has started no other branch, timer or job."""
        return not self._made

    def step(self) -> StepCall | None:
        """The running step that the calling code is part of."""
        call = running_step.get() or self.call
        return call if call is not None and call.runs else None

    def in_step(self) -> bool:
        """Return whether the calling code is that of a step."""
        return self.step() is not None


class Branches:
    """The branches of one attempt."""

    def __init__(self, attempt: RunningAttempt) -> None:
        self.root = Branch(attempt)
        self.threads: set[Branch] = set()  # the running threads and jobs
        self.tasks: dict[asyncio.Task[Any], None] = {}  # the asyncio tasks on a shared loop, oldest first
        self.as_completed: set[Any] = set()  # see interpreter.Peers
        self.callbacks = 0  # how many the loops have queued for code outside of steps


def of(attempt: RunningAttempt) -> Branches:
    """Return the branches of an attempt."""
    return attempt.part(Branches)


_branch: contextvars.ContextVar[Branch | None] = contextvars.ContextVar("yr_branch", default=None)
# Not a field of the branch: asyncio.to_thread lends the caller's branch to a thread, and both may then run.
running_step: contextvars.ContextVar[StepCall | None] = contextvars.ContextVar("yr_step", default=None)


def current() -> Branch | None:
    """Return the branch of the calling code; ``None`` outside of a task."""
    attempt, branch = attempts.running(), _branch.get()
    if branch and branch.attempt is attempt:
        return branch
    if branch and running_step.get() and interpreter.running_loop() in branch.attempt.loops:
        return None  # background work that a step of an earlier attempt has left on the worker's loop
    if branch and branch.attempt.has_leftovers:
        return branch
    return of(attempt).root if attempt else None


def outside_steps() -> Branch | None:
    """Return the branch of the calling code; ``None`` outside of a task or inside of a step."""
    branch = current()
    return None if branch is None or branch.in_step() else branch


def attempt_of_context() -> RunningAttempt | None:
    """The attempt whose branch the calling code is in, for a process that runs several."""
    branch = _branch.get()
    return branch.attempt if branch else None


def of_context(context: contextvars.Context) -> Branch | None:
    """Return the branch of the code that runs in a context."""
    return context.get(_branch)


def count_callback(context: contextvars.Context) -> None:
    """hot: count a callback for its attempt, unless it is part of a step."""
    if branch := context.get(_branch):
        call = context.get(running_step)
        if not (call and call.runs):
            of(branch.attempt).callbacks += 1


def enter(branch: Branch) -> None:
    """Put the current context in a branch for good."""
    _branch.set(branch)


@contextlib.contextmanager
def within(branch: Branch) -> Iterator[None]:
    """Run a block in a branch."""
    token = _branch.set(branch)
    try:
        yield
    finally:
        _branch.reset(token)


@interpreter.hook("thread.start")
def _start(parent: Branch, start: Any, thread: Any) -> None:
    if type(thread).__module__.startswith("anyio."):  # a pool's thread, which runs each job in its caller's branch
        start(thread)
        return
    branch, run = parent.fork(interpreter.target_of(thread)), thread.run
    branch.blocks_sleep = not thread.daemon

    def run_in_branch() -> None:
        try:
            with within(branch):
                run()
        finally:
            of(branch.attempt).threads.discard(branch)
            vars(thread).pop("run", None)

    thread.run = run_in_branch
    start(thread)
    of(branch.attempt).threads.add(branch)
    if "run" not in vars(thread):
        of(branch.attempt).threads.discard(branch)


def has_threads(attempt: RunningAttempt) -> bool:
    """Return whether the attempt has running threads that may call steps."""
    return any(branch.blocks_sleep for branch in list(of(attempt).threads))
