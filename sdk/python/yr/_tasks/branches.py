"""Where in an attempt a step is called. Each thread, job of an executor and asyncio task is a named branch."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import threading
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Callable

from . import attempt as attempts
from .attempt import Attempt

if TYPE_CHECKING:
    from .calls import Call


class Branch:
    """A thread, job or asyncio task. Its path has the function name and ordinal of each branch from the root down."""

    def __init__(self, attempt: Attempt, path: str = "") -> None:
        self.attempt, self.path = attempt, path
        self.call: Call | None = None  # the step that created the branch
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
        if steps := self.attempt._steps:
            steps.journal.forked[child.path] = steps.journal.position
        return child

    def label(self, function: Any, kind: str = "") -> str:
        """Name the next use of a function in this branch."""
        name = kind + getattr(function, "__qualname__", type(function).__name__)
        self._made[name] = number = self._made.get(name, 0) + 1
        return f"{name} {number}"

    def is_sequential(self) -> bool:
        """Return whether the branch has started no other branch, timer or job."""
        return not self._made

    def step(self) -> Call | None:
        """The running step that the calling code is part of."""
        call = running_step.get() or self.call
        return call if call is not None and call.runs else None

    def in_step(self) -> bool:
        """Return whether the calling code is that of a step."""
        return self.step() is not None


_branch: contextvars.ContextVar[Branch | None] = contextvars.ContextVar("yr_branch", default=None)
# Not a field of the branch: asyncio.to_thread lends the caller's branch to a thread, and both may then run.
running_step: contextvars.ContextVar[Call | None] = contextvars.ContextVar("yr_step", default=None)
_hooks_disabled = threading.local()


def current() -> Branch | None:
    """Return the branch of the calling code; ``None`` outside of a task."""
    attempt, branch = attempts.current(), _branch.get()
    if branch and branch.attempt is attempt:
        return branch
    if branch and running_step.get() and running_loop() in branch.attempt._sequencers:
        return None  # background work that a step of an earlier attempt has left on the worker's loop
    if branch and branch.attempt._has_leftovers:
        return branch
    if attempt and not attempt._root:
        attempt._root = Branch(attempt)
    return attempt._root if attempt else None


def outside_steps() -> Branch | None:
    """Return the branch of the calling code; ``None`` outside of a task or inside of a step."""
    branch = current()
    return None if branch is None or branch.in_step() else branch


def attempt_of_context() -> Attempt | None:
    """The attempt whose branch the calling code is in, for a process that runs several."""
    branch = _branch.get()
    return branch.attempt if branch else None


def of_context(context: contextvars.Context) -> Branch | None:
    """Return the branch of the code that runs in a context."""
    return context.get(_branch)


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


@functools.cache
def install_hooks() -> None:
    """Patch threading to create branches, because threads have no stable names."""
    wrap(threading.Thread, "start", _start)


def wrap(cls: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Patch a function or method, so that a task's calls go to ``wrapper(branch, original, *args, **kwargs)``."""
    original = getattr(cls, name)

    @functools.wraps(original)
    def method(*args: Any, **kwargs: Any) -> Any:
        parent = None if getattr(_hooks_disabled, "now", False) else current()
        return wrapper(parent, original, *args, **kwargs) if parent else original(*args, **kwargs)

    setattr(cls, name, method)


def _start(parent: Branch, start: Any, thread: Any) -> None:
    if type(thread).__module__.startswith("anyio."):  # a pool's thread, which runs each job in its caller's branch
        start(thread)
        return
    branch, run = parent.fork(getattr(thread, "_target", None) or thread), thread.run
    branch.blocks_sleep = not thread.daemon

    def run_in_branch() -> None:
        try:
            with within(branch):
                run()
        finally:
            branch.attempt._threads.discard(branch)
            vars(thread).pop("run", None)

    thread.run = run_in_branch
    start(thread)
    branch.attempt._threads.add(branch)
    if "run" not in vars(thread):
        branch.attempt._threads.discard(branch)


def without_hooks(function: Callable[..., Any], *args: Any) -> Any:
    """Call a function without creating branches for the threads that it starts, such as an executor's."""
    _hooks_disabled.now = True
    try:
        return function(*args)
    finally:
        _hooks_disabled.now = False


def has_threads(attempt: Attempt) -> bool:
    """Return whether the attempt has running threads that may call steps."""
    return any(branch.blocks_sleep for branch in list(attempt._threads))


def running_loop() -> asyncio.AbstractEventLoop | None:
    """Return this thread's running event loop, if any."""
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None
