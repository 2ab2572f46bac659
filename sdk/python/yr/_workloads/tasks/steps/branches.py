"""Where in an attempt a step is called. Each thread, job of an executor and asyncio task is a named branch."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import threading
from collections.abc import Iterator
from typing import Any, Callable

from yr._base import context as _context
from yr._workloads.tasks import interpreter
from yr._workloads.tasks.data.journal import Record
from yr._workloads.tasks.steps import attempt as attempts
from yr._workloads.tasks.steps.attempt import RunningAttempt


class StepCall:
    """What a branch knows of the call of a step."""

    attempt: RunningAttempt
    record: Record
    runs = False  # the step's code is running
    in_transaction = False  # the step owns a database transaction, whose rollback would falsify nested records
    opens_client = False  # the threads and asyncio tasks that the step starts belong to no attempt
    forks: dict[str, int]  # how many branches the current try has created, by path and function; new in each try


class Branch:
    """A thread, job or asyncio task. Its path has the function name and ordinal of each branch from the root down."""

    def __init__(self, attempt: RunningAttempt, path: str = "") -> None:
        self.attempt, self.path = attempt, path
        self.call: StepCall | None = None  # the step that created the branch
        self.stop_raised = False  # the stop exception was raised in this branch
        self.blocks_sleep = False  # its thread keeps the attempt from sleeping
        self.in_default_executor = False  # the end of a coroutine function waits for such a job
        self.path_in_call = ""  # like ``path``, from the beginning of that step's try
        self.parent: Branch | None = None  # for an asyncio task or a job
        self.detached = False  # it serves a client that outlives the attempt, so the hooks ignore it
        self.foreign = False  # it has been detached from the start, so its code is outside of any task
        self._try: dict[str, int] = {}
        self._made: dict[str, int] = {}

    def fork(self, function: Any) -> Branch:
        """Create a child branch that runs a function."""
        if step := self.step():  # a replayed step does not create the branch again, so it takes no ordinal
            child = Branch(self.attempt, self.path)
            child.call, child.detached, child.foreign = step, step.opens_client, step.opens_client
            if self.attempt.nested_steps:
                name, child._try = self.path_in(step) + _name(function), self.try_in(step)
                child._try[name] = number = child._try.get(name, 0) + 1
                child.path_in_call = f"{name} {number}/"
            return child
        child = Branch(self.attempt, f"{self.path}{self.label(function)}/")
        if journal := self.attempt.journal:
            journal.forked[child.path] = journal.position
        return child

    def path_in(self, step: StepCall | None) -> str:
        """Return the branch's path within a step, or within the task."""
        if step is None:
            return self.path
        branch = self._or_its_job(step)
        return branch.path_in_call if branch.call is step else ""

    def try_in(self, step: StepCall) -> dict[str, int]:
        """Return the ``forks`` of the step's try that the calling code belongs to."""
        branch = self._or_its_job(step)
        return branch._try if branch.call is step else step.forks

    def _or_its_job(self, step: StepCall) -> Branch:
        job: Branch | None = getattr(in_thread, "job", None)  # asyncio.to_thread lends its caller's branch to the job
        return job if job and job.parent is self and job.call is step else self

    def label(self, function: Any, kind: str = "") -> str:
        """Name the next use of a function in this branch."""
        name = kind + _name(function)
        self._made[name] = number = self._made.get(name, 0) + 1
        return f"{name} {number}"

    def is_sequential(self) -> bool:
        """Return whether the branch has started no other branch, timer or job."""
        return not self._made

    def step(self) -> StepCall | None:
        """The step that the calling code is part of. Without nested steps, only a running one counts."""
        call = running_step.get() or self.call
        return call if call is not None and (call.runs or self.attempt.nested_steps) else None

    def in_step(self) -> bool:
        """Return whether the calling code is that of a step."""
        return self.step() is not None


def _name(function: Any) -> str:
    return getattr(function, "__qualname__", type(function).__name__)


class Branches:
    """The branches of one attempt."""

    def __init__(self, attempt: RunningAttempt) -> None:
        self.root = Branch(attempt)
        self.threads: set[Branch] = set()  # the running threads and jobs
        self.tasks: dict[asyncio.Task[Any], Branch] = {}  # the unfinished asyncio tasks, oldest first
        self.as_completed: set[Any] = set()  # see interpreter.Peers
        self.callbacks = 0  # how many the loops have queued for code outside of steps


def of(attempt: RunningAttempt) -> Branches:
    """Return the branches of an attempt."""
    return attempt.part(Branches)


_branch: contextvars.ContextVar[Branch | None] = _context.branch
# Not a field of the branch: asyncio.to_thread lends the caller's branch to a thread, and both may then run.
running_step: contextvars.ContextVar[StepCall | None] = _context.step
in_thread = threading.local()  # ``job`` is the branch of the job that a pool's thread runs


def current() -> Branch | None:
    """Return the branch of the calling code; ``None`` outside of a task."""
    attempt, branch = attempts.running(), _branch.get()
    if branch and branch.detached:
        return None if branch.foreign else branch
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


def recording() -> Branch | None:
    """Like ``outside_steps``, but also return the branch inside of a step whose nested calls are recorded."""
    if (branch := current()) and (step := branch.step()):
        return branch if branch.attempt.nested_steps and not step.in_transaction else None
    return branch


def hooked() -> Branch | None:
    """Return the branch for which the hooks of asyncio and threads act."""
    branch = current()
    return None if branch is None or branch.detached else branch


def attempt_of_context() -> RunningAttempt | None:
    """The attempt whose branch the calling code is in, for a process that runs several."""
    branch = _branch.get()
    return branch.attempt if branch else None


def of_context(context: contextvars.Context) -> Branch | None:
    """Return the branch of the code that runs in a context."""
    return context.get(_branch)


def count_callback(context: contextvars.Context) -> None:
    """hot: count a callback for its attempt, unless it is part of a step without nested calls."""
    if (branch := context.get(_branch)) and not branch.detached:
        call = context.get(running_step)
        if not (call and call.runs) or call.record.encloses:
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
    branch = parent.fork(interpreter.target_of(thread))
    branch.blocks_sleep = not (thread.daemon or branch.detached)

    def run_in_branch(run: Callable[[], None]) -> None:
        try:
            with within(branch):
                run()
        finally:
            of(branch.attempt).threads.discard(branch)

    interpreter.wrap_run(thread, run_in_branch)
    start(thread)
    of(branch.attempt).threads.add(branch)
    if branch.detached or "run" not in vars(thread):
        of(branch.attempt).threads.discard(branch)


def has_threads(attempt: RunningAttempt) -> bool:
    """Return whether the attempt has running threads that may call steps."""
    return any(branch.blocks_sleep for branch in list(of(attempt).threads))
