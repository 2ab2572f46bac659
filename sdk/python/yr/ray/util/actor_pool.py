"""``ActorPool``: distributes values among actors, one call per actor at a time."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator
from typing import Any, Callable

from yr.ray._objects import get, wait

_Submit = Callable[[Any, Any], Any]  # takes an actor and a value, and returns the result of .remote()


class ActorPool:
    """A pool of actors. An actor becomes idle when the result of its call is taken."""

    def __init__(self, actors: Iterable[Any]) -> None:
        self._idle = deque(actors)
        self._backlog: deque[tuple[_Submit, Any]] = deque()
        self._running: dict[Any, tuple[Any, Any]] = {}  # first reference -> actor and all references; oldest first

    def map(self, fn: _Submit, values: Iterable[Any]) -> Iterator[Any]:
        """Submit all values, and return their results in order. Results of earlier submissions are discarded."""
        return self._map(fn, values, self.get_next)

    def map_unordered(self, fn: _Submit, values: Iterable[Any]) -> Iterator[Any]:
        """Like :meth:`map`, but return the results as they finish."""
        return self._map(fn, values, self.get_next_unordered)

    def _map(self, fn: _Submit, values: Iterable[Any], take: Callable[[], Any]) -> Iterator[Any]:
        while self._running:
            self._release(next(iter(self._running)))
        for value in values:
            self.submit(fn, value)
        return (take() for _ in iter(self.has_next, False))

    def submit(self, fn: _Submit, value: Any) -> None:
        """Call ``fn(actor, value)`` as soon as an actor is idle."""
        self._backlog.append((fn, value))
        self._dispatch()

    def has_next(self) -> bool:
        """Return whether a result has yet to be taken."""
        return bool(self._running)

    def get_next(self, timeout: float | None = None, ignore_if_timedout: bool = False) -> Any:
        """Return the oldest call's result, or raise ``TimeoutError``. ``ignore_if_timedout`` then discards the call."""
        return self._take(list(self._running)[:1], timeout, ignore_if_timedout)

    def get_next_unordered(self, timeout: float | None = None, ignore_if_timedout: bool = False) -> Any:
        """Like :meth:`get_next`, but return the result of any finished call."""
        return self._take(list(self._running), timeout, ignore_if_timedout)

    def has_free(self) -> bool:
        """Return whether an actor is idle."""
        return bool(self._idle)

    def pop_idle(self) -> Any:
        """Remove an idle actor from the pool and return it, or return None."""
        return self._idle.pop() if self._idle else None

    def push(self, actor: Any) -> None:
        """Add an actor. Raises ``ValueError`` if the pool has it already."""
        if actor in self._idle or any(actor == busy for busy, _ in self._running.values()):
            raise ValueError(f"{actor} is already in this pool")
        self._idle.append(actor)
        self._dispatch()

    def _dispatch(self) -> None:
        while self._idle and self._backlog:
            fn, value = self._backlog.popleft()
            refs = fn(self._idle[-1], value)
            self._running[refs[0] if isinstance(refs, list) else refs] = self._idle.pop(), refs

    def _take(self, candidates: list[Any], timeout: float | None, discard: bool) -> Any:
        if not candidates:
            raise StopIteration("the pool has no more results")
        ready, _ = wait(candidates, timeout=timeout)
        if ready:
            return get(self._release(ready[0]))
        if discard:
            self._release(candidates[0])
        raise TimeoutError(f"no result was ready within {timeout} s")

    def _release(self, first_ref: Any) -> Any:
        actor, refs = self._running.pop(first_ref)
        self._idle.append(actor)
        self._dispatch()
        return refs
