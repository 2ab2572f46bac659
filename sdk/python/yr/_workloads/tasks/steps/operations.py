"""What the adapter of an agent library needs from the steps of a task. It knows no such library."""

from __future__ import annotations

import collections
import types
from collections.abc import Awaitable, Hashable, Mapping
from typing import Any, Callable

from yr._base import modules
from yr._workloads.tasks.steps import branches, plain_steps, steps, streams
from yr._workloads.tasks.steps.calls import running_call


def are_recorded() -> bool:
    """Return whether a step that is called here gets a record."""
    return branches.recording() is not None


def may_nest() -> bool:
    """Return whether a step that is called here may call further steps."""
    branch = branches.recording()
    return bool(branch and branch.attempt.nested_steps)


def warn_inside_step(text: str) -> None:
    """Warn if the caller is inside of a step, and the task has left ``nested_steps`` at its default."""
    if (call := running_call()) and call.attempt.nested_steps is None:
        call.attempt.warn(text, plain_steps.old_rule(call))


def emit_once(value: Any) -> None:
    """Like ``emit``, but a step that runs again neither withdraws nor repeats the item."""
    if branch := branches.recording():
        streams.add_once(branch, "emit", value, {"value": streams.encode(value, "an item of a stream")})


class Operation:
    """One call of a step that a library defines.

    Attributes:
        watched: a value that the step must not change, and the warning for a replay if it has.
        opens_client: the step's asyncio tasks serve a connection. They neither keep the worker nor end with the task.
    """

    watched: tuple[Any, str] = (None, "")
    opens_client = False
    _call: Any = None

    def __init__(self, module: str, name: str, key: Any) -> None:
        self._module, self._name, self._key = module, name, key

    async def run(self, body: Callable[[], Awaitable[Any]], options: Mapping[str, Any]) -> Any:
        """Run or replay the step, with options of ``yr.step``."""
        if not are_recorded():
            plain_steps.warn_of_ignored(self._name, {**options, "no_retry": ()})  # adapters set no_retry on every step
            return await body()

        async def function() -> Any:
            call, (value, warning) = self._call, self.watched
            before, call.opens_client = _snapshot(value), self.opens_client
            try:
                return await body()
            finally:
                after, call.opens_client = _snapshot(value), False
                if len(before) != len(after) or not all(map(_is_same, before, after)):
                    call.record.hazard = warning

        function.__module__, function.__qualname__ = self._module, self._name  # both are in the step's key
        steps.on_call(function, lambda call: setattr(self, "_call", call))
        return await steps.step(key=lambda: self._key, **options)(function)()

    def repeat_after(self, error: BaseException) -> None:
        """Have a retry run the step again, if this exception ends the attempt or the step around it."""
        if self._call and self._call.record.outcome:
            self._call.steps.raised.append((error, self._call.record))


def _snapshot(value: Any) -> list[Any]:
    """Flatten containers and the public attributes of the user's classes. A library's objects change as they work."""
    leaves, left = [], [value]
    seen: dict[int, Any] = {}
    for one in left:  # which grows
        if isinstance(one, dict):
            parts = [*one, *one.values()]
        elif isinstance(one, (list, tuple, set, collections.deque, bytearray)):
            parts = list(one)
        elif isinstance(one, types.SimpleNamespace) or modules.is_own_class(type(one)):
            slots = [name for cls in type(one).__mro__ for name in getattr(cls, "__slots__", ())]
            parts = [getattr(one, name, None) for name in (*getattr(one, "__dict__", ()), *slots) if name[:1] != "_"]
            leaves.append(one)
        else:
            leaves.append(one)
            continue
        if id(one) not in seen:
            seen[id(one)] = one
            leaves.append(len(parts))
            left += parts
    return leaves


def _is_same(before: Any, after: Any) -> bool:
    return before is after or (isinstance(before, Hashable) and (before == after) is True)
