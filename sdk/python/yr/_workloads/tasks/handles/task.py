"""Declaring and starting tasks."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import inspect
import os
import sys
import typing
from collections.abc import Iterable, Mapping, Sequence
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Callable, Generic, TypeVar, overload

from yr._base import context as _context, idempotency as _idempotency, units as _units
from yr._core.process import tracing
from yr._programs import release as _release
from yr._workloads import needs as _needs
from yr._workloads.tasks.data import client, errors, fingerprint, values
from yr._workloads.tasks.data.journal import SUCCEEDED
from yr._workloads.tasks.data.standby import Standby
from yr._workloads.tasks.handles import commits, messages
from yr._workloads.tasks.handles.origin import Origin, module_of
from yr._workloads.tasks.handles.run import Run
from yr._workloads.tasks.steps import attempt, branches, variables
from yr._workloads.tasks.steps.calls import Call
from yr._workloads.tasks.steps.steps import Exceptions, check_exceptions, once
from yr.exception import YRRuntimeError, YRTypeError, YRValueError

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

_MAX_WORKER_CONCURRENCY = 1000
_STANDBY_DELAY = 10.0  # seconds in which a process normally commits and makes its start
_BATCH, _BATCH_BYTES, _BATCH_VALUES = 250, (256 << 10) - values.INLINE, 8


class Task(Generic[P, R]):
    """A function that can be started durably. ``yr.task`` and ``yr.tasks.find`` make one."""

    def __init__(self, origin: Origin, options: dict[str, Any]) -> None:
        self._origin = origin
        self._options = options
        if origin.function:
            functools.update_wrapper(self, origin.function, ("__module__", "__name__", "__qualname__", "__doc__"), ())

    def __reduce_ex__(self, protocol: Any) -> Any:
        module, name = self.__module__, getattr(self, "__name__", "")
        if _context.in_release() and getattr(getattr(sys.modules.get(module), name, 0), "_origin", 0) is self._origin:
            return _import_task, (f"{module}:{name}", self._options)
        return super().__reduce_ex__(protocol)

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
        delay: float | timedelta | None = None,
        group: str | None = None,
        on_commit: bool | None = None,
    ) -> Task[P, R]:
        """Return the same task with options for its starts.

        Args:
            key: a further start with this key returns the first one's run, as long as that is kept.
            priority: -100 to 100; among the waiting tasks of this function the higher one runs first.
            delay: seconds before it may run.
            group: those with the same one, such as a customer's, keep to ``group_concurrency`` and ``group_rate``.
            on_commit: inside of Django's ``transaction.atomic()``, start at the commit. On from edition 0.5.
        """
        for name, text in ("key", key), ("group", group):
            if text is not None and not isinstance(text, (str, bytes)):
                raise YRTypeError(errors.INVALID, message=f"{name} is {text!r:.60}; give a text, such as str({name})")
        if not isinstance(on_commit, (bool, type(None))):
            raise YRTypeError(errors.INVALID, message=f"on_commit is {on_commit!r:.60}; give True or False")
        given = {"key": key, "priority": priority, "delay": _units.seconds(delay), "group": group}
        given["on_commit"] = on_commit
        return Task(self._origin, {**self._options, **{k: v for k, v in given.items() if v is not None}})

    def start(self, *args: P.args, **kwargs: P.kwargs) -> Run[R]:
        """Start the task, and return once the start is on disk. See ``options`` for a transaction of Django."""
        _idempotency.check_caller(YRRuntimeError)
        _idempotency.note_change()
        if "key" not in self._options and (key := _idempotency.next_key("start", self._origin.name, args, kwargs)):
            run = self.options(key=key).start(*args, **kwargs)
            text = _idempotency.may_be_swapped(key, f"the start of task {self._origin.name}", key)
            return _RefusedRun(text) if text else run
        inputs = self._inputs()
        return self._start([inputs.of(args, kwargs)], inputs, args, kwargs)[0]

    async def start_async(self, *args: P.args, **kwargs: P.kwargs) -> Run[R]:
        """``start`` for a coroutine."""
        if in_transaction := await commits.in_callers_transaction():
            run: Run[R] = await in_transaction(self.start)(*args, **kwargs)
            return run
        if not self._starts_without_blocking(args, kwargs):
            return await asyncio.to_thread(self.start, *args, **kwargs)
        inputs = values.Inputs(plain=self._origin.find()["runner"] != "native")
        body = self._address(self._complete({}, [inputs.of(args, kwargs)], inputs))
        if ids := await client.try_post("", body):
            return Run(ids[0])
        return (await asyncio.to_thread(self._deliver, body, inputs))[0]

    def _starts_without_blocking(self, args: Any, kwargs: Any) -> bool:
        """Return whether a start needs no step, no key and no declaration, and its arguments run no code."""
        if attempt.host or client.local or _idempotency.has_rules() or not values.is_small_data((args, kwargs)):
            return False
        self._origin.forget_outdated()
        return self._origin.is_found()

    def send_or_start(
        self,
        event: str,
        value: Any = None,
        *,
        args: Sequence[Any] = (),
        kwargs: Mapping[str, Any] | None = None,
        key: str | None = None,
    ) -> Run[R]:
        """Send an event to the run of ``options(key=...)``. If there is none, or it has ended, start one first.

        If the run ends without taking the event, a new run gets the event.

        The new run gets all such events in their order, and the ``args`` and options that came with the oldest. Events
        of ``Run.send`` are not forwarded. ``Run.ask`` with the event's key follows the event, but ``result`` and
        ``stream`` do not. Each end copies all waiting events and blocks the project meanwhile, so take many events in a
        loop. A run that this method starts is never a child of the caller.

        Args:
            event: the name of the event.
            value: its value.
            args: the positional arguments of a new run.
            kwargs: its keyword arguments.
            key: of the event, as in ``Run.send``. ``Run.ask`` with this key returns the reply.
        """
        if not self._options.get("key"):
            text = "send_or_start finds the run by its key; call options(key=...) first"
            raise YRValueError(errors.INVALID, message=text)
        target = self._origin.name, self._options["key"]
        message = messages.encode(target, event, value, key)
        is_step = branches.outside_steps() is not None

        @functools.cache
        def encoded() -> tuple[list[bytes], values.Inputs]:
            inputs = self._inputs()
            return [inputs.of(tuple(args), dict(kwargs or {}))], inputs

        def request(step_key: str | None) -> tuple[str, bool]:
            return self._send(*encoded(), {"event": messages.with_key(message, step_key)})[0].id, True

        def send() -> list[Run[R]]:
            return [Run(once("send_or_start", (target, event, value), request) if is_step else request(None)[0])]

        if connections := commits.awaited(self._options.get("on_commit")):
            encoded()  # the arguments may change before the commit
            if not is_step and commits.needs_standby():
                return self._defer(connections, *encoded(), {"event": messages.with_key(message, None)})[0]
            return commits.defer(self._origin.name, connections, 1, send)[0]
        return send()[0]

    def map(self, *iterables: Iterable[Any]) -> list[Run[R]]:
        """Start a task for each call that the built-in ``map`` would make. Up to 250 share one disk write."""
        if "key" in self._options:
            raise YRValueError(errors.INVALID, message="a key names one task; use start() with it, not map()")
        _idempotency.check_caller(YRRuntimeError)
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
        empty. A worker loads the code first; if that fails, this raises and nothing changes.
        """
        self._origin.declare(deploy=True)

    def pause(self) -> None:
        """Give no task of this function, in any version, a worker until ``resume``. Starts are still stored."""
        client.post("/functions/pause", {"queue": self._origin.find()["queue"]})

    def resume(self) -> None:
        """Undo ``pause``."""
        client.post("/functions/resume", {"queue": self._origin.find()["queue"]})

    def _inputs(self) -> values.Inputs:
        self._origin.forget_outdated()
        return values.Inputs(plain=self._origin.find()["runner"] != "native")

    def _start(self, batch: list[bytes], inputs: values.Inputs, args: Any, kwargs: Any) -> list[Run[R]]:
        """Start a batch, now or at the commit."""
        branch = branches.outside_steps()
        start = functools.partial(self._start_now, branch, batch, inputs, args, kwargs)
        if connections := commits.awaited(self._options.get("on_commit")):
            if not branch and commits.needs_standby():  # a task's next attempt reaches the start again
                return self._defer(connections, batch, inputs, {})
            return commits.defer(self._origin.name, connections, len(batch), start)
        return start()

    def _defer(
        self, connections: list[Any], batch: list[bytes], inputs: values.Inputs, body: dict[str, Any]
    ) -> list[Run[R]]:
        """Start a batch at the commit. A standby starts it if this process dies after the commit."""
        if inputs.plain:
            text = (
                f"task {self._origin.name} is no yr.task, so its start cannot depend on a transaction; start it from a"
                " yr.task, or at once with options(on_commit=False)"
            )
            raise YRValueError(errors.INVALID, message=text)
        self._complete(body, batch, inputs)

        def store_standby(database: str, server: str, transaction: int | None) -> str:
            own = values.Inputs(plain=False)
            own.values.update(inputs.values)
            data = own.of((Standby(body, database, server, transaction),), {})
            request = {
                "inputs": [data],
                "values": list(own.values),
                "shown": [f"standby for {inputs.shown[0]}"],
                "priority": body.get("priority", 0),
                "delay": _STANDBY_DELAY,
                "request": os.urandom(16).hex(),
            }
            id = body["standby"] = self._deliver(request, own)[0].id
            return id

        return commits.defer(
            self._origin.name, connections, len(batch), lambda: self._deliver(body, inputs), store_standby
        )

    def _start_now(
        self, branch: branches.Branch | None, batch: list[bytes], inputs: values.Inputs, args: Any, kwargs: Any
    ) -> list[Run[R]]:
        """In a task's branch this is a step, which the owner stores together with the children."""
        if not branch:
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
        return self._deliver(self._complete(body, batch, inputs), inputs)

    def _complete(self, body: dict[str, Any], batch: list[bytes], inputs: values.Inputs) -> dict[str, Any]:
        body.update(self._options, inputs=batch, values=list(inputs.values), request=os.urandom(16).hex())
        body.pop("on_commit", None)
        body["shown"], body["strict"] = inputs.shown, variables.is_strict()
        if traceparent := tracing.traceparent():
            body["traceparent"] = traceparent
        if parent := attempt.running():
            body["parent"] = parent.id
        return body

    def _address(self, body: dict[str, Any]) -> dict[str, Any]:
        body["queue"], body["latest"] = self._origin.find()["queue"], self._origin.follows_latest()
        return body

    def _deliver(self, body: dict[str, Any], inputs: values.Inputs) -> list[Run[R]]:
        try:
            return self._post(body, inputs)
        except errors.NotFound:  # the version was not used for long, is not the latest, or its project was deleted
            self._origin.found = None
            return self._post(body, inputs)

    def _post(self, body: dict[str, Any], inputs: values.Inputs) -> list[Run[R]]:
        queue = self._address(body)["queue"]
        path = "/send-or-start" if "event" in body else ""
        try:
            ids = client.post(path, body)
        except errors.NotFound:
            for value in inputs.values.values():
                client.post("/values", {"queue": queue, "value": value})
            ids = client.post(path, body)
        return list(map(Run, ids))


class _RefusedRun(Run[Any]):
    """The handle of a run that a retry could give to another thread. The start is valid, and only its use fails."""

    def __init__(self, text: str) -> None:
        self._text = text

    def __repr__(self) -> str:
        return "<run without a usable ID>"

    @property
    def id(self) -> str:  # type: ignore[override]
        raise YRRuntimeError(_idempotency.USAGE, message=self._text)


def _import_task(entry: str, options: dict[str, Any]) -> Task[..., Any]:
    return Task(_release.load(entry)._origin, options)


def _revive(start: Call) -> None:
    """Retry the children whose failure ended the last attempt."""
    for child in () if start.steps.dry_run else start.record.revive:
        with contextlib.suppress(errors.TaskError):  # it has succeeded, or somebody else has retried it
            Run(child).retry()
    if start.record.revive:
        start.record.revive = []
        start.steps.enqueue(start.record)


def find(name: str, project: str = "") -> Task[..., Any]:
    """The deployed version of a task, or else the last that a program has started. Raises ``NotFound``."""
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
    backoff: float | timedelta = ...,
    max_backoff: float | timedelta = ...,
    jitter: float = ...,
    crashes: int = ...,
    timeout: float | timedelta | None = ...,
    grace: float | timedelta = ...,
    concurrency: int = ...,
    worker_concurrency: int = ...,
    group_concurrency: int = ...,
    group_rate: float | None = ...,
    priority: int = ...,
    cron: str = ...,
    cron_args: Sequence[Any] = ...,
    cron_kwargs: Mapping[str, Any] | None = ...,
    cpu: float | None = ...,
    memory: float | str | None = ...,
    gpu: float | None = ...,
    resources: Mapping[str, float] | None = ...,
    pip: Sequence[str] | None = ...,
    image: str | None = ...,
    env: Mapping[str, str] | Sequence[str] = ...,
    strict: bool | None = ...,
    nested_steps: bool | None = ...,
    no_retry: Exceptions = ...,
    overlap: bool = ...,
    upgrade_on_restart: bool = ...,
    on_commit: bool | None = ...,
) -> _Decorator: ...
def task(
    function: Any = None,
    /,
    *,
    name: str = "",
    project: str = "",
    retries: int = 0,
    backoff: float | timedelta = 1.0,
    max_backoff: float | timedelta = 600.0,
    jitter: float = 0.5,
    crashes: int = 10,
    timeout: float | timedelta | None = None,
    grace: float | timedelta = 30.0,
    concurrency: int = 1000,
    worker_concurrency: int = 1,
    group_concurrency: int = 1,
    group_rate: float | None = None,
    priority: int = 0,
    cron: str = "",
    cron_args: Sequence[Any] = (),
    cron_kwargs: Mapping[str, Any] | None = None,
    cpu: float | None = None,
    memory: float | str | None = None,
    gpu: float | None = None,
    resources: Mapping[str, float] | None = None,
    pip: Sequence[str] | None = None,
    image: str | None = None,
    env: Mapping[str, str] | Sequence[str] = (),
    strict: bool | None = None,
    nested_steps: bool | None = None,
    no_retry: Exceptions = (),
    overlap: bool = True,
    upgrade_on_restart: bool = False,
    on_commit: bool | None = None,
) -> Any:
    """Make a function, a coroutine function or a generator a durable task. Times are seconds or a ``timedelta``.

    Args:
        function: with ``@yr.task`` alone.
        name: in lists, and for ``find``, keys and ``concurrency``; the function's own if none is given.
        project: what is kept and deleted together; by default called like the tenant. A release ignores it.
        retries: further attempts after it has raised or timed out.
        backoff: the pause before the first retry, which doubles.
        max_backoff: the longest pause.
        jitter: the share of a pause that may be left out by chance.
        crashes: further attempts after its worker, its node or the cluster went down.
        timeout: of each attempt; then ``TimedOut`` is raised in it.
        grace: from ``Cancelled`` or ``TimedOut`` until the worker is killed.
        concurrency: how many run at once in the whole cluster.
        worker_concurrency: how many run at once in one worker, on its event loop; above 1 only for ``async def``.
        group_concurrency: how many of one ``group`` may have begun and not ended; see ``Task.options``.
        group_rate: how many of one ``group`` begin in a second, evenly spaced.
        priority: see ``Task.options``.
        cron: when it starts by itself, after ``Task.deploy`` or ``yr deploy``; in UTC.
        cron_args: the positional arguments of those starts.
        cron_kwargs: their keyword arguments.
        cpu: millicores of each worker; by default the application's, or 500.
        memory: MB of each worker, or a size such as ``"2GiB"``; by default the application's, or 128.
        gpu: GPUs of each worker.
        resources: others that each worker needs.
        pip: packages to install for it.
        image: the image of the container in which it runs.
        env: variables of its workers, as a dict or as names of this program's variables. They are stored encrypted.
        strict: it fails where it would otherwise warn that it may not replay correctly. On from edition 0.5.
            ``YR_STRICT=0`` in the program that declares the task turns that default off.
        nested_steps: records the steps and waits inside of steps and of agents' tools. On from edition 0.5. Without it
            such steps are plain functions, and a lost undo or a shared key is reported unless this is ``False``.
        no_retry: exceptions that end it without a retry, as ``yr.tasks.Fatal`` does.
        overlap: ``False`` skips a time of ``cron`` while the last scheduled run has not ended.
        upgrade_on_restart: after ``yr.tasks.restart`` it continues with the current release, or the latest version.
        on_commit: see ``Task.options``.
    """
    check_exceptions(no_retry)
    if not isinstance(nested_steps, (bool, type(None))):
        raise YRTypeError(errors.INVALID, message=f"nested_steps is {nested_steps!r:.60}; give True or False")
    env_values = _needs.variables(env) if isinstance(env, Mapping) else None
    names = () if env_values else (env,) if isinstance(env, str) else tuple(env)
    if not all(isinstance(one, str) for one in names):
        raise YRTypeError(errors.INVALID, message="env takes a dict, or the names of this program's variables")
    if not isinstance(cron_args, (list, tuple)) or ((cron_args or cron_kwargs) and not cron):
        raise YRTypeError(errors.INVALID, message="cron_args is a list and cron_kwargs a dict, and both need a cron")
    policy = {
        "retries": retries,
        "backoff": _units.seconds(backoff),
        "max_backoff": _units.seconds(max_backoff),
        "jitter": jitter,
        "crashes": crashes,
        "timeout": _units.seconds(timeout) or 0,
        "grace": _units.seconds(grace),
        "concurrency": concurrency,
        "group_concurrency": group_concurrency,
        "group_rate": group_rate or 0,
        "strict": bool(strict),
        "no_overlap": not overlap,
        "upgrade_on_restart": bool(upgrade_on_restart),
        "nested_steps": bool(nested_steps),
    }
    if not (isinstance(worker_concurrency, int) and 1 <= worker_concurrency <= _MAX_WORKER_CONCURRENCY):
        text = f"worker_concurrency is {worker_concurrency!r:.60}; give 1 to {_MAX_WORKER_CONCURRENCY}"
        raise YRValueError(errors.INVALID, message=text)
    if worker_concurrency > 1:
        policy["worker_concurrency"] = worker_concurrency
    needs = _needs.of(cpu, memory, gpu, image, resources)
    if pip is not None:
        needs["pip"] = [pip] if isinstance(pip, str) else list(pip)

    def declare(function: Any) -> Any:
        if not callable(function):
            raise YRTypeError(errors.INVALID, message=f"yr.task takes a function, or options by name: {function!r:.80}")
        if worker_concurrency > 1 and not (
            inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function)
        ):
            text = f"worker_concurrency shares an event loop, so declare {function!r:.80} with `async def`"
            raise YRTypeError(errors.INVALID, message=text)
        module = "" if name else module_of(function)
        origin = Origin(name or function.__name__, project, function, policy, needs, cron, module, names, no_retry)
        origin.env_values, origin.cron_arguments = env_values, (tuple(cron_args), dict(cron_kwargs or {}))
        origin.nested_steps, origin.accepts_warnings = nested_steps, strict is not None and not strict
        return Task(origin, {"priority": priority}).options(on_commit=on_commit)

    return declare if function is None else declare(function)
