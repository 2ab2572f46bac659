"""What a task can do while it runs: know itself, show progress, and take steps that are remembered."""

from __future__ import annotations

import contextvars
import functools
import inspect
from typing import TYPE_CHECKING, Any, Callable, TypeVar, cast

from . import door, values

if TYPE_CHECKING:
    from .host import Host

F = TypeVar("F", bound=Callable[..., Any])

host: Host | None = None  # in a worker of tasks
_in_step = contextvars.ContextVar("in_step", default=False)


class Attempt:
    """One run of a task's function.

    Attributes:
        id: of the task; the same in all its attempts.
        number: of this attempt, from 1.
    """

    # The host's and the runner's.
    _stop = ""  # why it must
    _children = False
    _progress = b""  # that the home has not been told

    def __init__(self, work: dict[str, Any]) -> None:
        self.id: str = work["id"]
        self.number: int = work["attempt"]
        self._work = work
        self._steps: dict[str, int] = {}  # how often each was taken

    def _dumps(self, value: Any, what: str) -> bytes:
        given = self._work["input"]
        if given and not values.is_pickle(given):
            return values.as_json(value, what, values.MAX_OUTPUT)
        return values.dumps(value, what, values.MAX_OUTPUT)


def current() -> Attempt | None:
    """The attempt that runs in this process; ``None`` outside of a task."""
    return host.attempt if host else None


def progress(value: Any) -> None:
    """Show how far the task is, to ``Run.progress``. It does not wait, and does nothing outside of a task."""
    if host and (attempt := host.attempt):
        output = attempt._dumps(value, "the progress of a task")
        with host.lock:
            attempt._progress = output


def step(function: F) -> F:
    """Remember what ``function`` returns in a task: a later attempt gets that, and does not call it.

    A call is known by the function's name and by how many calls of that name the attempt has made before. So a task
    must call a step in the same order each time. Outside of a task, and inside of a step, it is the plain function.
    """
    name = getattr(function, "__qualname__", type(function).__name__)

    def plain(*args: Any, **kwargs: Any) -> Any:
        with _Step(name) as this:
            return values.loads(this.known) if this.known else this.keep(function(*args, **kwargs))

    def awaited(*args: Any, **kwargs: Any) -> Any:
        return _await(_Step(name), functools.partial(function, *args, **kwargs))

    return cast(F, functools.wraps(function, updated=())(awaited if inspect.iscoroutinefunction(function) else plain))


async def _await(this: _Step, call: Callable[[], Any]) -> Any:
    with this:
        return values.loads(this.known) if this.known else this.keep(await call())


class _Step:
    """One call of a step."""

    def __init__(self, name: str) -> None:
        self.known = b""
        self._attempt = attempt = None if _in_step.get() else current()
        if attempt:
            attempt._steps[name] = count = attempt._steps.get(name, 0) + 1
            self._name = f"{name} {count}"
            if attempt.number > 1:
                self.known = door.get(f"/{attempt.id}/step", name=self._name)

    def __enter__(self) -> _Step:
        self._token = _in_step.set(True)
        return self

    def __exit__(self, *_: object) -> None:
        _in_step.reset(self._token)

    def keep(self, value: Any) -> Any:
        if host and self._attempt:
            returned = values.dumps(value, f"the result of step {self._name}", values.MAX_OUTPUT)
            host.remember({"id": self._attempt.id, "step": self._name, "returned": returned})
        return value
