"""Steps: calls whose outcome is on disk before the task goes on, and which a later attempt does not make again."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import hashlib
import inspect
import os
import pickle
import threading
import time
from typing import TYPE_CHECKING, Any, Callable, NoReturn, TypeVar, overload

from yr import trace
from yr._core import tracing
from yr.exception import YRTypeError, YRValueError

from . import attempt as attempts, branches, door, errors, likeness, stops, values
from .attempt import Attempt
from .branches import Branch
from .journal import FAILED, SUCCEEDED, WAITING, Journal, Record

if TYPE_CHECKING:
    from .waits import Wait

F = TypeVar("F", bound=Callable[..., Any])

PAUSE = 0.002  # seconds until a call that may be another branch's is looked at again
_QUIET = 2.0  # seconds without any step, after which no other branch is expected to claim an outcome
_MAX_EXCEPTION = 32 << 10  # bytes
_MAX_RETRIES, _MAX_BACKOFF, _MAX_HALTS = 100, 600.0, 20_000
_making = threading.Lock()


class Steps:
    """Those of one attempt. The lock is that of the journal and the counts."""

    def __init__(self, attempt: Attempt) -> None:
        assert attempts.host
        self.host, self.attempt = attempts.host, attempt
        self.resumed = attempt.number > 1 or bool(attempt._work.get("wakes"))
        stored = []
        if self.resumed:
            with contextlib.suppress(errors.NotFound):  # a home of d82a33a has no descriptions
                stored = door.get(f"/{attempt.id}/steps")
        self.journal = Journal(map(Record.unpack, stored), attempt.number)
        self.lock = threading.Lock()
        self.running = 0
        self.moved = time.monotonic()  # when a step last began or ended
        self.raised: list[tuple[BaseException, Record]] = []
        self.starts: dict[str, Record] = {}  # by the IDs of their children
        self.failed_children: list[tuple[BaseException, list[str]]] = []
        self.waits: dict[Any, Wait] = {}  # by their asyncio tasks
        self.awaitable: dict[Wait, Any] = {}  # the coroutines of those that have not begun
        self.halts = 0
        self.sleep: dict[str, Any] | None = None  # what it waits for, once it has given its worker up
        self.fault = ""  # why it cannot go on

    def unawaited(self) -> str:
        """The fault of an attempt that has ended without awaiting a wait."""
        for wait, coroutine in self.awaitable.items():
            if inspect.getcoroutinestate(coroutine) == inspect.CORO_CREATED:
                return f"in a coroutine, a wait of yr.tasks must be awaited; this was not: {wait.call.record.call}"
        return ""

    def halt(self, fault: str) -> NoReturn:
        """End the attempt with an error that its code cannot take for a step's."""
        self.fault = self.fault or fault
        raise stops.Halt(self.fault)

    def reopen(self, error: BaseException | None) -> None:
        """Say what the next attempt does again, after this one has ended badly."""
        causes = {id(cause) for cause in stops.chain(error)}
        with self.lock:
            changed = self.journal.reopen(record for raised, record in self.raised if id(raised) in causes)
        children = [child for raised, ids in self.failed_children if id(raised) in causes for child in ids]
        for child in list(self.starts) if self.attempt._stop == "cancelled" else children:
            if start := self.starts.get(child):
                start.revive.append(child)
                changed.append(start)
        for record in dict.fromkeys(changed):
            self.note(record)

    def note(self, record: Record) -> None:
        """Have a description stored with the next news."""
        self.host.note({"id": self.attempt.id, "described": record.pack()})


class Call:
    """One call of a step: once it is not ``undecided`` it is ``replayed`` or made, and it ends with ``close``."""

    def __init__(self, branch: Branch, function: str, given: Any, shown: str, keyed: bool = False) -> None:
        attempt = branch.attempt
        with _making:
            attempt._steps = attempt._steps or Steps(attempt)
        self.steps: Steps = attempt._steps
        self.branch, branch.counts = branch, True
        self.record = Record(function, likeness.of(given, attempt._begun), branch.path, keyed, call=shown)
        self.replayed = self.runs = False

    def undecided(self, can_wait: bool = True) -> bool:
        """Find the outcome of an earlier attempt, or make the call a new one, unless that depends on other branches."""
        steps, attempt = self.steps, self.steps.attempt
        if steps.fault or steps.sleep or attempt is not attempts.current():
            steps.halts += 1
            if steps.halts > _MAX_HALTS:
                print("yr: the task catches BaseException in a loop, so it can neither sleep nor end", flush=True)
                steps.host.remember({"id": attempt.id})
                os._exit(1)
            raise stops.Halt(steps.fault or f"attempt {attempt.number} has given its worker up")
        if not attempt._waking:
            stops.check(self.branch)
        with steps.host.runner.undisturbed(), steps.lock:
            settled = not can_wait or (not steps.running and time.monotonic() - steps.moved > _QUIET)
            found = steps.journal.own(self.record)
            if not found and (found := steps.journal.stray(self.record)):
                if not (settled or steps.journal.shuffled):
                    steps.journal.wanted.add(found)
                    return True
                steps.journal.shuffled = True
            elif not found and (rival := steps.journal.rival(self.record)):
                if rival in steps.journal.wanted and can_wait:
                    steps.journal.shuffled = True
                    steps.journal.wanted.remove(rival)
                    steps.moved = time.monotonic()
                    return True
                if not settled:
                    return True
                steps.halt(_mismatch(self.record, rival))
            self.record = steps.journal.claim(found) if found else steps.journal.begin(self.record)
            self.replayed, steps.moved = self.record.outcome in (SUCCEEDED, FAILED), time.monotonic()
        if not self.replayed and attempt._waking:
            steps.host.awake()
            stops.check(self.branch)
        return False

    def decide(self) -> None:
        """Ask ``undecided`` until it is false. A loop's other branches cannot go on meanwhile."""
        can_wait = not branches.running_loop()
        while self.undecided(can_wait):
            time.sleep(PAUSE)

    def replay(self) -> Any:
        """Return or raise what the call did in an earlier attempt."""
        record = self.record
        if record.outcome == SUCCEEDED:
            return values.loads(record.value or self._stored())
        error = pickle.loads(record.value)
        self.steps.raised.append((error, record))
        raise error

    def _stored(self) -> bytes:
        return door.get(f"/{self.steps.attempt.id}/step", name=self.record.name) or b""

    def inherit(self) -> None:
        """Take the result that d82a33a has stored under the name of a new call, without a description."""
        if not self.replayed and self.steps.attempt.number > 1 and self._stored():
            self.replayed, self.record.result = True, "stored by an earlier version"
            self.end(SUCCEEDED)
            self.steps.note(self.record)

    def begin(self) -> None:
        """Say that the step's own code runs."""
        with self.steps.lock:
            self.runs, self.branch.call = True, self
            self.steps.running += 1

    def key(self) -> str:
        """A name that is the same in all tries of the call."""
        record = self.record
        text = ascii((self.steps.attempt.id, record.function, record.likeness.loose, record.number))
        return hashlib.sha256(text.encode()).hexdigest()[:32]

    def succeed(self, value: Any, stored: bytes = b"") -> Any:
        """Return a value when it is on disk."""
        record = self.record
        stored = stored or values.dumps(value, f"the result of step {record.name}", values.MAX_OUTPUT)
        record.result = likeness.show(value)
        self._keep(SUCCEEDED, step=record.name, returned=stored)
        return value

    def fail(self, error: BaseException) -> None:
        """Return when a failure is on disk. What has cut the step off from outside is none."""
        if isinstance(error, Exception) and not self.steps.attempt._stop:
            record = self.record
            record.value, record.result = _packed(error), likeness.show(error)
            self.steps.raised.append((error, record))
            self._keep(FAILED)

    def _keep(self, outcome: str, **news: Any) -> None:
        with self.steps.host.runner.undisturbed():
            self.end(outcome)
            self.steps.host.remember({"id": self.steps.attempt.id, "described": self.record.pack(), **news})

    def end(self, outcome: str) -> None:
        """Note how it came out, in this process."""
        with self.steps.lock:
            self.steps.journal.end(self.record, outcome)

    def close(self) -> None:
        """Say that nothing of it runs."""
        if self.runs:
            if self.record.outcome not in (SUCCEEDED, FAILED, WAITING):
                self.end("")
            with self.steps.lock:
                self.runs, self.steps.moved = False, time.monotonic()
                self.steps.running -= 1


def _mismatch(call: Record, earlier: Record) -> str:
    return (
        f"StepMismatch: attempt {earlier.attempt} called step {earlier.call}, which succeeded, and now {call.call} is"
        " called in its place. Whether that is the same call is not known, so it is neither made nor given that"
        " result. Get what changes between attempts from a step of its own, or say with @yr.step(key=...) what tells"
        f" calls apart. `yr tasks retry ID --from '{earlier.name}'` runs it anew."
    )


def _packed(error: Exception) -> bytes:
    for form in (error, _Bare(type(error), str(error)[:4000])):
        with contextlib.suppress(Exception):
            data = values.dumps(form, "an exception", _MAX_EXCEPTION)
            pickle.loads(data)
            return data
    return pickle.dumps(RuntimeError(likeness.show(error)))


class _Bare:
    """Pickles as an exception of a class, with nothing but a text."""

    def __init__(self, cls: type[Exception], text: str) -> None:
        self._parts = cls, text

    def __reduce__(self) -> tuple[Any, ...]:
        return _bare, self._parts


def _bare(cls: type[Exception], text: str) -> Exception:
    error = cls.__new__(cls)
    error.args = (text,)
    return error


def branch_for_step() -> Branch | None:
    """That of the calling code, unless it is outside of a task or inside of a step."""
    branch = branches.current()
    return None if branch is None or branch.in_step() else branch


def step_key() -> str:
    """A name for the step that runs, the same in all its tries: the idempotency key for a service that it calls."""
    branch = branches.current()
    if branch is None or not branch.in_step():
        raise YRValueError(errors.INVALID, message="step_key() is known only inside of a step that a task has called")
    key: str = branch.call.key()
    return key


def once(name: str, args: tuple[Any, ...], request: Callable[[str | None], tuple[Any, bool]]) -> Any:
    """Make a request that is a step if a task makes it. It gets its key, and says whether it has changed something."""
    if not (branch := branch_for_step()):
        return request(None)[0]
    with contextlib.closing(Call(branch, name, args, likeness.show_call(name, args, {}))) as call:
        call.decide()
        if call.replayed:
            return call.replay()
        call.begin()
        try:
            value, changed = request(call.key())
        except BaseException as e:
            call.fail(e)
            raise
        call.record.read = not changed
        return call.succeed(value)


class _Step:
    """A function with its options."""

    def __init__(self, function: Any, retries: int, backoff: float, key: Any) -> None:
        self.function, self.retries, self.backoff, self.key = function, retries, backoff, key
        self.name = getattr(function, "__qualname__", type(function).__name__)

    def _call(self, branch: Branch, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Call:
        given = self.key(*args, **kwargs) if self.key else (args, kwargs, likeness.captured(self.function))
        whose = getattr(self.function, "__module__", None)
        return Call(branch, self.name, (whose, given), likeness.show_call(self.name, args, kwargs), bool(self.key))

    def _span(self, tries: int) -> contextlib.AbstractContextManager[Any]:
        """That of one try, if the task is traced."""
        if tracing.used and tracing.sampled(tracing.current()):
            return trace.Span(f"step {self.name}", "yr", {"yr.attempt": tries + 1})
        return contextlib.nullcontext()

    def _pause(self, call: Call, tries: int, error: BaseException) -> float | None:
        """Seconds until the next try; ``None`` if there is none, and then the failure is kept."""
        if isinstance(error, Exception) and tries < self.retries and not call.steps.attempt._stop:
            return float(min(self.backoff * 2**tries, max(self.backoff, _MAX_BACKOFF)))
        call.fail(error)
        return None

    def run(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        if not (branch := branch_for_step()):
            return self.function(*args, **kwargs)
        with contextlib.closing(self._call(branch, args, kwargs)) as call:
            call.decide()
            call.inherit()
            if call.replayed:
                return call.replay()
            call.begin()
            for tries in range(self.retries + 1):
                try:
                    with self._span(tries):
                        value = self.function(*args, **kwargs)
                    break
                except BaseException as e:
                    if (pause := self._pause(call, tries, e)) is None:
                        raise
                time.sleep(pause)
            return call.succeed(value)

    async def run_async(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        if not (branch := branch_for_step()):
            return await self.function(*args, **kwargs)
        with contextlib.closing(self._call(branch, args, kwargs)) as call:
            while call.undecided():
                await asyncio.sleep(PAUSE)
            call.inherit()
            if call.replayed:
                return call.replay()
            call.begin()
            for tries in range(self.retries + 1):
                try:
                    with self._span(tries):
                        value = await self.function(*args, **kwargs)
                    break
                except BaseException as e:
                    if (pause := self._pause(call, tries, e)) is None:
                        raise
                await asyncio.sleep(pause)
            return call.succeed(value)


@overload
def step(function: F) -> F: ...
@overload
def step(*, retries: int = ..., backoff: float = ..., key: Callable[..., Any] | None = ...) -> Callable[[F], F]: ...
def step(function: Any = None, *, retries: int = 0, backoff: float = 1.0, key: Callable[..., Any] | None = None) -> Any:
    """Remember how each call of a function comes out in a task: a later attempt gets that, and does not call it.

    Outside of a task, and inside of a step, it is the plain function.

    Args:
        function: with ``@yr.step`` alone.
        retries: further tries after it has raised, in the same worker.
        backoff: seconds before the first of them; it doubles.
        key: gets the arguments, and returns what tells one call from another. By default all of them do.
    """
    if not (isinstance(retries, int) and 0 <= retries <= _MAX_RETRIES and 0 <= backoff < float("inf")):
        text = f"retries is {retries!r} and backoff {backoff!r}; give 0 to {_MAX_RETRIES}, and seconds"
        raise YRValueError(errors.INVALID, message=text)

    def declare(function: Any) -> Any:
        if not callable(function):
            raise YRTypeError(errors.INVALID, message=f"yr.step takes a function, or options by name: {function!r:.80}")
        this = _Step(function, retries, backoff, key)

        def plain(*args: Any, **kwargs: Any) -> Any:
            return this.run(args, kwargs)

        async def awaited(*args: Any, **kwargs: Any) -> Any:
            return await this.run_async(args, kwargs)

        return functools.wraps(function, updated=())(awaited if inspect.iscoroutinefunction(function) else plain)

    return declare if function is None else declare(function)
