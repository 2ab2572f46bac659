"""Declaring and starting tasks."""

from __future__ import annotations

import asyncio
import contextlib
import os
import typing
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Callable, Generic, TypeVar, overload

from yr import _idempotency
from yr._core import tracing
from yr.exception import YRTypeError, YRValueError

from . import attempt, branches, client, errors, fingerprint, values, variables
from .calls import Call
from .journal import SUCCEEDED
from .origin import Origin, module_of
from .run import Run
from .steps import Exceptions, check_exceptions

R = TypeVar("R")
if TYPE_CHECKING:
    from collections.abc import Coroutine, Generator
    from typing import ParamSpec, Protocol

    P = ParamSpec("P")

    class _Decorator(Protocol):
        @overload
        def __call__(self, function: Callable[P, Coroutine[Any, Any, R]], /) -> Task[P, R]: ...
        @overload
        def __call__(self, function: Callable[P, Generator[Any, Any, Any]], /) -> Task[P, Any]: ...
        @overload
        def __call__(self, function: Callable[P, R], /) -> Task[P, R]: ...

else:
    P = getattr(typing, "ParamSpec", TypeVar)("P")  # Python 3.9 has none

_BATCH, _BATCH_BYTES, _BATCH_VALUES = 250, (256 << 10) - values.INLINE, 8


class Task(Generic[P, R]):
    """A function that can be started durably. ``yr.task`` and ``yr.tasks.find`` make one."""

    def __init__(self, origin: Origin, options: dict[str, Any]) -> None:
        self._origin = origin
        self._options = options

    def __repr__(self) -> str:
        return f"<task {self._origin.name}>"

    def __call__(self, *args: P.args, **kwargs: P.kwargs) -> Any:
        """Call the plain function, here and now."""
        if self._origin.function is None:
            raise YRTypeError(errors.INVALID, message=f"{self} was found by its name; use start()")
        return self._origin.function(*args, **kwargs)

    def options(
        self,
        *,
        key: str | None = None,
        priority: int | None = None,
        delay: float | None = None,
        group: str | None = None,
    ) -> Task[P, R]:
        """Return the same task with options for its starts.

        Args:
            key: a further start with this key returns the first one's run, as long as that is kept.
            priority: -100 to 100; among the waiting tasks of this function the higher one runs first.
            delay: seconds before it may run.
            group: those with the same one, such as a customer's, keep to ``group_concurrency`` and ``group_rate``.
        """
        given = {"key": key, "priority": priority, "delay": delay, "group": group}
        return Task(self._origin, {**self._options, **{k: v for k, v in given.items() if v is not None}})

    def start(self, *args: P.args, **kwargs: P.kwargs) -> Run[R]:
        """Start the task, and return once the start is on disk."""
        _idempotency.note_change()
        if "key" not in self._options and (key := _idempotency.next_key("start", self._origin.name, args, kwargs)):
            return self.options(key=key).start(*args, **kwargs)
        inputs = self._inputs()
        return self._start([inputs.of(args, kwargs)], inputs, args, kwargs)[0]

    async def start_async(self, *args: P.args, **kwargs: P.kwargs) -> Run[R]:
        """``start`` for a coroutine."""
        return await asyncio.to_thread(self.start, *args, **kwargs)

    def map(self, *iterables: Iterable[Any]) -> list[Run[R]]:
        """Start a task for each call that the built-in ``map`` would make. Up to 250 share one disk write."""
        if "key" in self._options:
            raise YRValueError(errors.INVALID, message="a key names one task; use start() with it, not map()")
        if _idempotency.is_active():  # each needs a key of its own
            start: Any = self.start
            return [start(*args) for args in zip(*iterables)]
        runs: list[Run[R]] = []
        batch, given, size, inputs = [], [], 0, self._inputs()
        group = len(str(self._options.get("group", "")).encode(errors="backslashreplace"))
        for args in zip(*iterables):
            batch.append(inputs.of(args, {}))
            given.append(args)
            size += len(batch[-1]) + len(inputs.shown[-1]) + group
            if len(batch) == _BATCH or size > _BATCH_BYTES or len(inputs.values) > _BATCH_VALUES or inputs.plain:
                runs += self._start(batch, inputs, (given,), {})
                batch, given, size, inputs = [], [], 0, self._inputs()
        return runs + self._start(batch, inputs, (given,), {}) if batch else runs

    def deploy(self) -> None:
        """Make this version the one that ``find`` returns. Its ``cron`` replaces the schedule, or removes it if
        empty.
        """
        self._origin.declare(deploy=True)

    def pause(self) -> None:
        """Give no task of this function, in any version, a worker until ``resume``. Starts are still stored."""
        client.post("/functions/pause", {"queue": self._origin.find()["queue"]})

    def resume(self) -> None:
        """Undo ``pause``."""
        client.post("/functions/resume", {"queue": self._origin.find()["queue"]})

    def _inputs(self) -> values.Inputs:
        return values.Inputs(plain=self._origin.find()["runner"] != "native")

    def _start(self, batch: list[bytes], inputs: values.Inputs, args: Any, kwargs: Any) -> list[Run[R]]:
        """Start a batch. In a task this is a step, which the owner stores together with the children."""
        if not (branch := branches.outside_steps()):
            return self._send(batch, inputs, {})
        origin, key = self._origin, self._options.get("key")
        name, given = f"{origin.name}.start", (origin.project, origin.module, key or (args, kwargs))
        with contextlib.closing(
            Call(branch, name, given, fingerprint.show_call(name, args, kwargs), bool(key))
        ) as call:
            call.decide()
            record = call.record
            if call.replayed:
                runs: list[Run[R]] = list(map(Run, call.replay()))
                _revive(call)
            else:
                call.begin()
                with call.steps.host.defer_stop():
                    runs = self._send(batch, inputs, {"step": {**record.pack(), "outcome": SUCCEEDED}})
                    call.end(SUCCEEDED)
            if not key:
                call.steps.starts.update(dict.fromkeys((run.id for run in runs), record))
            return runs

    def _send(self, batch: list[bytes], inputs: values.Inputs, body: dict[str, Any]) -> list[Run[R]]:
        body.update(self._options, inputs=batch, values=list(inputs.values), request=os.urandom(16).hex())
        body["shown"], body["strict"] = inputs.shown, variables.is_strict()
        if traceparent := tracing.traceparent():
            body["traceparent"] = traceparent
        if self._origin.function is None:
            body["latest"] = True
        if parent := attempt.current():
            body["parent"] = parent.id
        try:
            return self._post(body, inputs)
        except errors.NotFound:  # the version was not used for long, is not the latest, or its project was deleted
            self._origin.found = None
            return self._post(body, inputs)

    def _post(self, body: dict[str, Any], inputs: values.Inputs) -> list[Run[R]]:
        body["queue"] = queue = self._origin.find()["queue"]
        try:
            ids = client.post("", body)
        except errors.NotFound:
            for value in inputs.values.values():
                client.post("/values", {"queue": queue, "value": value})
            ids = client.post("", body)
        return list(map(Run, ids))


def _revive(start: Call) -> None:
    """Retry the children whose failure ended the last attempt."""
    for child in () if start.steps.dry_run else start.record.revive:
        with contextlib.suppress(errors.TaskError):  # it has succeeded, or somebody else has retried it
            Run(child).retry()
    if start.record.revive:
        start.record.revive = []
        start.steps.enqueue(start.record)


def find(name: str, project: str = "") -> Task[..., Any]:
    """The latest version of a task that some program has deployed or started. Raises ``NotFound``."""
    origin = Origin(name, project)
    origin.find()
    return Task(origin, {})


@overload
def task(function: Callable[P, Coroutine[Any, Any, R]], /) -> Task[P, R]: ...
@overload
def task(function: Callable[P, Generator[Any, Any, Any]], /) -> Task[P, Any]: ...
@overload
def task(function: Callable[P, R], /) -> Task[P, R]: ...
@overload
def task(
    *,
    name: str = ...,
    project: str = ...,
    retries: int = ...,
    backoff: float = ...,
    max_backoff: float = ...,
    jitter: float = ...,
    crashes: int = ...,
    timeout: float | None = ...,
    grace: float = ...,
    concurrency: int = ...,
    group_concurrency: int = ...,
    group_rate: float | None = ...,
    priority: int = ...,
    cron: str = ...,
    cpu: float = ...,
    memory: float = ...,
    resources: Mapping[str, float] | None = ...,
    pip: Sequence[str] | None = ...,
    image: str | None = ...,
    env: Sequence[str] = ...,
    strict: bool = ...,
    no_retry: Exceptions = ...,
    overlap: bool = ...,
) -> _Decorator: ...
def task(
    function: Any = None,
    /,
    *,
    name: str = "",
    project: str = "",
    retries: int = 0,
    backoff: float = 1.0,
    max_backoff: float = 600.0,
    jitter: float = 0.5,
    crashes: int = 10,
    timeout: float | None = None,
    grace: float = 30.0,
    concurrency: int = 1000,
    group_concurrency: int = 1,
    group_rate: float | None = None,
    priority: int = 0,
    cron: str = "",
    cpu: float = 500,
    memory: float = 128,
    resources: Mapping[str, float] | None = None,
    pip: Sequence[str] | None = None,
    image: str | None = None,
    env: Sequence[str] = (),
    strict: bool = False,
    no_retry: Exceptions = (),
    overlap: bool = True,
) -> Any:
    """Make a function, a coroutine function or a generator a durable task. Times are seconds.

    Args:
        function: with ``@yr.task`` alone.
        name: in lists, and for ``find``, keys and ``concurrency``; the function's own if none is given.
        project: what is kept and deleted together; by default called like the tenant.
        retries: further attempts after it has raised or timed out.
        backoff: the pause before the first retry, which doubles.
        max_backoff: the longest pause.
        jitter: the share of a pause that may be left out by chance.
        crashes: further attempts after its worker, its node or the cluster went down.
        timeout: of each attempt; then ``TimedOut`` is raised in it.
        grace: from ``Cancelled`` or ``TimedOut`` until the worker is killed.
        concurrency: how many run at once in the whole cluster.
        group_concurrency: how many of one ``group`` may have begun and not ended; see ``Task.options``.
        group_rate: how many of one ``group`` begin in a second, evenly spaced.
        priority: see ``Task.options``.
        cron: when it starts by itself, without arguments, after ``Task.deploy``; in UTC.
        cpu: millicores of each worker.
        memory: MB of each worker.
        resources: others that each worker needs.
        pip: packages to install for it.
        image: the image of the container in which it runs.
        env: names of this program's environment variables that its workers get. They are stored encrypted.
        strict: it fails where it would otherwise warn that it may not replay correctly.
        no_retry: exceptions that end it without a retry, as ``yr.tasks.Fatal`` does.
        overlap: ``False`` skips a time of ``cron`` while the last scheduled run has not ended.
    """
    check_exceptions(no_retry)
    names = (env,) if isinstance(env, str) else tuple(env)
    if isinstance(env, Mapping) or not all(isinstance(one, str) for one in names):
        raise YRTypeError(errors.INVALID, message="env takes the names of variables; their values are this program's")
    policy = {
        "retries": retries,
        "backoff": backoff,
        "max_backoff": max_backoff,
        "jitter": jitter,
        "crashes": crashes,
        "timeout": timeout or 0,
        "grace": grace,
        "concurrency": concurrency,
        "group_concurrency": group_concurrency,
        "group_rate": group_rate or 0,
        "strict": bool(strict),
        "no_overlap": not overlap,
    }
    needs: dict[str, Any] = {"cpu": cpu, "memory": memory, "resources": dict(resources or {})}
    if image:
        needs["image"] = image
    if pip is not None:
        needs["pip"] = [pip] if isinstance(pip, str) else list(pip)

    def declare(function: Any) -> Any:
        if not callable(function):
            raise YRTypeError(errors.INVALID, message=f"yr.task takes a function, or options by name: {function!r:.80}")
        module = "" if name else module_of(function)
        origin = Origin(name or function.__name__, project, function, policy, needs, cron, module, names, no_retry)
        return Task(origin, {"priority": priority})

    return declare if function is None else declare(function)
