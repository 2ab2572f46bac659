"""The event loop that outlives a worker's attempts, and which of its asyncio tasks belong to which attempt."""

from __future__ import annotations

import asyncio
import functools
import sys
import zlib
from collections.abc import Coroutine
from typing import Any

from . import branches, modules
from .attempt import Attempt
from .branches import Branch
from .journal import FAILED, SUCCEEDED

THREAD_POLL_INTERVAL = 0.005  # seconds
_all_tasks = asyncio.all_tasks


class SharedLoop(asyncio.SelectorEventLoop):
    """A loop of many attempts. It counts each attempt's callbacks, so that no sequencer has to scan them all."""

    def call_soon(self, callback: Any, *args: Any, context: Any = None) -> asyncio.Handle:  # type: ignore[override]
        """hot: schedule a callback, and count it."""
        return _counted(super().call_soon(callback, *args, context=context))

    def call_soon_threadsafe(  # type: ignore[override]
        self, callback: Any, *args: Any, context: Any = None
    ) -> asyncio.Handle:
        """Schedule a callback from another thread, and count it."""
        return _counted(super().call_soon_threadsafe(callback, *args, context=context))


def _counted(handle: Any) -> asyncio.Handle:
    """Count a callback for its attempt, unless it is part of a step."""
    if branch := branches.of_context(handle._context):
        call = handle._context.get(branches.running_step)
        if not (call and call.runs):
            branch.attempt._callbacks += 1
    return handle  # type: ignore[no-any-return]


class Task(asyncio.Task):  # type: ignore[type-arg]
    """An asyncio task whose hash is the same in every replay. So is the order of a set, as from ``asyncio.wait``."""

    def __init__(self, branch: Branch, /, *args: Any, **options: Any) -> None:
        self._hash = _stable_hash(branch, "")
        super().__init__(*args, **options)

    def __hash__(self) -> int:
        return self._hash


class Future(asyncio.Future):  # type: ignore[type-arg]
    """Like ``Task``, for the job of an executor."""

    def __init__(self, branch: Branch, label: str) -> None:
        self._hash = _stable_hash(branch, label)
        super().__init__()

    def __hash__(self) -> int:
        return self._hash


def _stable_hash(branch: Branch, label: str) -> int:
    return zlib.crc32(f"{branch.attempt.id}{branch.path}{label}".encode(errors="replace"))


@functools.cache
def install_hooks() -> None:
    """Patch asyncio, so that each of its tasks is a branch of one attempt."""
    branches.wrap(asyncio.BaseEventLoop, "create_task", _create_task)
    branches.wrap(asyncio, "all_tasks", _visible_tasks)
    for module in (asyncio, asyncio.tasks):
        branches.wrap(module, "as_completed", _as_completed)
        branches.wrap(module, "wait", _wait)


def _create_task(parent: Branch, create: Any, loop: Any, /, coro: Any, **options: Any) -> Any:
    branch, step = parent.fork(coro), branches.running_step.get() or parent.call
    is_shared, context = isinstance(loop, SharedLoop), options.get("context")
    if is_shared and context is not None and not branches.of_context(context):
        context.run(branches.enter, branch)
    with branches.within(branch):  # the task copies the context
        if step or loop.get_task_factory() or loop.is_closed():
            task = create(loop, coro, **options)
        else:
            task = Task(branch, coro, loop=loop, **options)
    task._yr_step = step
    if is_shared:
        parent.attempt._tasks[task] = None
        task.add_done_callback(parent.attempt._tasks.pop)
    return task


def _visible_tasks(branch: Branch, all_tasks: Any, loop: Any = None) -> Any:
    """Hide the asyncio tasks of other attempts from the user's code, which may cancel all that it sees."""
    if not modules.is_own(sys._getframe(2).f_code.co_filename):
        return all_tasks(loop)
    return set(sorted(tasks_of(branch.attempt, loop or asyncio.get_running_loop()), key=hash))


def _as_completed(branch: Branch, as_completed: Any, awaitables: Any, **options: Any) -> Any:
    """Make the tasks in the given order. asyncio uses that of a set, which would name branches at random."""
    if branches.running_loop() and not asyncio.isfuture(awaitables):
        awaitables = [asyncio.ensure_future(one) for one in dict.fromkeys(awaitables)]
        for future in awaitables:
            if not isinstance(future, asyncio.Task):
                branch.attempt._as_completed.add(future)
                future.add_done_callback(branch.attempt._as_completed.discard)
    return as_completed(awaitables, **options)


class _OrderedSet(set):  # type: ignore[type-arg]
    """A set that yields its members in a given order, and later additions last."""

    def __init__(self, members: Any, positions: dict[Any, int]) -> None:
        super().__init__(members)
        self._positions = positions

    def __iter__(self) -> Any:
        return iter(sorted(super().__iter__(), key=lambda one: self._positions.get(one, len(self._positions))))

    def pop(self) -> Any:
        for first in self:
            self.remove(first)
            return first
        return super().pop()


def _wait(_: Branch, wait: Any, fs: Any, **options: Any) -> Any:
    """Keep the given order if a future is hashed by its address, as those of ``gather`` and ``shield`` are."""
    if not isinstance(fs, (list, tuple, _OrderedSet)) or all(isinstance(one, (Task, Future)) for one in fs):
        return wait(fs, **options)

    @functools.wraps(wait)  # the name may become that of a branch
    async def ordered() -> Any:
        positions = {one: position for position, one in enumerate(fs)}
        return tuple(_OrderedSet(part, positions) for part in await wait(fs, **options))

    return ordered()


def tasks_of(attempt: Attempt, loop: asyncio.AbstractEventLoop) -> list[asyncio.Task[Any]]:
    """Return an attempt's unfinished asyncio tasks on a loop."""
    if isinstance(loop, SharedLoop):
        return [task for task in attempt._tasks if not task.done()]
    return [task for task in _all_tasks(loop) if not (step := _step_of(task)) or step.attempt is attempt]


def _step_of(task: asyncio.Task[Any]) -> Any:
    return getattr(task, "_yr_step", None)


def tasks_to_cancel(attempt: Attempt, loop: asyncio.AbstractEventLoop) -> list[asyncio.Task[Any]]:
    """Return the asyncio tasks that end with an attempt.

    Those that a step has started stay unless the step was interrupted, because connection pools need them.
    """
    return [
        task
        for task in tasks_of(attempt, loop)
        if not (step := _step_of(task)) or not (step.runs or step.record.outcome in (SUCCEEDED, FAILED))
    ]


async def drain(attempt: Attempt) -> None:
    """End what an attempt has left on the running loop, as ``asyncio.run`` does before it closes its loop."""
    loop, own = asyncio.get_running_loop(), asyncio.current_task()
    while left := [task for task in tasks_to_cancel(attempt, loop) if task is not own]:
        for task in left:
            task.cancel()
        await asyncio.wait(left)
    while any(branch.in_default_executor for branch in list(attempt._threads)):
        await asyncio.sleep(THREAD_POLL_INTERVAL)
    if sequencer := attempt._sequencers.get(loop):
        sequencer.cancel_timers()


def run(loop: asyncio.AbstractEventLoop, attempt: Attempt, coroutine: Coroutine[Any, Any, Any]) -> Any:
    """Like ``asyncio.run``, on a loop that stays open."""
    asyncio.set_event_loop(loop)
    try:
        return _complete(loop.create_task(coroutine))
    finally:
        try:
            _complete(branches.without_hooks(loop.create_task, drain(attempt)))
        finally:
            asyncio.set_event_loop(None)
            if executor := getattr(loop, "_default_executor", None):  # its threads keep context variables
                vars(loop)["_default_executor"] = None
                branches.without_hooks(executor.shutdown, False)


def _complete(task: asyncio.Task[Any]) -> Any:
    while True:
        try:
            return task.get_loop().run_until_complete(task)
        except RuntimeError as e:  # a run that a signal interrupted may have left its request to stop the loop
            if task.done() or "Event loop stopped" not in str(e):
                raise
