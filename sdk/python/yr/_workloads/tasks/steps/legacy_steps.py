"""Steps of task code that early 0.1.0 has pickled. That version identifies a step by its name and ordinal."""

from __future__ import annotations

from typing import Any, Callable

from yr._workloads.tasks.data import client, values
from yr._workloads.tasks.steps import attempt, branches
from yr._workloads.tasks.steps.calls import Call


class Step:
    """One call. The pickled code reads ``known``, and passes a new result to ``keep``."""

    def __init__(self, name: str) -> None:
        self.known, self._call = b"", None
        if branch := branches.outside_steps():
            self._call = call = Call(branch, name, None, f"{name}(...)")
            call.decide()
            if branch.attempt.resumed:
                self.known = client.get(f"/{branch.attempt.id}/step", name=call.record.name)

    def __enter__(self) -> Step:
        if self._call:
            self._call.begin()
        return self

    def __exit__(self, *_: object) -> None:
        if self._call:
            self._call.close()

    def keep(self, value: Any) -> Any:
        """Store a result, and return it once it is on disk."""
        if call := self._call:
            name = call.record.name
            returned = values.dumps(value, f"the result of step {name}", values.MAX_OUTPUT)
            call.steps.save({"step": name, "returned": returned})
        return value


async def awaited(this: Step, call: Callable[[], Any]) -> Any:
    """Replay or run a step that is a coroutine function."""
    with this:
        return values.loads(this.known) if this.known else this.keep(await call())


def install() -> None:
    """Define the names that the pickled code imports from the module ``attempt``."""
    vars(attempt).update(_Step=Step, _await=awaited)
