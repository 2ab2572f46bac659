"""The private methods of references, generators and actor handles that Ray's libraries call."""

from __future__ import annotations

import threading
from typing import Any, Callable

from yr import apis, introspection
from yr.generator import ObjectRefGenerator
from yr.ray._private import actor_states
from yr.ray._unsupported import message

_NIL_ID = b"0" * 20


class ReferenceMethods:
    """A base of ``ObjectRef``."""

    __slots__ = ()

    @classmethod
    def nil(cls: Any) -> Any:
        """Return the reference that names no object."""
        return cls(_NIL_ID)

    def is_nil(self: Any) -> bool:
        """Return whether the reference names no object."""
        return bool(self.binary() == _NIL_ID)

    def _on_ready(self: Any, callback: Callable[[None], None]) -> Callable[[], None]:
        """Call ``callback(None)`` when the object has a value or an error. Return a function that cancels this."""
        cancelled = threading.Event()

        def notify(ref: Any) -> None:
            if not cancelled.is_set():
                callback(None)

        introspection.on_ready(self, notify)
        return cancelled.set

    async def _ready(self) -> Any:
        """Wait until the object has a value or an error, and return this reference."""
        import asyncio

        loop, ready = asyncio.get_running_loop(), asyncio.Event()

        def wake(error: None) -> None:
            loop.call_soon_threadsafe(ready.set)

        cancel = self._on_ready(wake)
        try:
            await ready.wait()
        finally:
            cancel()
        return self


class GeneratorMethods:
    """A base of ``ObjectRefGenerator``, which supplies ``_reference_class``."""

    __slots__ = ()

    @property
    def _generator_ref(self: Any) -> Any:
        """The reference of the call itself. Unlike ``completed``, it does not lift back pressure."""
        ref = ObjectRefGenerator.completed(self, keep_window=True)
        ref.__class__ = self._reference_class
        return ref

    def _stream_exhausted(self: Any) -> bool:
        return bool(self.exhausted())

    def _next_sync(self: Any, timeout_s: float | None = None) -> Any:
        """Return the next reference, or the nil reference after the timeout."""
        return next(self) if apis.wait([self], 1, timeout_s)[0] else self._reference_class.nil()

    def _get_next_ref_n(self: Any, count: int) -> list[Any]:
        """Return the reference of the next item at once, without taking it."""
        if count != 1:
            raise NotImplementedError(message("looking more than one item ahead in a generator"))
        ref = introspection.peek(self)
        ref.__class__ = self._reference_class
        return [ref]

    def _consume_next_ref_n(self: Any, count: int) -> None:
        for _ in range(count):
            next(self, None)


class HandleMethods:
    """A base of ``ActorHandle``."""

    _was_created = False

    def _get_local_state(self: Any) -> int:
        state = actor_states.actor_state(self._yr_instance.instance_id)
        if state != actor_states.ActorState.PENDING_CREATION:
            self._was_created = True
        elif self._was_created:  # a drain moves the actor, which yr does not count as a restart
            return actor_states.ActorState.RESTARTING
        return state
