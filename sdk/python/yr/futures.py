"""A cluster as a ``concurrent.futures.Executor``.

    with yr.futures.Executor() as pool:
        print(list(pool.map(pow, range(5), range(5))))
        frame.compute(scheduler=pool)                   # a graph of Dask

Arguments and results travel as they do to a process pool, but through shared memory, and functions may be lambdas.
"""

from __future__ import annotations

import concurrent.futures
import contextlib
import functools
import os
import queue
import threading
from collections import Counter, deque
from concurrent.futures import Future
from typing import Any, Callable, NamedTuple

from yr import apis
from yr._core.encoding.serialization import Faithful
from yr._core.encoding.shared_buffers import SharedBuffers, WithSharedBuffers
from yr._core.services.runtime import Runtime
from yr._programs import nodes as _nodes, pools as _pools
from yr.config import InvokeOptions
from yr.decorator.function_proxy import FunctionProxy
from yr.exception import YRError
from yr.object_ref import ObjectRef
from yr.runtime_holder import global_runtime

__all__ = ["Executor"]

_AHEAD = 2  # calls that are sent for each that the cluster can run, so that no worker waits for its next
_POLL_SECONDS = 0.5  # between checks of whether the session has ended


class _Call(NamedTuple):
    future: Future[Any]
    work: tuple[Callable[..., Any], tuple[Any, ...], dict[str, Any]]


def _run(work: Any) -> Any:
    here = isinstance(work, Faithful)  # local mode pickles nothing
    function, args, kwargs = work.value if here else work
    value = function(*args, **kwargs)
    return value if here else Faithful(value)


class Executor(concurrent.futures.Executor):
    """Runs calls in the workers of a cluster. Calls ``yr.init()`` if the program has not.

    A call can be cancelled until it is sent. What it raises, and why it could not be pickled or run, is the exception
    of its future. The program does not end before its calls have.

    Values arrive as from a process pool: bytes are bytes, and arrays can be written to. An array or bytes of 1 MiB or
    more that many calls carry is in shared memory at most twice.

    Args:
        max_workers: how many calls are under way at most. None is twice the ``capacity``.
        options: of every call. None reserves one core, and waits for it as long as it takes.

    Raises:
        ValueError: ``max_workers`` is below 1.
    """

    def __init__(self, max_workers: int | None = None, options: InvokeOptions | None = None) -> None:
        if max_workers is not None and max_workers < 1:
            raise ValueError(f"invalid max_workers: {max_workers}, please set it to 1 or more, or to None")
        options = options or InvokeOptions(cpu=1000, schedule_timeout_ms=-1)
        self._function = FunctionProxy(_run, options)
        with global_runtime.lock:
            if not apis.is_initialized():
                apis.init()
        self._runtime = global_runtime.get_runtime()
        self._buffers = SharedBuffers(self._runtime.put, apis.get)
        self._held: dict[ObjectRef, list[ObjectRef]] = {}  # the shared buffers of each call that was sent
        self._max_workers = max_workers or _AHEAD * self.capacity  # Dask reads this name
        self._events: queue.SimpleQueue[ObjectRef | None] = queue.SimpleQueue()  # a call has ended; None: look again
        self._lock = threading.Lock()  # protects what follows
        self._waiting: deque[_Call] = deque()
        self._thread: threading.Thread | None = None  # runs as long as there are calls
        self._closed = False
        self._terminated = False

    @property
    def capacity(self) -> int:
        """How many of these calls the cores of the cluster can run at once, with its pools at their maximum."""
        if not isinstance(self._runtime, Runtime):
            return os.cpu_count() or 1  # local mode
        options = self._function.invoke_options
        each = options.cpu or 1000
        by_pool: Counter[str] = Counter()
        for node in _nodes.nodes():
            if node.state == "ready":
                by_pool[node.labels.get(_pools.LABEL, "")] += int(node.capacity.get("CPU", 0) // each)
        for pool in _pools.offers():
            by_pool[pool["name"]] = max(
                by_pool[pool["name"]], pool["max"] * int(pool["resources"].get("CPU", 0) // each)
            )
        return max(1, sum(by_pool.values())) * (options.concurrency or 1)

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Have ``fn(*args, **kwargs)`` run in the cluster; raises ``RuntimeError`` after :meth:`shutdown`."""
        future: Future[Any] = Future()
        with self._lock:
            if self._closed:
                raise RuntimeError("this executor was shut down and takes no more calls; make another one")
            if self._thread is None:
                thread = threading.Thread(target=self._serve, name="yr-executor", daemon=False)
                thread.start()
                self._thread = thread
            self._waiting.append(_Call(future, (fn, args, kwargs)))
        self._events.put(None)
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Take no more calls. The program stays connected to its cluster."""
        with self._lock:
            self._closed = True
            thread, waiting = self._thread, list(self._waiting)
        if cancel_futures:
            for call in waiting:
                call.future.cancel()
        if wait and thread is not None and thread is not threading.current_thread():
            thread.join()

    def terminate_workers(self) -> None:
        """Shut down without waiting: calls that wait are cancelled, and those that run are ended and fail."""
        self.shutdown(wait=False, cancel_futures=True)
        self._terminated = True
        self._events.put(None)

    def _serve(self) -> None:
        sent: dict[ObjectRef, Future[Any]] = {}
        while True:
            while self._waiting and len(sent) < self._max_workers:
                with self._lock:
                    call = self._waiting.popleft()
                self._send(call, sent)
                del call
            if sent:
                for ref in self._ended(sent):
                    self._settle(ref, sent)
                continue
            with self._lock:
                if not self._waiting:
                    self._thread = None
                    return

    def _send(self, call: _Call, sent: dict[ObjectRef, Future[Any]]) -> None:
        if not call.future.set_running_or_notify_cancel():
            return
        try:
            if global_runtime.get_runtime() is not self._runtime:
                raise RuntimeError("yr.finalize was called since this executor was made; make another one")
            work = WithSharedBuffers(call.work, self._buffers)
            ref = self._function.invoke(work)
            self._runtime.when_ready(ref._id, functools.partial(self._events.put, ref))
        except BaseException as e:
            call.future.set_exception(e)
        else:
            sent[ref], self._held[ref] = call.future, work.held

    def _ended(self, sent: dict[ObjectRef, Future[Any]]) -> list[ObjectRef]:
        """Wait for something to happen, and return the calls whose outcome is known then."""
        try:
            with self._runtime.blocked():  # in a worker these calls may need its CPU
                ref = self._events.get(timeout=_POLL_SECONDS)
        except queue.Empty:
            return list(sent) if isinstance(self._runtime, Runtime) and self._runtime.session.dead else []
        if ref is None and self._terminated:
            with contextlib.suppress(YRError):  # the calls have ended with the session
                self._runtime.cancel(list(sent), True, True)
        return [ref] if ref in sent else []

    def _settle(self, ref: ObjectRef, sent: dict[ObjectRef, Future[Any]]) -> None:
        future = sent.pop(ref)
        del self._held[ref]
        try:
            [value] = self._runtime.get([ref], None)
        except BaseException as e:
            future.set_exception(e)
        else:
            future.set_result(value)
