"""Tracks which asyncio tasks belong to which attempt, since an event loop outlives a worker's attempts."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import sys
import zlib
from collections.abc import Container
from typing import Any

from yr._base import modules
from yr._workloads.tasks import interpreter
from yr._workloads.tasks.data.journal import FAILED, SUCCEEDED
from yr._workloads.tasks.steps import branches
from yr._workloads.tasks.steps.attempt import RunningAttempt
from yr._workloads.tasks.steps.branches import Branch
from yr._workloads.tasks.steps.calls import steps_of

_all_tasks = asyncio.all_tasks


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


def is_tracked(attempt: RunningAttempt, loop: Any) -> bool:
    """Return whether an attempt knows the tasks and timers of a loop. A journal must keep the names of its branches."""
    if isinstance(loop, asyncio.BaseEventLoop):
        return True
    return interpreter.is_uvloop(loop) and steps_of(attempt).journal.tracks_uvloop


@interpreter.hook("loop.create_task")
def _create_task(parent: Branch, create: Any, loop: Any, /, coro: Any, **options: Any) -> Any:
    if not is_tracked(parent.attempt, loop):
        return create(loop, coro, **options)
    branch, step = parent.fork(coro), branches.running_step.get() or parent.call
    branch.parent = parent
    is_shared, context = loop is parent.attempt.host.shared_loop, options.get("context")
    if context is not None and not ((known := branches.of_context(context)) and not known.attempt.finished):
        with contextlib.suppress(RuntimeError):  # the context is in use
            context.run(branches.enter, branch if is_shared or branch.detached else branches.of(parent.attempt).root)
    with branches.within(branch):  # the task copies the context
        if step or loop.get_task_factory() or loop.is_closed():
            task = create(loop, coro, **options)
        else:
            task = Task(branch, coro, loop=loop, **options)
    task._yr_step = step
    if not branch.detached:
        branches.of(parent.attempt).tasks[task] = branch
        task.add_done_callback(branches.of(parent.attempt).tasks.pop)
    return task


@interpreter.hook("asyncio.all_tasks")
def _visible_tasks(branch: Branch, all_tasks: Any, loop: Any = None) -> Any:
    """Hide the asyncio tasks of other attempts from the user's code, which may cancel all that it sees."""
    if not modules.is_own(sys._getframe(2).f_code.co_filename):
        return all_tasks(loop)
    return set(sorted(tasks_of(branch.attempt, loop or asyncio.get_running_loop()), key=hash))


@interpreter.hook("asyncio.as_completed")
def _as_completed(branch: Branch, as_completed: Any, awaitables: Any, **options: Any) -> Any:
    """Make the tasks in the given order. asyncio uses that of a set, which would name branches at random."""
    if interpreter.running_loop() and not asyncio.isfuture(awaitables):
        awaitables = [asyncio.ensure_future(one) for one in dict.fromkeys(awaitables)]
        for future in awaitables:
            if not isinstance(future, asyncio.Task):
                branches.of(branch.attempt).as_completed.add(future)
                future.add_done_callback(branches.of(branch.attempt).as_completed.discard)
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


@interpreter.hook("asyncio.wait")
def _wait(_: Branch, wait: Any, fs: Any, **options: Any) -> Any:
    """Keep the given order if a future is hashed by its address, as those of ``gather`` and ``shield`` are."""
    if not isinstance(fs, (list, tuple, _OrderedSet)) or all(isinstance(one, (Task, Future)) for one in fs):
        return wait(fs, **options)

    @functools.wraps(wait)  # the name may become that of a branch
    async def ordered() -> Any:
        positions = {one: position for position, one in enumerate(fs)}
        return tuple(_OrderedSet(part, positions) for part in await wait(fs, **options))

    return ordered()


def tasks_of(attempt: RunningAttempt, loop: asyncio.AbstractEventLoop) -> list[asyncio.Task[Any]]:
    """Return an attempt's unfinished asyncio tasks on a loop."""
    if not is_tracked(attempt, loop):
        return list(_all_tasks(loop))
    tasks = branches.of(attempt).tasks.copy()
    return [task for task, branch in tasks.items() if task.get_loop() is loop and not (task.done() or branch.detached)]


def _step_of(task: asyncio.Task[Any]) -> Any:
    return getattr(task, "_yr_step", None)


def tasks_to_cancel(attempt: RunningAttempt, loop: asyncio.AbstractEventLoop) -> list[asyncio.Task[Any]]:
    """Return the asyncio tasks that end with an attempt, after detaching those of clients that other attempts may use.

    Those that a step has started stay unless the step was interrupted, because connection pools need them.
    """
    ending = [
        task
        for task in tasks_of(attempt, loop)
        if not (step := _step_of(task)) or not (step.runs or step.record.outcome in (SUCCEEDED, FAILED))
    ]
    known = branches.of(attempt).tasks
    without_steps = [
        task for task in ending if task in known and not known[task].blocks_sleep and task is not attempt.main
    ]
    if without_steps and attempt.host.runner:  # under yr.testing, the loop ends with the attempt
        held = interpreter.retained(without_steps, attempt.host.runner.function)
        for task in without_steps:  # oldest first
            parent = known[task].parent
            known[task].detached = task in held or bool(parent and parent.detached)
    return [task for task in ending if not (task in known and known[task].detached)]


@interpreter.hook("primitive.__init__")
def _note_creator(branch: Branch, init: Any, primitive: Any, *args: Any, **kwargs: Any) -> None:
    init(primitive, *args, **kwargs)
    if not branch.in_step() or branch.attempt.nested_steps:
        primitive._yr_step = branch.step()
        primitive._yr_task = branch.attempt.id


def are_blocked(attempt: RunningAttempt, loop: asyncio.AbstractEventLoop, parked: Container[Any]) -> bool:
    """Return whether all asyncio tasks of an attempt are parked, or wait only for timers and for each other."""
    own, tasks = branches.of(attempt), set(tasks_of(attempt, loop))

    def is_private(primitive: Any) -> bool:
        is_lock = isinstance(primitive, (asyncio.Lock, asyncio.Semaphore))
        step = _step_of(primitive)  # what a finished step has created may be part of a shared client
        is_own = getattr(primitive, "_yr_task", None) == attempt.id and (not step or step.runs)
        return not own.threads and (is_own or (is_lock and loop is not attempt.host.shared_loop))

    peers = interpreter.Peers(tasks, own.as_completed, is_private)
    return all(task in parked or interpreter.waits_within(task, peers) for task in tasks)
