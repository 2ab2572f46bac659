"""``Pool``: the standard library's pool, whose processes are actors."""

from __future__ import annotations

import functools
import itertools
import os
import threading
from collections import deque
from collections.abc import Iterable
from multiprocessing import TimeoutError as TimeoutError  # noqa: A004
from multiprocessing.pool import AsyncResult as AsyncResult, IMapIterator, ThreadPool
from typing import Any, Callable

from yr.ray import _session
from yr.ray._cluster import cluster_resources
from yr.ray._objects import get
from yr.ray._strict import follows_ray, is_strict
from yr.ray._unsupported import refuse_arguments
from yr.ray.actor import ActorClass, ActorHandle, kill
from yr.ray.exceptions import ActorDiedError, RayTaskError

__path__: list[str] = []  # Ray's back end for joblib needs the submodule ``pool`` of the installed Ray


class PoolTaskError(Exception):
    """In strict mode, ``imap`` gives this in place of the result of a call that has raised ``underlying``."""

    def __init__(self, underlying: Exception) -> None:
        super().__init__(underlying)
        self.underlying = underlying


class _PoolActor:
    def __init__(self, initializer: Callable[..., Any] | None, initargs: tuple[Any, ...]) -> None:
        if initializer is not None:
            initializer(*initargs)

    def run(self, function: Callable[..., Any], args: Any, kwargs: Any) -> Any:
        return function(*args, **kwargs)


_ACTOR_CLASS = ActorClass(_PoolActor, {"num_cpus": 0})
_TERMINATED = "the pool was terminated before this work had finished"


class _Actors:
    """One actor for each thread of a pool."""

    def __init__(self, start: Callable[[], ActorHandle], count: int, max_tasks: int | None) -> None:
        self._start, self._max_tasks = start, max_tasks
        self._lock = threading.Lock()  # protects the fields below
        self._by_thread: dict[int, tuple[ActorHandle, int]] = {}  # with the number of tasks that the actor was given
        self._unused = [start() for _ in range(count)]  # started at once, so that their initializers run
        self._killed = False
        if follows_ray("a pool does not wait for its initializers, and its `imap` raises the errors of items"):
            get([actor.__ray_ready__.remote() for actor in self._unused])

    def run(self, function: Callable[..., Any], args: Any, kwargs: Any) -> Any:
        with self._lock:
            if self._killed:
                raise ActorDiedError(_TERMINATED)
            actor, tasks = self._by_thread.get(threading.get_ident(), (None, 0))
            if actor is None or tasks == self._max_tasks:
                actor, tasks = self._unused.pop() if self._unused else self._start(), 0
            self._by_thread[threading.get_ident()] = actor, tasks + 1
        try:
            return get(actor.run.remote(function, args, kwargs))
        except RayTaskError as e:
            raise e.cause from e

    def kill(self) -> None:
        with self._lock:
            self._killed = True
        actors = [*self._unused, *(actor for actor, _ in self._by_thread.values())]
        for actor in actors if _session.is_initialized() else ():
            kill(actor)

    def release(self) -> None:
        self._by_thread.clear()
        self._unused.clear()


def _map_chunk(function: Callable[[Any], Any], returns_errors: bool, chunk: list[Any]) -> list[Any]:
    results = []
    for item in chunk:
        try:
            results.append(function(item))
        except Exception as e:
            if not returns_errors:
                raise
            results.append(PoolTaskError(e))
    return results


class _Results:
    """The iterator of ``imap``. The standard library's has no ``next(timeout)`` if a chunk has several items."""

    def __init__(self, imap: Any, function: Callable[[Any], Any], iterable: Iterable[Any], chunksize: int) -> None:
        if chunksize < 1:
            raise ValueError(f"chunksize must be at least 1, but is {chunksize}")
        items = iter(iterable)
        chunks = iter(lambda: list(itertools.islice(items, chunksize)), [])
        self._chunks: IMapIterator[list[Any]] = imap(functools.partial(_map_chunk, function, is_strict()), chunks)
        self._ready: deque[Any] = deque()

    def __iter__(self) -> _Results:
        return self

    def __next__(self, timeout: float | None = None) -> Any:
        """Return the next result, or raise ``TimeoutError`` after ``timeout`` seconds."""
        if not self._ready:
            self._ready.extend(self._chunks.next(timeout))
        return self._ready.popleft()

    next = __next__


class Pool(ThreadPool):
    """A ``multiprocessing.Pool`` that runs in the cluster, by default with one process for each of its CPUs.

    The standard library splits the work and collects the results. Each of its threads passes chunks to an actor.
    """

    _state = "INIT"  # read by the base's __del__, also when the constructor has raised

    def __init__(
        self,
        processes: int | None = None,
        initializer: Callable[..., Any] | None = None,
        initargs: Iterable[Any] | None = None,
        maxtasksperchild: int | None = None,
        context: Any = None,
        ray_address: str | None = None,
        ray_remote_args: dict[str, Any] | None = None,
    ) -> None:
        refuse_arguments("Pool", {"context": context})
        if processes is not None and processes < 1:
            raise ValueError(f"a pool needs at least one process, but processes is {processes}")
        if not _session.is_initialized():
            _session.init(ray_address, num_cpus=None if ray_address or os.environ.get("RAY_ADDRESS") else processes)
        cpus = max(1, int(cluster_resources().get("CPU", 0)))
        if processes and processes > cpus:
            raise ValueError(f"a pool of {processes} processes is too large for a cluster with {cpus} CPUs")
        actor_class = _ACTOR_CLASS.options(**{"scheduling_strategy": "SPREAD", **(ray_remote_args or {})})
        arguments = tuple(initargs or ())
        self._actors = _Actors(lambda: actor_class.remote(initializer, arguments), processes or cpus, maxtasksperchild)
        super().__init__(processes or cpus)

    def _setup_queues(self) -> None:
        super()._setup_queues()  # type: ignore[misc]
        put, run = self._inqueue.put, self._actors.run  # type: ignore[attr-defined]
        # A task is (job, index, function, args, kwargs), and None stops a thread.
        self._quick_put = lambda task: put(task and (*task[:2], run, task[2:], {}))

    def imap(self, func: Callable[[Any], Any], iterable: Iterable[Any], chunksize: int | None = 1) -> Any:
        """Return an iterator of the results, in the order of the items."""
        return _Results(super().imap, func, iterable, 1 if chunksize is None else chunksize)

    def imap_unordered(self, func: Callable[[Any], Any], iterable: Iterable[Any], chunksize: int | None = 1) -> Any:
        """Return an iterator of the results, in the order in which their chunks finish."""
        return _Results(super().imap_unordered, func, iterable, 1 if chunksize is None else chunksize)

    def terminate(self) -> None:
        """Kill the processes. Each unfinished ``AsyncResult`` fails, without its callbacks."""
        super().terminate()
        self._actors.kill()
        for result in list(self._cache.values()):  # type: ignore[attr-defined]
            if isinstance(result, AsyncResult):
                vars(result).update(_success=False, _value=ActorDiedError(_TERMINATED))
                result._event.set()  # type: ignore[attr-defined]

    def join(self) -> None:
        """Wait for the work of a closed pool, and end its processes."""
        super().join()
        self._actors.release()
