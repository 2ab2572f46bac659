"""The memory of values: what a program fills before it is published, and what it reads where it lies.

A view keeps its memory: neither the end of the buffer that it came from nor a newer value of the key changes it.
"""

from __future__ import annotations

import mmap
import sys
from typing import TYPE_CHECKING, Any, Callable

from yr._core.protocol import keyframes
from yr._core.protocol.keyframes import Write
from yr._core.protocol.wire import Place
from yr._core.shared_memory.memory import OWN_SLAB_FROM, Room
from yr.datasystem.errors import error_of

from . import status
from .enums import ConsistencyType, WriteMode
from .latches import SHARED_FROM, Latch, SharedLatch
from .status import GOOD, Failed, Status

if TYPE_CHECKING:
    from .connection import Connection

SEALED = "the object is sealed: it can be read and deleted, not written"


class Draft:
    """The bytes of a value that its program writes: shared memory if they are many, else memory of its own.

    What was published is final: who goes on writing changes his own bytes, and may publish those.
    """

    __slots__ = ("_bytes", "_connection", "_room", "_sent", "size")

    def __init__(self, connection: Connection, size: int) -> None:
        if size < 1:
            raise Failed(status.INVALID, "The dataSize value should be bigger than zero.")
        keys = connection.ready()
        self.size = size
        self._connection = connection
        self._sent = False
        self._room: Room | None = None
        self._bytes = b""
        if size < OWN_SLAB_FROM:  # to copy it costs no more than pages of its own
            self._bytes = bytearray(size)
        else:
            self._room = keys.room(size, connection)

    @property
    def view(self) -> memoryview:
        """The bytes, to be written."""
        return memoryview(self._bytes) if self._room is None else self._room.view()

    def value(self) -> Any:
        """Return what to publish: bytes that are copied before others see them, or a place that is final now."""
        if self._room is None or self._sent:
            return self.view
        self._connection.ready().published(self._room)
        self._sent = True
        return self._room.place


class _Latched:
    """Latches and their statuses, for everything that has bytes."""

    def __init__(self, connection: Connection, key: bytes, size: int) -> None:
        self._connection = connection
        self._key = key
        self._size = size
        self._latch: Latch | SharedLatch = SharedLatch(connection, key) if size >= SHARED_FROM else Latch()

    def get_size(self) -> int:
        """Return the number of bytes."""
        return self._size

    def rlatch(self, timeout_sec: int = 60) -> Status:
        """Keep writers off that take the latch too."""
        return self._try(self._latch.take, False, timeout_sec)

    def unrlatch(self) -> Status:
        """End :meth:`rlatch`."""
        return self._try(self._latch.give_back, False)

    def _try(self, call: Callable[..., Any], *args: Any) -> Status:
        try:
            call(*args)
            return GOOD
        except Exception as e:
            return self._connection.status_of(e)


class ReadOnlyBuffer(_Latched):
    """A value that was read."""

    def __init__(self, connection: Connection, key: bytes, view: memoryview) -> None:
        super().__init__(connection, key, len(view))
        self._view = view

    def immutable_data(self, with_latch: bool = False, timeout_sec: int = 60) -> tuple[Status, memoryview | None]:
        """Return the bytes where they lie; ``with_latch`` waits until no writer has the latch."""
        if with_latch:
            taken = self.rlatch(timeout_sec)
            if taken.is_error():
                return taken, None
            self.unrlatch()
        return GOOD, self._view


class Buffer(_Latched):
    """An object: one that its program made and publishes, or one that it got."""

    def __init__(
        self,
        connection: Connection,
        key: bytes,
        data: Draft | memoryview,
        consistency: int = ConsistencyType.PRAM,
    ) -> None:
        super().__init__(connection, key, data.size if isinstance(data, Draft) else len(data))
        self._consistency = consistency
        self._data = data
        self._sealed = False
        self._published = not isinstance(data, Draft)
        self._private = Latch()  # until it is published nobody else knows of the object

    def rlatch(self, timeout_sec: int = 60) -> Status:
        """Keep writers off that take the latch too."""
        return self._take(False, timeout_sec)

    def unrlatch(self) -> Status:
        """End :meth:`rlatch`."""
        return self._try(self._give_back, False)

    def wlatch(self, timeout_sec: int = 60) -> Status:
        """Keep everybody off who takes the latch too."""
        if self._sealed:
            return Status(status.ALREADY_SEALED, SEALED)
        return self._take(True, timeout_sec)

    def unwlatch(self) -> Status:
        """End :meth:`wlatch`."""
        return self._try(self._give_back, True)

    def _take(self, write: bool, seconds: int) -> Status:
        latch = self._latch if self._published else self._private
        return self._try(latch.take, write, seconds)

    def _give_back(self, write: bool) -> None:
        self._private.give_back(write)  # it may have been taken before the object was published
        self._latch.give_back(write)

    def immutable_data(self) -> tuple[Status, memoryview]:
        """Return the bytes, read-only."""
        view = self._data.view if isinstance(self._data, Draft) else self._data
        return GOOD, view.toreadonly()

    def mutable_data(self) -> tuple[Status, memoryview | None]:
        """Return the bytes to write to. Others see what was written once it is published."""
        try:
            return GOOD, self._own().view
        except Exception as e:
            return self._connection.status_of(e), None

    def memory_copy(self, value: Any) -> Status:
        """Write ``value`` at the beginning."""
        return self._try(self._copy, value)

    def publish(self, nested_keys: Any = ()) -> Status:
        """Make the object what its key is bound to."""
        return self._try(self._publish, nested_keys, 0)

    def seal(self, nested_keys: Any = ()) -> Status:
        """Publish it for the last time."""
        return self._try(self._publish, nested_keys, keyframes.SEAL)

    def invalidate_buffer(self) -> Status:
        """Take the object back: nobody can get it any more."""
        return self._try(self._invalidate)

    def _own(self) -> Draft:
        """Return memory of this buffer's own; what was got is copied there first."""
        if not isinstance(self._data, Draft):
            draft = Draft(self._connection, self._size)
            draft.view[:] = self._data
            self._data = draft
        return self._data

    def _copy(self, value: Any) -> None:
        data = memoryview(value).cast("B")
        if not 0 < len(data) <= self._size:
            text = f"a copy has 1 to {self._size} bytes, which is the size of the object, not {len(data)}"
            raise Failed(status.INVALID, text)
        self._own().view[: len(data)] = data

    def _publish(self, nested_keys: Any, flags: int) -> None:
        if self._sealed:
            raise Failed(status.ALREADY_SEALED, SEALED)
        nested = [key.encode() for key in nested_keys or ()]
        write = Write(self._key, self._own().value(), nested)
        flags |= keyframes.NESTED if nested else 0
        timeout = self._connection.options.request_ms
        answer = self._connection.ready().set_all(
            [write], timeout, WriteMode.NONE_L2_CACHE, consistency=self._consistency, flags=flags
        )
        if answer.code:
            raise Failed(status.of_code(answer.code), answer.text)
        self._published = True
        self._sealed = bool(flags & keyframes.SEAL)

    def _invalidate(self) -> None:
        answer = self._connection.ready().ask({"invalidate": self._key}, self._connection.options.request_ms)
        said = answer["status"]
        if said and said["code"]:
            raise Failed(status.of_code(said["code"]), said["message"])


class StateValueBuffer:
    """Memory for the value of a key, to be filled and given to ``MSetBuffer``. Its methods raise ``RuntimeError``."""

    def __init__(self, key: bytes, draft: Draft, options: tuple) -> None:
        self.key = key
        self.draft = draft
        self.options = options  # write mode and ttl
        self._latch = Latch()  # nobody else knows of it

    def MutableData(self) -> memoryview:
        """Return the bytes, to be written."""
        return self.draft.view

    def ImmutableData(self, with_latch: bool = False, timeout: int = 60) -> memoryview:
        """Return the bytes, read-only."""
        if with_latch:
            self.RLatch(timeout)
            self.UnRLatch()
        return self.draft.view.toreadonly()

    def RLatch(self, timeout: int = 60) -> None:
        """Keep other threads from writing, if they take the latch too."""
        try:
            self._latch.take(False, timeout)
        except Failed as e:
            raise error_of(e.status) from None

    def UnRLatch(self) -> None:
        """End :meth:`RLatch`."""
        self._latch.give_back(False)

    def GetSize(self) -> int:
        """Return the number of bytes."""
        return self.draft.size


if sys.version_info >= (3, 12):

    class ValueView:
        """The bytes of a value that was read: ``memoryview(x)`` gives them where they lie."""

        __slots__ = ("_view",)

        def __init__(self, view: memoryview) -> None:
            self._view = view

        def __buffer__(self, flags: int) -> memoryview:
            return self._view

        def __len__(self) -> int:
            return len(self._view)

        def GetSize(self) -> int:
            """Return the number of bytes."""
            return len(self._view)

    def value_view(connection: Connection, id: bytes, value: Any) -> ValueView:
        """Return a value as something that ``memoryview()`` takes."""
        return ValueView(connection.view(id, value) if type(value) is Place else memoryview(value))

else:  # only classes written in C can be given to memoryview()
    MAPPED_FROM = 1 << 20  # bytes of a value that is mapped once more: fewer are copied in the same time

    class _Copy(bytes):
        """The bytes of a value that was read."""

        def GetSize(self) -> int:
            """Return the number of bytes."""
            return len(self)

    class _Mapped(mmap.mmap):
        """The bytes of a value that was read, where they lie."""

        held: Any = None  # keeps them there

        def GetSize(self) -> int:
            """Return the number of bytes."""
            return len(self)

    def value_view(connection: Connection, id: bytes, value: Any) -> _Copy | _Mapped:
        """Return a value as something that ``memoryview()`` takes."""
        if type(value) is not Place:
            return _Copy(value)
        if value.length < MAPPED_FROM or value.offset % mmap.ALLOCATIONGRANULARITY or connection.is_remote():
            return _Copy(connection.view(id, value))
        mapped = _Mapped(-1, value.length, mmap.MAP_PRIVATE, mmap.PROT_READ)  # one of a file would keep a descriptor
        mapped.held = connection.ready().show(id, value, memoryview(mapped)), connection
        return mapped
