"""Steps as the code that d82a33a has stored takes them: known by their name and their count."""

from __future__ import annotations

from typing import Any, Callable

from . import attempt, branches, door, values
from .calls import Call


class Step:
    """One call. Such code reads ``known``, and gives a new result to ``keep``."""

    def __init__(self, name: str) -> None:
        self.known, self._call = b"", None
        if branch := branches.outside_steps():
            self._call = call = Call(branch, name, None, f"{name}(...)")
            call.decide()
            if branch.attempt._resumed:
                self.known = door.get(f"/{branch.attempt.id}/step", name=call.record.name)

    def __enter__(self) -> Step:
        if self._call:
            self._call.begin()
        return self

    def __exit__(self, *_: object) -> None:
        if self._call:
            self._call.close()

    def keep(self, value: Any) -> Any:
        """Return a result when it is on disk."""
        if call := self._call:
            name = call.record.name
            returned = values.dumps(value, f"the result of step {name}", values.MAX_OUTPUT)
            call.steps.save({"step": name, "returned": returned})
        return value


async def awaited(this: Step, call: Callable[[], Any]) -> Any:
    """The same for a coroutine function."""
    with this:
        return values.loads(this.known) if this.known else this.keep(await call())


def install() -> None:
    """Put both where that code looks for them."""
    vars(attempt).update(_Step=Step, _await=awaited)
