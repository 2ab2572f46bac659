"""Makes the threads, jobs and callbacks that an actor's method starts part of its call.

They get only the context variables of that call. The user's own variables stay with their thread, as without yr.
"""

from __future__ import annotations

import functools
import queue
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from multiprocessing.pool import ThreadPool
from typing import Any, Callable

from yr._base import context, records as _records
from yr._workloads.tasks import interpreter

from ._calls import Effects, RunningCall, running_call

_SDK_THREADS = ("yr-", "batch of ")  # these serve all calls of the process
_MAX_FOREIGN_ITEMS = 8  # earlier ones that a thread remembers, since it may never read their queues again

# The methods of ThreadPool, and the positions of their arguments that the pool calls.
_POOL_METHODS = {
    **{name: {"func": 0} for name in ("apply", "map", "starmap", "imap", "imap_unordered")},
    **{f"{name}_async": {"func": 0, "callback": 3, "error_callback": 4} for name in ("apply", "map", "starmap")},
}
_BLOCKING_METHODS = ("apply", "map", "starmap")


@functools.cache
def install() -> None:
    """Patch this process. Code outside of methods calls the original functions."""
    interpreter.patch(threading.Thread, "start", _start, running_call.get)
    interpreter.patch(ThreadPoolExecutor, "__enter__", _enter, running_call.get)
    interpreter.patch(ThreadPoolExecutor, "submit", _submit, running_call.get)
    interpreter.patch(Future, "add_done_callback", _add_done_callback, running_call.get)
    for name in _POOL_METHODS:
        interpreter.patch(ThreadPool, name, functools.partial(_submit_to_thread_pool, name), running_call.get)
    for cls in queue.Queue, queue.LifoQueue, queue.PriorityQueue:
        if cls.__module__ == "queue":  # gevent's replacements cannot be patched
            interpreter.patch(cls, "_put", _put, running_call.get)
            interpreter.patch(cls, "_get", _get, lambda: True)  # any reader must remove the item's entry


def _bind(call: RunningCall, function: Callable[..., Any], is_awaited: bool = False) -> Callable[..., Any]:
    """Return a function that is part of a call in any thread. ``is_awaited``: the calling code will wait for it."""
    in_thread = RunningCall(call.address, call.chain, call.effects, is_awaited and call.is_awaited)
    return context.bind_to_turn(function, in_thread, {_records.slotted: _records.slotted.get({})})


def _start(call: RunningCall, start: Any, thread: threading.Thread) -> None:
    if not thread.name.startswith(_SDK_THREADS):
        interpreter.wrap_run(thread, _bind(call, lambda run: run()))
    start(thread)


def _enter(call: RunningCall, enter: Any, pool: ThreadPoolExecutor) -> Any:
    if call.is_awaited:  # the end of the block waits for all jobs
        vars(pool)["_yr_awaited_by"] = call.effects
    return enter(pool)


def _submit(call: RunningCall, submit: Any, pool: Any, function: Any, /, *args: Any, **kwargs: Any) -> Any:
    ends_with_loop = pool is interpreter.default_executor(interpreter.running_loop())
    job = _bind(call, function, ends_with_loop or vars(pool).get("_yr_awaited_by") is call.effects)
    # A thread that the pool starts now may serve other calls, so it does not belong to this one.
    return interpreter.without_hooks(submit, pool, functools.partial(job, *args, **kwargs))


def _add_done_callback(call: RunningCall, add: Any, future: Future[Any], fn: Any) -> None:
    add(future, _bind(call, fn))


def _submit_to_thread_pool(name: str, call: RunningCall, submit: Any, pool: Any, /, *args: Any, **kwargs: Any) -> Any:
    positional, is_awaited = list(args), name in _BLOCKING_METHODS
    for parameter, position in _POOL_METHODS[name].items():
        if position < len(args) and args[position] is not None:
            positional[position] = _bind(call, args[position], is_awaited)
        elif kwargs.get(parameter) is not None:
            kwargs[parameter] = _bind(call, kwargs[parameter], is_awaited)
    return submit(pool, *positional, **kwargs)


def _put(call: RunningCall, put: Any, shared: Any, item: Any) -> None:
    """Note whose work an item is. The queue's lock is held, here and in ``_get``."""
    put(shared, item)
    foreign = context.foreign_items.get()
    if (threading.get_ident(), id(shared)) in call.effects.read_queues:
        _set_foreign_item(shared, None)  # the queue is a pool, as of connections, and the item returns to it
    elif foreign or not call.effects.is_closed:
        owner = foreign[-1][1] if foreign else call.effects  # a reply belongs to the method that has asked
        vars(shared).setdefault("_yr_owners", {}).setdefault(id(item), []).append(owner)


def _get(_: bool, get: Any, shared: Any) -> Any:
    """Have a method's thread belong to no method while its last item from a queue is the work of another."""
    item, call = get(shared), running_call.get()
    owner, owners = None, vars(shared).get("_yr_owners")
    if owners and (of_item := owners.get(id(item))):  # one object can be in the queue several times
        owner = of_item.pop(-1 if isinstance(shared, queue.LifoQueue) else 0)
        if not of_item:
            del owners[id(item)]
    if call is not None:
        if not call.effects.is_closed:  # a thread that outlives its method may read any number of queues
            call.effects.read_queues.add((threading.get_ident(), id(shared)))
        _set_foreign_item(shared, None if owner is call.effects else owner)
    return item


def _set_foreign_item(shared: Any, owner: Effects | None) -> None:
    if context.in_thread.get():
        others = tuple(one for one in context.foreign_items.get() if one[0] != id(shared))
        context.foreign_items.set((*others[-_MAX_FOREIGN_ITEMS:], (id(shared), owner)) if owner else others)
