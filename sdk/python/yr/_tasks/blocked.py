"""Tells whether an asyncio task waits only for other code of its attempt. If all do, the attempt may sleep."""

from __future__ import annotations

import asyncio
import functools
import gc
from collections.abc import Container
from types import FrameType
from typing import Any

from . import branches, loops, modules
from .attempt import Attempt
from .branches import Branch

_JOINS = ("_wait", "_wait_for_one", "__aexit__", "_aexit")  # where asyncio waits for its own tasks
_TIMED = ("sleep", "wait_for")  # where asyncio waits for a timer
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
    if isinstance(awaited, asyncio.Task):
        return awaited in siblings
    if (members := getattr(awaited, "_children", None)) is not None:  # gather
        pending = [member for member in members if not member.done()]
        return bool(pending) and all(member in siblings for member in pending)
    if not (frames := _frames(task)):
        return False
    inner = frames[-1]
    if _package(inner) == "anyio":
        return inner.f_code.co_name == "__aexit__"  # of a task group
    if _package(inner) != "asyncio":
        return False
    if inner.f_code.co_name in (*_JOINS, *_TIMED):
        return True
    return _is_private(attempt, inner.f_locals.get("self"), task.get_loop()) and not _is_library_io(frames)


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
    innermost = [frame for task in asyncio.all_tasks(loop) for frame in _frames(task)[-1:]]
    return sum(frame.f_code.co_name == "run_sync_in_worker_thread" for frame in innermost)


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
