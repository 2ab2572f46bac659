"""The only code that patches asyncio and threads, or uses their private names. It knows nothing of durable tasks."""

from __future__ import annotations

import asyncio
import contextvars
import functools
import threading
from concurrent import futures
from typing import Any, Callable, TypeVar

from yr._workloads.tasks.interpreter.blocked import (
    PRIMITIVES,
    Peers as Peers,
    anyio_jobs as anyio_jobs,
    check_version,
    waits_within as waits_within,
)
from yr._workloads.tasks.interpreter.retained import retained as retained
from yr._workloads.tasks.interpreter.tail import only_returns as only_returns
from yr._workloads.tasks.interpreter.timeouts import (
    await_within as await_within,
    call_within as call_within,
    defer_timeout as defer_timeout,
)

F = TypeVar("F", bound=Callable[..., Any])

# The classes and modules that have each patched function. The last part of a key is the function's name.
_OWNERS: dict[str, tuple[Any, ...]] = {
    **dict.fromkeys(("loop.create_task", "loop.call_at", "loop.run_in_executor"), (asyncio.BaseEventLoop,)),
    **dict.fromkeys(("asyncio.wait", "asyncio.as_completed"), (asyncio, asyncio.tasks)),
    **dict.fromkeys(("futures.wait", "futures.as_completed"), (futures, futures._base)),
    **dict.fromkeys(("pool.submit", "pool.shutdown"), (futures.ThreadPoolExecutor,)),
    "asyncio.all_tasks": (asyncio,),
    "primitive.__init__": PRIMITIVES,
    "job.result": (futures.Future,),
    "thread.start": (threading.Thread,),
}
_hooks: dict[str, Callable[..., Any]] = {}
_disabled = threading.local()

WaitResult = futures._base.DoneAndNotDoneFutures
running_loop: Callable[[], asyncio.AbstractEventLoop | None] = asyncio._get_running_loop


def hook(name: str) -> Callable[[F], F]:
    """Register a function that is called as ``hook(caller, original, *args, **kwargs)`` after ``install``."""
    return lambda function: _hooks.setdefault(name, function)  # type: ignore[return-value]


@functools.cache
def install(find_caller: Callable[[], Any], on_callback: Callable[[contextvars.Context], None]) -> None:
    """Patch this process.

    Args:
        find_caller: returns the first argument of a hook, or ``None`` to call the original function.
        on_callback: gets the context of each callback that a loop has queued.
    """
    check_version()
    for name, owners in _OWNERS.items():
        for owner in owners:
            patch(owner, name.partition(".")[2], _hooks[name], find_caller)
    for loop_class in _uvloop_classes():
        for name in ("create_task", "run_in_executor"):
            patch(loop_class, name, _hooks[f"loop.{name}"], find_caller)
        patch(loop_class, "call_later", _call_later, find_caller)
    for loop_class in (asyncio.BaseEventLoop, *_uvloop_classes()):
        for name in ("call_soon", "call_soon_threadsafe"):
            _observe(loop_class, name, on_callback)


@functools.cache
def _uvloop_classes() -> tuple[type, ...]:
    try:
        import uvloop
    except ImportError:
        return ()
    return (uvloop.Loop,)


def _call_later(
    caller: Any, call_later: Any, loop: Any, delay: float, callback: Any, *args: Any, **options: Any
) -> Any:
    """uvloop implements ``call_at`` by ``call_later``, and asyncio does the reverse."""

    def call_at(loop: Any, _: float, *args: Any, **options: Any) -> Any:
        return call_later(loop, delay, *args, **options)

    return _hooks["loop.call_at"](caller, call_at, loop, loop.time() + delay, callback, *args, **options)


def patch(owner: Any, name: str, hook: Callable[..., Any], find_caller: Callable[[], Any]) -> None:
    """Replace one function, as ``install`` does. Actors also use this, for the threads of their methods."""
    original = getattr(owner, name)

    @functools.wraps(original)
    def method(*args: Any, **kwargs: Any) -> Any:
        caller = None if getattr(_disabled, "now", False) else find_caller()
        return hook(caller, original, *args, **kwargs) if caller else original(*args, **kwargs)

    setattr(owner, name, method)


def _observe(loop_class: Any, name: str, on_callback: Callable[[contextvars.Context], None]) -> None:
    original = getattr(loop_class, name)

    def method(loop: Any, callback: Any, *args: Any, context: Any = None) -> Any:
        context = contextvars.copy_context() if context is None else context
        handle = original(loop, callback, *args, context=context)
        on_callback(context)
        return handle

    setattr(loop_class, name, method)


def without_hooks(function: Callable[..., Any], *args: Any) -> Any:
    """Call a function as if nothing were patched."""
    _disabled.now = True
    try:
        return function(*args)
    finally:
        _disabled.now = False


def is_uvloop(loop: asyncio.AbstractEventLoop) -> bool:
    """Return whether a loop is uvloop's, the only one besides asyncio's that is patched."""
    return isinstance(loop, _uvloop_classes())


def has_ready_callbacks(loop: Any) -> bool:
    """Return whether a loop of asyncio has more to run in its next iteration."""
    return bool(loop._ready)


def default_executor(loop: Any, detach: bool = False) -> Any:
    """Return a loop's own thread pool, if it has one. With ``detach``, the loop creates another when it needs one."""
    executor = getattr(loop, "_default_executor", None)
    if executor and detach:
        loop._default_executor = None
    return executor


def target_of(thread: threading.Thread) -> Any:
    """Return the function that a thread will run, or else the thread."""
    return getattr(thread, "_target", None) or thread


def wrap_run(thread: Any, wrapper: Callable[[Callable[[], None]], None]) -> None:
    """Have a thread that has not started call ``wrapper(run)``. It has the attribute ``run`` until it ends."""
    run = thread.run

    def wrapped() -> None:
        try:
            wrapper(run)
        finally:
            vars(thread).pop("run", None)

    thread.run = wrapped


def is_closing(loop: Any) -> bool:
    """Return whether asyncio waits for the threads of a loop's executor to end."""
    return bool(getattr(loop, "_executor_shutdown_called", False))


def simulate_time(loop: Any, now: Callable[[], float], resolution: float, select: Callable[..., Any]) -> None:
    """Give a loop another clock. It then waits by calling ``select(selector, original, timeout)``."""
    first, begun = loop.time(), now()
    loop.time, loop._clock_resolution = lambda: first + (now() - begun), resolution
    loop._selector.select = functools.partial(select, loop._selector, loop._selector.select)
