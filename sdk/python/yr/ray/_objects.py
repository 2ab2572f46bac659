"""References and generators, and ``get``, ``put``, ``wait`` and ``cancel``.

The classes derive from yr's and add no fields. An object that yr returns is converted by assigning its ``__class__``,
so yr still recognizes references among arguments, and no list has to be unwrapped.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from types import GenericAlias
from typing import TYPE_CHECKING, Any, Callable

from yr import apis, generator, introspection, object_ref
from yr.config import MAX_INT32
from yr.exception import YRError, YRTypeError, YRValueError
from yr.ray import _session, cloudpickle
from yr.ray._errors import forced_cancels, translate
from yr.ray._ids import TaskID
from yr.ray._private.mixins import GeneratorMethods, ReferenceMethods
from yr.ray._strict import is_strict
from yr.ray.exceptions import GetTimeoutError

if TYPE_CHECKING:
    import asyncio
    import concurrent.futures

_NO_LIMIT = -1


class ObjectRef(object_ref.ObjectRef[Any], ReferenceMethods):
    """A reference to a value that exists or is being computed. It can be awaited."""

    __slots__ = ()
    __class_getitem__: Any = classmethod(GenericAlias)
    awaited_when_nested = False

    @staticmethod
    def convert_error(error: Exception) -> Exception:
        """Return the exception that futures and ``await`` raise."""
        return translate(error) if isinstance(error, YRError) else error

    def binary(self) -> bytes:
        """Return the object's identifier."""
        return self.id.encode()

    def hex(self) -> str:
        """Return the object's identifier as hexadecimal digits."""
        return self.binary().hex()

    def task_id(self) -> TaskID:  # type: ignore[override]
        """Return the ID of the call whose first result this is."""
        return TaskID.of(self.id)

    def future(self) -> concurrent.futures.Future[Any]:
        """Return a future of the value."""
        return self.get_future()

    def as_future(self) -> asyncio.Future[Any]:
        """Return a future of this thread's event loop, which need not run yet."""
        import asyncio

        try:
            asyncio.get_running_loop()
        except RuntimeError:
            return asyncio.wrap_future(self.future())
        return super().as_future()

    def _on_completed(self, callback: Callable[[Any], None]) -> None:
        self.on_complete(callback)

    def __repr__(self) -> str:
        return f"ObjectRef({self.hex()})"

    __str__ = __repr__

    def __reduce__(self) -> tuple[Any, ...]:
        cloudpickle.keep_if_pickling(self)
        return _restore, super().__reduce__()


def _restore(restore: Callable[..., Any], args: tuple[Any, ...]) -> Any:
    return converted(restore(*args))


class ObjectRefGenerator(generator.ObjectRefGenerator, GeneratorMethods):
    """The references of the values that a call yields, while the call still runs."""

    __slots__ = ()
    __class_getitem__: Any = classmethod(GenericAlias)
    _reference_class = ObjectRef

    def __next__(self) -> Any:
        return converted(super().__next__())

    async def __anext__(self) -> Any:
        return converted(await super().__anext__())

    def completed(self, *, keep_window: bool = False) -> Any:
        """Return a reference that is ready when the call has ended. It holds None or the call's error."""
        return converted(super().completed(keep_window=keep_window))

    def next_ready(self) -> bool:
        """Return whether ``next`` would return a reference at once."""
        return bool(apis.wait([self], 1, 0)[0]) and not self.exhausted()

    def is_finished(self) -> bool:
        """Return whether the call has ended, and all its references were taken."""
        return bool(apis.wait([self], 1, 0)[0]) and self.exhausted()


class DynamicObjectRefGenerator:
    """The value of a call with ``num_returns="dynamic"``: references to everything that it yielded."""

    def __init__(self, values: Iterable[Any]) -> None:
        self._refs = list(map(put, values))

    def __iter__(self) -> Iterator[ObjectRef]:
        return iter(self._refs)

    def __len__(self) -> int:
        return len(self._refs)


def converted(result: Any) -> Any:
    """Give the result of yr's ``invoke`` the classes of this module."""
    if isinstance(result, object_ref.ObjectRef):
        result.__class__ = ObjectRef
    elif isinstance(result, list):
        for ref in result:
            ref.__class__ = ObjectRef
    elif result is not None:
        result.__class__ = ObjectRefGenerator
    return result


def put(value: Any) -> ObjectRef:
    """Store a value, and return its reference."""
    if _session.current is None:
        _session.ensure()
    try:
        ref: Any = apis.put(value, exact=True)
    except YRTypeError as e:
        raise TypeError(str(e)) from None
    except YRError as e:
        raise translate(e) from None
    ref.__class__ = ObjectRef
    return ref  # type: ignore[no-any-return]


def get(object_refs: Any, *, timeout: float | None = None) -> Any:
    """Return the value of a reference, or the values of a list of references.

    Raises:
        GetTimeoutError: a value was not ready within ``timeout`` seconds.
        RayError: a call failed. The other calls of the list are not awaited.
    """
    if _session.current is None:
        _session.ensure()
    if not isinstance(object_refs, (object_ref.ObjectRef, list)):
        if isinstance(object_refs, ObjectRefGenerator):
            return object_refs
        raise ValueError(f"ray.get takes an ObjectRef or a list of them, but got {type(object_refs)}")
    try:
        if timeout == 0:
            refs = list(set(object_refs)) if isinstance(object_refs, list) else [object_refs]
            if apis.wait(refs, len(refs), 0)[1]:
                raise GetTimeoutError("a value is not ready, and the timeout is 0")
        return apis.get(object_refs, timeout or _NO_LIMIT, fail_fast=True)
    except YRError as e:
        raise translate(e) from None


def wait(
    ray_waitables: list[Any], *, num_returns: int = 1, timeout: float | None = None, fetch_local: bool = True
) -> tuple[list[Any], list[Any]]:
    """Wait until ``num_returns`` references or generators are ready, and return those and the others, in order."""
    if _session.current is None:
        _session.ensure()
    if not isinstance(ray_waitables, list):
        raise TypeError(f"ray.wait takes a list of references and generators, but got {type(ray_waitables)}")
    if timeout is not None and timeout < 0:
        raise ValueError(f"the timeout must be at least 0, but is {timeout}")
    if not ray_waitables:
        return [], []
    if not 0 < num_returns <= len(ray_waitables):
        raise ValueError(f"num_returns must be from 1 to {len(ray_waitables)}, but is {num_returns}")
    try:
        return apis.wait(ray_waitables, int(num_returns), timeout and min(timeout, MAX_INT32))
    except YRValueError as e:
        raise ValueError(str(e)) from None
    except YRError as e:
        raise translate(e) from None


def cancel(ray_waitable: ObjectRef | ObjectRefGenerator, *, force: bool = False, recursive: bool = True) -> None:
    """Cancel a call, and with ``recursive`` the calls that it made. With ``force`` a running task loses its worker."""
    _session.ensure()
    if not isinstance(ray_waitable, (ObjectRef, ObjectRefGenerator)):
        raise TypeError(f"ray.cancel takes one reference or generator, but got {type(ray_waitable)}")
    if force and is_strict() and introspection.awaits_method(ray_waitable):
        raise ValueError("force cannot stop an actor's method; leave it out, or end the actor with ray.kill")
    if force and isinstance(ray_waitable, ObjectRef):
        forced_cancels.append(ray_waitable.id)
    apis.cancel(ray_waitable, True, bool(recursive), interrupt=not force)
