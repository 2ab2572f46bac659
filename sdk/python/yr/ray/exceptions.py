"""Ray's exception classes. Some exist only so that programs can name them."""

from __future__ import annotations

import contextlib
import functools
import types
from typing import Any

from yr.ray._importer import missing_attribute

__getattr__ = functools.partial(missing_attribute, __name__)


class RayError(Exception):
    """The base of all these exceptions."""


class RayTaskError(RayError):
    """A task or a method raised ``cause``. The text is the worker's traceback."""

    def __init__(self, function_name: str, traceback_str: str, cause: BaseException, **process: Any) -> None:
        vars(self).update(process, function_name=function_name, traceback_str=traceback_str, cause=cause)

    def as_instanceof_cause(self) -> RayTaskError:
        """Return this error as an instance of the cause's class too, if that class allows subclasses."""
        cause = self.cause
        base: type = type(cause)
        if base in type(self).__mro__:
            return self
        try:
            error: RayTaskError = _with_base(base)._like(cause)
        except Exception:  # a metaclass, __init_subclass__ or __new__ refused
            return self
        vars(error).update(vars(cause), **vars(self))
        return error

    @classmethod
    def _like(cls, cause: BaseException) -> RayTaskError:
        """Create an instance with the cause's fields, without running user code."""
        bases = type(cause).__mro__
        builtin: Any = next(base for base in bases if isinstance(vars(base).get("__new__"), types.BuiltinFunctionType))
        error: RayTaskError = builtin.__new__(cls, *cause.args)
        error.args = (cause,)  # as on Ray; Modin unwraps the cause from here
        for base in bases:
            for field in vars(base).values():
                if isinstance(field, types.MemberDescriptorType):  # such as errno
                    with contextlib.suppress(AttributeError):  # the field is unset or read-only
                        field.__set__(error, field.__get__(cause))
        return error

    __setattr__ = BaseException.__setattr__  # the cause's class may be frozen

    def __getattr__(self, name: str) -> Any:
        if name == "cause" or name.startswith("__"):
            raise AttributeError(name)
        return getattr(self.cause, name)

    def __str__(self) -> str:
        return str(self.traceback_str)

    def __reduce__(self) -> tuple[Any, ...]:
        return _restore_task_error, (self.function_name, self.traceback_str, self.cause)


@functools.lru_cache(maxsize=256)
def _with_base(base: type) -> Any:
    name = f"RayTaskError({base.__name__})"
    return types.new_class(name, (RayTaskError, base), exec_body=lambda members: members.update(__module__=__name__))


def _restore_task_error(function_name: str, traceback_str: str, cause: BaseException) -> RayTaskError:
    return RayTaskError(function_name, traceback_str, cause).as_instanceof_cause()


class RayActorError(RayError):
    """An actor could not answer a call."""

    actor_id: str | None = None
    actor_init_failed = False
    preempted = False

    @property
    def error_msg(self) -> str:
        """The text of the error."""
        return str(self)


class ActorDiedError(RayActorError):
    """The actor crashed, was killed or has exited, or its constructor raised."""

    cause: RayTaskError | None = None  # what the constructor raised


class ActorUnavailableError(RayActorError):
    """The actor is restarting."""


class ActorAlreadyExistsError(ValueError, RayError):
    """Another actor of the namespace has this name."""


class ActorUnschedulableError(RayError):
    """The actor's scheduling strategy cannot be met."""


class ActorPlacementGroupRemoved(RayError):
    """The placement group was removed before the actor started."""


class AsyncioActorExit(RayError):
    """An async actor is exiting."""


class TaskCancelledError(RayError):
    """The call was canceled."""


class TaskUnschedulableError(RayError):
    """The task's scheduling strategy cannot be met."""


class TaskPlacementGroupRemoved(RayError):
    """The placement group was removed before the task started."""


class WorkerCrashedError(RayError):
    """The task's worker died, and no retries are left."""


class GetTimeoutError(RayError, TimeoutError):
    """The values were not ready in time."""


class RuntimeEnvSetupError(RayError):
    """A worker could not be started in the requested environment."""


class RaySystemError(RayError):
    """The cluster failed for a reason that has no class of its own."""


class AuthenticationError(RayError):
    """Never raised by yr.ray. Serve catches it."""


class ActorHandleNotFoundError(ValueError, RayError):
    """Never raised by yr.ray. Serve catches it."""


class OufOfBandObjectRefSerializationException(RayError):
    """A reference was pickled or captured, although the program forbids that. The spelling is Ray's."""


class RpcError(RayError):
    """Never raised by yr.ray. Tune catches it."""


class NodeDiedError(RayError):
    """The node that ran the call was lost."""


class LocalRayletDiedError(RayError):
    """The daemon of the caller's node was lost."""


class OutOfMemoryError(RayError):
    """The worker was killed because its node ran out of memory."""


class OutOfDiskError(RayError):
    """The disk has no room for spilled objects."""


class ObjectStoreFullError(RayError):
    """Shared memory has no room for the object."""


class ObjectLostError(RayError):
    """The object no longer exists."""


class OwnerDiedError(ObjectLostError):
    """The object was lost with the process that created it."""


class ObjectFetchTimedOutError(ObjectLostError):
    """The object could not be fetched in time."""


class ObjectReconstructionFailedError(ObjectLostError):
    """The object was lost, and its call could not be repeated."""


class ObjectRefStreamEndOfStreamError(RayError):
    """A generator has no more items."""


class PendingCallsLimitExceeded(RayError):
    """A handle has too many unfinished calls."""


class UserCodeException(RayError):
    """A base for libraries' errors that wrap an exception of user code."""
