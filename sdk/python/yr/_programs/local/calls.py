"""One call in local mode: it waits for its arguments, runs once, and gives each of its references an outcome."""

from __future__ import annotations

import asyncio
import threading
from concurrent.futures import Future, InvalidStateError
from typing import Any, Callable, NamedTuple

from yr._base.switching import Lock
from yr._core.services.execution import Mismatch, spread
from yr.exception import YRInvokeError, innermost, remote_error
from yr.object_ref import ObjectRef

CANCELLED, ENDED, FINALIZED = 3003, 1007, 9000


class Value(NamedTuple):
    """What a reference stands for."""

    value: Any

    def take(self) -> Any:
        """Return the value itself, not a copy."""
        return self.value


class Raised(NamedTuple):
    """User code raised; ``text`` is the traceback, which grows with every call that it passes through."""

    cause: BaseException
    text: str

    def take(self) -> Any:
        """Raise it the way a cluster does: as an instance of its own class too."""
        raise YRInvokeError(self.cause, self.text).origin_error()


class Refused(NamedTuple):
    """The call did not run."""

    code: int
    text: str

    def take(self) -> Any:
        """Raise the error of this code."""
        raise remote_error(self.code, self.text.encode(), False, "failed to get object")


class Given(NamedTuple):
    """The program set an exception itself."""

    error: BaseException

    def take(self) -> Any:
        """Raise it as it is."""
        raise self.error


WAS_CANCELLED = Refused(CANCELLED, "invalid get obj, the obj has been cancelled.")
Outcome = Any  # Value | Raised | Refused | Given


class Result(Future):
    """What a reference stands for: a future whose result is an ``Outcome``, and the call that will bring it."""

    call: Call | None = None


def known(outcome: Outcome) -> Result:
    """Return a result that is there."""
    result = Result()
    result.set_result(outcome)
    return result


def settle(result: Result, outcome: Outcome) -> None:
    """Give a result its outcome; the first one counts."""
    try:
        result.set_result(outcome)
    except InvalidStateError:
        return


here = threading.local()  # .caller: the call or instance that this thread works for; a driver's threads have none


class Call:
    """What to run, with which arguments, and who waits for it.

    Attributes:
        caller: whose call it is; one caller's calls of an instance keep their order.
        missing: how many references among the arguments have no outcome yet.
    """

    def __init__(
        self,
        function: Callable[..., Any],
        args: tuple,
        kwargs: dict,
        results: list[Result],
    ) -> None:
        self.function = function
        self._results = results
        for result in results:
            result.call = self
        self.caller = getattr(here, "caller", None)
        self.missing = 0
        self._args = args
        self._kwargs = kwargs
        self._values: dict[ObjectRef, Result] = {}
        self._lock = Lock()
        self._begun = False
        self._task: asyncio.Task | None = None  # of a call on an event loop
        self._cancelled = False

    def when_ready(self, find: Callable[[ObjectRef], Result], go: Callable[[], Any]) -> None:
        """Have ``go()`` called once, when every reference among the arguments has an outcome."""
        for ref in (*self._args, *self._kwargs.values()):
            if isinstance(ref, ObjectRef):
                self._values[ref] = find(ref)
        self.missing = len(self._values)
        if not self.missing:
            go()

        def one_more(_: Future) -> None:
            with self._lock:
                self.missing -= 1
                last = not self.missing
            if last:
                go()

        for value in list(self._values.values()):
            value.add_done_callback(one_more)

    def run(self) -> None:
        """Run it in this thread, unless it was cancelled or an argument failed."""
        if self._begin():
            try:
                value = self._start()  # a coroutine: the function is asynchronous behind a decorator that is not
                self.returned(asyncio.run(value) if asyncio.iscoroutine(value) else value)
            except BaseException as e:
                self.raised(e)

    async def run_async(self) -> None:
        """Likewise on this event loop, which waits for what it returns if that can be awaited."""
        self._task = asyncio.current_task()
        if self._begin():
            try:
                value = self._start()
                self.returned(await value if hasattr(value, "__await__") else value)
            except BaseException as e:
                self.raised(e)

    def _start(self) -> Any:
        """Call the function, with values in the place of references."""
        args, kwargs, values = self._args, self._kwargs, self._values
        self._args, self._kwargs, self._values = (), {}, {}  # a result must not keep them alive
        if values:

            def value_of(given: Any) -> Any:
                return values[given].result().value if isinstance(given, ObjectRef) else given

            args = tuple(map(value_of, args))
            kwargs = {name: value_of(v) for name, v in kwargs.items()}
            values.clear()
        return self.function(*args, **kwargs)

    def refuse(self, why: Outcome) -> bool:
        """End it with this outcome if it has not begun."""
        if not self._claim():
            return False
        self.end([why] * len(self._results))
        return True

    def cancel(self) -> None:
        """Drop the call if it has not begun, or cancel its coroutine."""
        if not self.refuse(WAS_CANCELLED) and self._task is not None and not self._cancelled:
            self._cancelled = True
            self._task.get_loop().call_soon_threadsafe(self._task.cancel)

    def returned(self, value: Any) -> None:
        """End it with what the function returned."""
        if len(self._results) == 1:
            self.end([Value(value)])
            return
        try:
            self.end([Value(v) for v in spread(value, len(self._results))])
        except Mismatch as e:
            self.raised(e.error)

    def raised(self, error: BaseException) -> None:
        """End it with what the function raised."""
        if self._cancelled and isinstance(error, asyncio.CancelledError):
            self.end([WAS_CANCELLED] * len(self._results))
            return
        frames = error.__traceback__
        while frames and frames.tb_next and frames.tb_frame.f_globals.get("__package__") == __package__:
            frames = frames.tb_next  # the caller reads of user code only
        cause, text = innermost(error.with_traceback(frames))
        if not isinstance(cause, Exception):  # SystemExit and the like end no program from here
            cause = RuntimeError(f"{type(cause).__name__}: {cause!r}")
        self.end([Raised(cause, text)] * len(self._results))

    def end(self, outcomes: list[Outcome]) -> None:
        """Give every reference its outcome."""
        for result, outcome in zip(self._results, outcomes):
            result.call = None
            settle(result, outcome)

    def _claim(self) -> bool:
        with self._lock:
            begun, self._begun = self._begun, True
        return not begun

    def _begin(self) -> bool:
        """Whether it is to run: it was not given up, and no argument failed, which else is its own outcome."""
        if not self._claim():
            return False
        for value in self._values.values():
            outcome = value.result()
            if not isinstance(outcome, Value):
                self.end([outcome] * len(self._results))
                return False
        return True
