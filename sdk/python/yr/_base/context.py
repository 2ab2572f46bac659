"""Whom the calling code works for, and what becomes of that in another thread or process.

No other module keeps such state. "Context" in sdk/python/DESIGN.md has the table that this file implements.
"""

from __future__ import annotations

import os
import sys
import threading
from contextvars import ContextVar
from typing import Any, Callable, Generic, TypeVar

T = TypeVar("T")

_ACTORS_VARIABLE = "YR_BELOW_ACTORS"  # set in the descendants of a worker that runs actors
_PREFIX_VARIABLE = "YR_RELEASE_PREFIX"  # the sys.prefix of a release's worker
_CONFIG_KEY = "yr"  # in the settings that multiprocessing copies to each child

# ---- the program

edition = ""  # fixed from yr.init to yr.finalize, and in a worker
# The edition and the tenant that code has named. They are plain tuples, so that a child need not import yr.
_named: tuple[str, str] | None = None  # by this process's yr.init
_parents: tuple[str, str] | None = None  # by an ancestor's; None until it is known


def name_for_children(named_edition: str, named_tenant: str) -> None:
    """Pass the arguments of ``yr.init`` on to the children that this process forks or ``multiprocessing`` starts.

    Empty arguments pass on what this process has inherited. An environment variable would also reach unrelated
    programs, and would miss the children of a fork server that is already running.
    """
    global _named, _parents
    _parents = of_parent()
    if named_edition or named_tenant or _named:
        import multiprocessing

        _named = named_edition or _parents[0], named_tenant or _parents[1]
        vars(multiprocessing.current_process())["_config"][_CONFIG_KEY] = _named


def of_parent() -> tuple[str, str]:
    """Return the edition and the tenant that an ancestor has named. Each may be empty."""
    if _parents is not None:
        return _parents
    # A spawned child gets its settings only after it has imported the main script, so this is not cached.
    process = sys.modules.get("multiprocessing.process")
    config = getattr(getattr(process, "_current_process", None), "_config", {})
    return config.get(_CONFIG_KEY, ("", ""))  # type: ignore[no-any-return]


# ---- the release; workloads/parts sets its variables


def application() -> str:
    """Return the application's name, or "". A script may set it to use the deployed tasks and actors."""
    return os.environ.get("YR_APPLICATION", "")


def in_release() -> bool:
    """Return whether this process is a worker of an application's release, or was started by one."""
    return "YR_RELEASE_SEQUENCE" in os.environ


def release_sequence() -> int:
    """Return the number by which a worker finds the tasks of its own release; 0 means the current release."""
    return int(os.environ.get("YR_RELEASE_SEQUENCE") or 0)


def pass_release_on() -> None:
    """Let the programs that this worker starts with its own interpreter give the release to their workers."""
    os.environ[_PREFIX_VARIABLE] = sys.prefix


def worker_with_release() -> str:
    """Return the ID of the worker whose release this program's workers get, or ""."""
    return worker_id() if os.environ.get(_PREFIX_VARIABLE) == sys.prefix else ""


def worker_id() -> str:
    """Return the ID of the worker that this process is, or was started by; otherwise ""."""
    return os.environ.get("YR_RUNTIME_ID", "").removeprefix("runtime-")


# ---- the worker

is_worker = False
is_forked_from_worker = False  # it has a copy of the worker's task or call, which it must not continue
hosts_actors = False  # this worker runs the methods of actors
is_below_actors = _ACTORS_VARIABLE in os.environ  # such a worker has started this process


def become_worker() -> None:
    """Note that this process is a worker, whatever has started its node."""
    global is_worker, is_below_actors
    is_worker, is_below_actors = True, False


def host_actors() -> None:
    """Note that this worker runs the methods of actors from now on."""
    global hosts_actors
    hosts_actors, os.environ[_ACTORS_VARIABLE] = True, "1"


# ---- the turn of an actor, or the step of a task

turn: ContextVar[Any] = ContextVar("yr_actor_turn", default=None)  # an actors._calls.RunningCall
message: ContextVar[Any] = ContextVar("yr_message")  # the idempotency.Scope of the turn's requests
in_thread: ContextVar[bool] = ContextVar("yr_in_thread", default=False)  # the turn's method has passed work to it
# The items of other turns that such a thread holds, as the queue's ID and that turn. With any, it belongs to no turn.
foreign_items: ContextVar[tuple[tuple[int, Any], ...]] = ContextVar("yr_foreign_items", default=())
_thread = threading.local()  # ``job`` identifies the run of a bound function, also if that enters another context
branch: ContextVar[Any] = ContextVar("yr_branch", default=None)  # a tasks.steps.branches.Branch
step: ContextVar[Any] = ContextVar("yr_step", default=None)  # a tasks.steps.branches.StepCall


def bind_to_turn(function: Callable[..., T], running: Any, others: dict[ContextVar[Any], Any]) -> Callable[..., T]:
    """Return a function that is part of the calling code's turn in any thread, and leaves that thread as it was."""
    values = {turn: running, message: message.get(None), in_thread: True, foreign_items: foreign_items.get()}
    values.update(others)

    def run(*args: Any, **kwargs: Any) -> T:
        tokens = [variable.set(value) for variable, value in values.items()]
        outer, _thread.job = getattr(_thread, "job", None), object()
        try:
            return function(*args, **kwargs)
        finally:
            _thread.job = outer
            for token in tokens:
                token.var.reset(token)

    return run


def caller() -> object:
    """Return the asyncio task, the job or the thread of the calling code. The requests of one caller have an order."""
    asyncio = sys.modules.get("asyncio.tasks")
    if asyncio and (loop := asyncio.events._get_running_loop()) and (task := asyncio.current_task(loop)):
        return task
    return getattr(_thread, "job", None) or threading.get_ident()


# ---- forks


class PerProcess(Generic[T]):
    """A value that each process creates for itself at its first use, such as a pool of threads or of connections.

    A forked child keeps its parent's value without using it, because a finalizer could affect the parent.
    """

    def __init__(self, create: Callable[[], T]) -> None:
        self._create = create
        self._values: dict[int, T] = {}  # by process ID, which also tells of a fork that has run no hooks

    def get(self) -> T:
        """hot: return this process's value. Racing threads may each create one, but all get the same."""
        pid = os.getpid()
        return self._values[pid] if pid in self._values else self._values.setdefault(pid, self._create())


def _after_fork_in_child() -> None:
    global _parents, is_worker, is_forked_from_worker, hosts_actors, is_below_actors
    _parents = _named or _parents
    if is_worker:
        is_worker, is_forked_from_worker = False, True
        hosts_actors, is_below_actors = False, hosts_actors
        turn.set(None)
        message.set(None)


os.register_at_fork(after_in_child=_after_fork_in_child)
