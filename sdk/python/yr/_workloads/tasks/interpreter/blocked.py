"""Tells whether an asyncio task waits only for other code of its attempt. If all do, the attempt may sleep."""

from __future__ import annotations

import asyncio
import gc
import inspect
import sys
from collections.abc import Container, Iterable
from concurrent.futures import ThreadPoolExecutor
from types import FrameType
from typing import Any, Callable, NamedTuple

from yr._base import modules
from yr.exception import YRRuntimeError

_NEWEST_TESTED = (3, 15)
_TASK_GROUP_EXITS = ("__aexit__", "_aexit")
PRIMITIVES = (asyncio.Event, asyncio.Lock, asyncio.Semaphore, asyncio.Condition, asyncio.Queue)
_GENERATOR_CALLS = ("async_generator_asend", "async_generator_athrow", "anext_awaitable")
_WITHOUT_IO = ("pydantic_ai", "pydantic_graph")  # libraries whose events only connect their own tasks
_ANYIO_WRAPPERS = ("Event", "EventAdapter", "MemoryObjectReceiveStream", "MemoryObjectSendStream")


class Peers(NamedTuple):
    """The asyncio objects of one attempt."""

    tasks: Container[Any]
    as_completed: Iterable[Any]  # pending futures that were passed to asyncio.as_completed, except tasks
    is_private: Callable[[Any], bool]  # whether only these tasks can release an event, a lock or a queue


def check_version() -> None:
    """Raise if this Python is untested, and the waits of its asyncio are not recognized."""
    if sys.implementation.name == "cpython" and sys.version_info[:2] <= _NEWEST_TESTED:
        return
    with ThreadPoolExecutor(1) as pool:  # the caller's thread may have a running loop
        if error := pool.submit(asyncio.run, _probe()).exception():
            text = "tasks cannot inspect the asyncio of Python {}; upgrade yr, or use CPython 3.9 to {}.{}"
            raise YRRuntimeError(text.format(sys.version.split()[0], *_NEWEST_TESTED)) from error


async def _probe() -> None:
    inner, foreign = asyncio.create_task(asyncio.Event().wait()), asyncio.Future[None]()
    awaited: list[Any] = [asyncio.gather(inner, return_exceptions=True), asyncio.shield(inner), foreign]
    tasks = [inner, *(asyncio.create_task(asyncio.wait([one])) for one in awaited)]
    await asyncio.sleep(0)
    if [waits_within(task, Peers(tasks, (), bool)) for task in tasks] != [True, True, True, False]:
        raise LookupError("the private attributes of asyncio's tasks have changed")


def waits_within(task: Any, peers: Peers) -> bool:
    """Return whether only a timer or one of its peers can resume an asyncio task; false if that is unknown."""
    awaited = getattr(task, "_fut_waiter", None)
    if awaited is None or awaited.done():
        return False
    if isinstance(awaited, asyncio.Task) or hasattr(awaited, "_children"):
        return _depends_only_on(peers.tasks, awaited)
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
        return variables["timeout"] is not None or _depends_only_on(peers.tasks, variables["fut"])
    if function == "_wait":  # of asyncio.wait, or of a subprocess
        return "fs" in variables and _all_depend_on(peers.tasks, variables["fs"])
    is_in_as_completed = any(frame.f_code.co_name == "_wait_for_one" for frame in frames)
    if is_in_as_completed and not all(_depends_only_on(peers.tasks, future) for future in peers.as_completed):
        return False
    primitive = variables.get("self")
    return isinstance(primitive, PRIMITIVES) and peers.is_private(primitive) and not _is_library_io(frames)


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


def _is_library_io(frames: list[FrameType]) -> bool:
    """Return whether a library waits for the event. It may set the event when a socket becomes readable."""
    for frame in reversed(frames):
        if _package(frame) == "anyio" and type(frame.f_locals.get("self")).__name__ in _ANYIO_WRAPPERS:
            if frame.f_code.co_name != "wait":  # a stream in memory
                return False
        elif _package(frame) != "asyncio":
            return _package(frame) not in _WITHOUT_IO and not modules.is_own(frame.f_code.co_filename)
    return False
