"""``ObjectRefGenerator``: what calling a generator function gives, at once."""

from __future__ import annotations

import weakref
from typing import TYPE_CHECKING, Any, NoReturn

from yr._base.generics import Generic, T_co
from yr.object_ref import GeneratorEndError, ObjectRef

if TYPE_CHECKING:
    from typing import Protocol

    class Items(Protocol):
        """The items of one call, in a cluster or in local mode."""

        id: bytes

        def next(self) -> ObjectRef[Any] | None:
            """Wait for the next item; None if there is none."""

        async def next_async(self) -> ObjectRef[Any] | None:
            """Await the next item; None if there is none."""

        def completed(self, keep_window: bool = False) -> ObjectRef[None]:
            """Return the reference to the call's own result."""

        def exhausted(self) -> bool:
            """Return whether every item was taken."""

        def abandon(self) -> None:
            """Give up the remaining items."""


__all__ = ["GeneratorEndError", "ObjectRefGenerator"]

# The references that ``completed`` has returned, by the ID of their call. They read as None.
completions: weakref.WeakValueDictionary[bytes, ObjectRef] = weakref.WeakValueDictionary()


class ObjectRefGenerator(Generic[T_co]):
    """The items of a call that ``yield`` s, as references, while the function still runs.

        for ref in numbers.invoke(10):
            print(yr.get(ref))

        async for ref in numbers.invoke(10):
            print(await ref)

    ``next`` waits until an item is there. What the function raises is raised by the reference that
    would hold the next item; after it there are no more. A producer is ahead of its caller by 64
    items or 16 MiB at most, or by ``max_items_ahead``. Dropping the generator ends the function at its next ``yield``.
    """

    __slots__ = ("__weakref__", "_id", "_items")

    def __init__(self, items: Items) -> None:
        self._items = items
        self._id = items.id

    def __del__(self) -> None:
        try:
            self._items.abandon()
        except AttributeError:
            pass  # __init__ never ran

    def get_generator_id(self) -> str:
        """The identifier of the call."""
        return self._id.decode()

    def completed(self, *, keep_window: bool = False) -> ObjectRef[None]:
        """Return a reference that is ready when the call has ended. Reading it gives None, or raises the call's error.

        From now on the function does not wait for its items to be taken, unless ``keep_window`` is set.
        The reference is only for this process. To wait for the next item instead, pass the generator to ``yr.wait``.
        """
        return self._items.completed(keep_window)

    def exhausted(self) -> bool:
        """Return whether the call is known to have ended, and every item was taken. It does not wait."""
        return self._items.exhausted()

    def __iter__(self) -> ObjectRefGenerator[T_co]:
        return self

    def __next__(self) -> ObjectRef[T_co]:
        ref = self._items.next()
        if ref is None:
            raise StopIteration
        return ref

    def __aiter__(self) -> ObjectRefGenerator[T_co]:
        return self

    async def __anext__(self) -> ObjectRef[T_co]:
        ref = await self._items.next_async()
        if ref is None:
            raise StopAsyncIteration
        return ref

    def __repr__(self) -> str:
        return f"<yr generator {self.get_generator_id()}>"

    def __reduce__(self) -> NoReturn:
        raise TypeError("the items of a generator go to its caller; pass their references on, or a list of them")


class _End:
    """The value of a generator call that has ended: whoever reads it gets ``GeneratorEndError``."""

    def __init__(self, count: int, call: bytes) -> None:
        self._count, self._call = count, call

    def __reduce__(self) -> tuple[Any, ...]:
        return _ended, (self._count, self._call)


def _ended(count: int, call: bytes = b"") -> None:
    if call not in completions:
        raise GeneratorEndError(f"generator stop : it gave {count} items")
