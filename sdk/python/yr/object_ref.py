"""``ObjectRef``: a reference to a value that exists, or will.

A reference is its identifier and nothing else; what is known about it lives in the runtime's table.
"""

from __future__ import annotations

from collections.abc import Generator
from types import MethodType
from typing import TYPE_CHECKING, Any, Callable

from yr._base import edition as _edition
from yr._base.edition import Rule
from yr._base.generics import AnyArgument, T_co
from yr._core.process.current import current, require
from yr._core.process.references import Local, drop, nested
from yr.exception import GeneratorFinished, YRInvokeError, YRTimeoutError, direct_timeout, remote_error

if TYPE_CHECKING:  # imported where they are used: they cost more than the rest of the start
    import asyncio
    import concurrent.futures

__all__ = ["ObjectRef", "ObjectRefDirect"]

_ID_LENGTH = 20
_new = object.__new__


class DefaultTimeout(int):
    """Seconds that the user has not chosen."""


DEFAULT_GET_TIMEOUT = DefaultTimeout(300)


class ObjectRef(AnyArgument[T_co]):
    """A reference to the result of a call, or to an object that was put.

    References compare and hash by identifier, may be copied, awaited, passed as arguments and
    pickled. The object lives as long as a reference to it exists anywhere in the job.
    """

    __slots__ = ("__del__", "__weakref__", "_id")

    # A call waits for the references inside its arguments, unless one is of a subclass that sets this to False.
    awaited_when_nested = True

    def __init__(self, id: bytes | str) -> None:
        self._id = counted = id if type(id) is bytes else _counted(id)  # type: ignore[arg-type]
        self.__del__ = MethodType(drop, counted)  # hot: at_end(counted)

    # ---- identity

    @property
    def id(self) -> str:
        """The identifier, 20 characters."""
        return self._id.decode()

    @property
    def task_id(self) -> str:
        """The call that makes the object; it has the identifier of its first result."""
        return self._id.decode()

    @property
    def instance_id(self) -> str:
        """Where the call runs; empty, because placement may change until it has run."""
        return ""

    @property
    def npu_obj_ids(self) -> list:
        """Identifiers of parts in accelerator memory: none."""
        return []

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ObjectRef) and other._id == self._id

    def __hash__(self) -> int:
        return hash(self._id)

    def __repr__(self) -> str:
        return self._id.decode()

    __str__ = __repr__

    def __copy__(self) -> ObjectRef:
        return self

    def __deepcopy__(self, memo: dict) -> ObjectRef:
        return self

    def __reduce__(self) -> tuple:
        if nested.ids is not None:
            nested.ids.append(self._id)
            if not self.awaited_when_nested:
                nested.unawaited = True
        return _restore, (self._id,)

    # ---- the value

    def get(self, timeout: float | None = DEFAULT_GET_TIMEOUT) -> Any:
        """Return the value, decoded as JSON if it is that: meant for results of function services."""
        import json

        seconds = limit(timeout) if type(timeout) is DefaultTimeout else timeout
        try:
            value = require().get([self], None if seconds == -1 else seconds)[0]
        except YRTimeoutError as e:
            notice_timeout(timeout, e)
            raise
        if isinstance(value, memoryview):
            value = bytes(value)
        if isinstance(value, (str, bytes)):
            try:
                return json.loads(value)
            except ValueError:
                pass
        return value

    def wait(self, timeout: float | None = None) -> None:
        """Wait until the value, or an error, is there; raise ``YRTimeoutError`` if it is not in time."""
        if not require().wait([self], 1, None if timeout in (None, -1) else timeout):
            text = f"object {self} is not ready after {timeout} s"
            raise remote_error(4005, text.encode(), False, "failed to wait object")

    def done(self) -> bool:
        """Say whether the value, or an error, is there."""
        return require().is_ready(self)

    def is_exception(self) -> bool:
        """Wait, then say whether the call failed."""
        return self._outcome()[1] is not None

    def exception(self) -> None:
        """Wait, then raise what the call raised; return ``None`` if it succeeded."""
        error = self._outcome()[1]
        if error is not None:
            raise error

    def cancel(self) -> bool:
        """Futures of this reference cannot be cancelled; use ``yr.cancel`` for the call."""
        return False

    def set_data(self, value: Any) -> None:
        """Give the reference a value in this process, until the call's own result comes."""
        require().set_local(self._id, Local(value))

    def set_exception(self, error: BaseException) -> None:
        """Give the reference an exception in this process, until the call's own result comes."""
        require().set_local(self._id, Local(error=error))

    def _outcome(self) -> tuple:
        runtime = require()
        runtime.wait([self], 1, None)
        try:
            return runtime.get([self], None)[0], None
        except Exception as e:
            return None, self.convert_error(e)

    @staticmethod
    def convert_error(error: Exception) -> Exception:
        """Return the exception that callbacks, futures and ``await`` get for a failure. Subclasses may override it."""
        return error

    # ---- without waiting

    def on_complete(self, callback: Callable[[Any], None]) -> None:
        """Have ``callback(value or exception)`` called once, on a thread of the runtime."""

        def call() -> None:
            value, error = self._outcome()
            callback(value if error is None else error)

        require().when_ready(self._id, lambda: require().run_callback(call))

    def on_freed(self, callback: Callable[[], None]) -> None:
        """Have ``callback()`` called once, on a thread of the runtime, when nothing refers to the object any more.

        References in other processes, in unfinished calls and inside other objects count. So does one in the
        callback itself, which would then never run. Nothing is called after ``yr.finalize``. An argument that is
        kept for recomputing a lost result is not free yet. Local mode does not offer this method.

        Raises:
            ValueError: the object is not a put, a result or an item of this process.
        """
        require().when_freed(self._id, callback)

    def get_future(self) -> concurrent.futures.Future:
        """Return a future that other threads may wait for."""
        import concurrent.futures

        future: concurrent.futures.Future = concurrent.futures.Future()

        def call() -> None:
            if future.set_running_or_notify_cancel():
                value, error = self._outcome()
                if error is None:
                    future.set_result(value)
                else:
                    future.set_exception(error)

        require().when_ready(self._id, lambda: require().run_callback(call))
        return future

    def as_future(self) -> asyncio.Future:
        """Return a future of the running event loop. Cancelling it does not cancel the call."""
        import asyncio

        loop = asyncio.get_running_loop()
        future = loop.create_future()
        runtime = require()

        def resolve() -> None:
            runtime.awaiting(job, -1)
            if future.done():
                return
            value, error = self._outcome()
            if error is None:
                future.set_result(value)
            elif isinstance(error, StopIteration):  # a future refuses it
                future.set_exception(RuntimeError(f"remote code raised {error!r}"))
            else:
                future.set_exception(_finished(error))

        def ready() -> None:
            try:
                loop.call_soon_threadsafe(resolve)
            except RuntimeError:
                pass  # the loop was closed meanwhile; nobody waits any more

        job = runtime.awaiting(None, 1)
        runtime.when_ready(self._id, ready)
        return future

    def __await__(self) -> Generator[Any, None, T_co]:
        return self.as_future().__await__()


class ObjectRefDirect(ObjectRef):
    """A reference to a result of a direct call (``f.invoke_direct()``), which has at most 100 MiB.

    It may be used like any other. ``get`` gives the value as it is, and a timeout, also of ``yr.get``, is a
    ``concurrent.futures.TimeoutError`` too.
    """

    __slots__ = ()

    def get(self, timeout: float | None = DEFAULT_GET_TIMEOUT) -> Any:
        """Return the value."""
        try:
            return require().get([self], limit(-1 if timeout is None else timeout))[0]
        except YRTimeoutError as e:
            notice_timeout(timeout, e)
            raise direct_timeout(e) from None


def notice_timeout(timeout: Any, error: YRTimeoutError) -> None:
    """Tell the user if the default timeout has caused an error, and not their own timeout or the call itself."""
    if type(timeout) is DefaultTimeout and limit(timeout) and not isinstance(error, YRInvokeError):
        _edition.notice(Rule.GET_WITHOUT_TIMEOUT)


def limit(timeout: Any) -> float | None:
    """Return the seconds that a program is ready to wait for values; ``None`` is for ever."""
    if type(timeout) is DefaultTimeout:
        return None if _edition.has(Rule.GET_WITHOUT_TIMEOUT) else timeout
    if isinstance(timeout, bool) or not isinstance(timeout, (int, float)):
        if hasattr(timeout, "total_seconds"):
            return limit(max(0, timeout.total_seconds()))
        raise TypeError(f"invalid type for 'timeout', actual: {type(timeout)}, expect: a number of seconds")
    if timeout != -1 and not timeout > 0:
        raise ValueError("Parameter 'timeout' should be greater than 0 or equal to -1 (no timeout)")
    return None if timeout == -1 else timeout


def _counted(id: str) -> bytes:
    """The identifier that a program wrote down (``ref.id``): one more reference in this process."""
    if not isinstance(id, str):
        raise TypeError(f"invalid type for 'id', actual: {type(id)}, expect: {str}")
    if len(id) != _ID_LENGTH or not (id.isascii() and id.isalnum()):
        raise ValueError(f"invalid object id {id!r}: it has {_ID_LENGTH} letters and digits, as ref.id gives them")
    runtime = current()
    if runtime is not None:
        runtime.adopt(id.encode())
    return id.encode()


def _restore(id: bytes) -> ObjectRef:
    """Unpickle a reference: it counts in this process from now on."""
    ref = _new(ObjectRef)
    ref._id = id
    table = nested.table
    if table is not None:
        table.adopt(id, ref)
        return ref
    runtime = current()
    if runtime is not None:
        runtime.adopt(id, ref)
    return ref


class GeneratorEndError(RuntimeError):
    """What the result of a generator call itself holds: all items were given."""


GeneratorEndError.__module__ = "yr.generator"  # its public name, which pickles use


def _finished(error: Exception) -> Exception:
    """The form of an error that an awaitable raises."""
    return GeneratorFinished(str(error)) if isinstance(error, GeneratorEndError) else error
