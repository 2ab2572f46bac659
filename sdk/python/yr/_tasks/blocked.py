"""Tells whether an asyncio task waits only for other code of its attempt. If all do, the attempt may sleep."""

from __future__ import annotations

import asyncio
import functools
import gc
import inspect
from collections.abc import Container, Iterable
from types import FrameType
from typing import Any

from . import branches, loops, modules
from .attempt import Attempt
from .branches import Branch

_TASK_GROUP_EXITS = ("__aexit__", "_aexit")
_PRIMITIVES = (asyncio.Event, asyncio.Lock, asyncio.Semaphore, asyncio.Condition, asyncio.Queue)
_GENERATOR_CALLS = ("async_generator_asend", "async_generator_athrow", "anext_awaitable")
_WITHOUT_IO = ("pydantic_ai", "pydantic_graph")  # libraries whose events only connect their own tasks
_ANYIO_WRAPPERS = ("Event", "EventAdapter", "MemoryObjectReceiveStream", "MemoryObjectSendStream")


@functools.cache
def install_hooks() -> None:
    """Patch asyncio's events, locks and queues to note the attempt that creates them."""
    for primitive in _PRIMITIVES:
        branches.wrap(primitive, "__init__", _note_creator)


def _note_creator(branch: Branch, init: Any, primitive: Any, *args: Any, **kwargs: Any) -> None:
    init(primitive, *args, **kwargs)
    if not branch.in_step():
        primitive._yr_task = branch.attempt.id


def waits_within(attempt: Attempt, task: Any, siblings: Container[Any]) -> bool:
    """Return whether only a timer or one of ``siblings`` can resume an asyncio task; false if that is unknown."""
    awaited = getattr(task, "_fut_waiter", None)
    if awaited is None or awaited.done():
        return False
    if isinstance(awaited, asyncio.Task) or hasattr(awaited, "_children"):
        return _depends_only_on(siblings, awaited)
    if not (frames := _frames(task)):
        return False
    inner = frames[-1]
    if _package(inner) == "anyio":
        return inner.f_code.co_name == "__aexit__"  # of a task group
    if _package(inner) != "asyncio":
        return False
    function, variables = inner.f_code.co_name, inner.f_locals
    if function == "sleep" or function in _TASK_GROUP_EXITS:
        return True
    if function == "wait_for":
        return variables["timeout"] is not None or _depends_only_on(siblings, variables["fut"])
    if function == "_wait":  # of asyncio.wait, or of a subprocess
        return "fs" in variables and _all_depend_on(siblings, variables["fs"])
    is_in_as_completed = any(frame.f_code.co_name == "_wait_for_one" for frame in frames)
    if is_in_as_completed and not all(_depends_only_on(siblings, future) for future in attempt._as_completed):
        return False
    return _is_private(attempt, variables.get("self"), task.get_loop()) and not _is_library_io(frames)


def _depends_only_on(tasks: Container[Any], future: Any) -> bool:
    """Return whether a future is one of the given tasks, or is a ``gather`` or ``shield`` of such futures."""
    if isinstance(future, asyncio.Task):
        return future in tasks
    if hasattr(future, "_children"):
        return _all_depend_on(tasks, future._children)
    for callback, _ in getattr(future, "_callbacks", None) or ():
        if getattr(callback, "__qualname__", "") == "shield.<locals>._outer_done_callback":
            return _depends_only_on(tasks, inspect.getclosurevars(callback).nonlocals.get("inner"))
    return False


def _all_depend_on(tasks: Container[Any], futures: Iterable[Any]) -> bool:
    """Return whether some futures are pending, and only the given tasks can resolve those."""
    pending = [future for future in futures if not future.done()]
    return bool(pending) and all(_depends_only_on(tasks, future) for future in pending)


def _frames(task: Any) -> list[FrameType]:
    """Return the frames of a suspended task, innermost last."""
    frames, awaited = [], task.get_coro()
    while True:
        if type(awaited).__name__ in _GENERATOR_CALLS:  # no attribute leads from such a call to its generator
            awaited = gc.get_referents(awaited)[0]
        elif frame := getattr(awaited, "cr_frame", None) or getattr(awaited, "ag_frame", None):
            frames.append(frame)
            awaited = getattr(awaited, "cr_await", None) or getattr(awaited, "ag_await", None)
        else:
            return frames


def anyio_jobs(loop: asyncio.AbstractEventLoop) -> int:
    """Count the tasks of a loop that wait for a thread of anyio's pool."""
    return sum(_waits_for_anyio_thread(task) for task in asyncio.all_tasks(loop))


def _waits_for_anyio_thread(task: Any) -> bool:
    # Since anyio 4.17, the frames of asyncio.wait follow anyio's.
    functions = [frame.f_code.co_name for frame in _frames(task) if _package(frame) == "anyio"]
    return functions[-1:] == ["run_sync_in_worker_thread"]


def _package(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def _is_private(attempt: Attempt, primitive: Any, loop: asyncio.AbstractEventLoop) -> bool:
    """Return whether neither a thread nor another attempt is expected to release an event, a lock or a queue."""
    if not isinstance(primitive, _PRIMITIVES) or attempt._threads:
        return False
    if getattr(primitive, "_yr_task", None) == attempt.id:
        return True
    return isinstance(primitive, (asyncio.Lock, asyncio.Semaphore)) and not isinstance(loop, loops.SharedLoop)


def _is_library_io(frames: list[FrameType]) -> bool:
    """Return whether a library waits for the event. It may set the event when a socket becomes readable."""
    for frame in reversed(frames):
        if _package(frame) == "anyio" and type(frame.f_locals.get("self")).__name__ in _ANYIO_WRAPPERS:
            if frame.f_code.co_name != "wait":  # a stream in memory
                return False
        elif _package(frame) != "asyncio":
            return _package(frame) not in _WITHOUT_IO and not modules.is_own(frame.f_code.co_filename)
    return False
