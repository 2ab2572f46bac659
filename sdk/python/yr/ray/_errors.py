"""Translates yr's errors to Ray's."""

from __future__ import annotations

from yr.err_type import ErrorCode
from yr.exception import YRError, YRInvokeError
from yr.ray import exceptions

_INSTANCE_EVICTED = 1013
_BY_CODE: dict[int, type[exceptions.RayError]] = {
    ErrorCode.ERR_GET_OPERATION_FAILED: exceptions.GetTimeoutError,
    ErrorCode.ERR_INSTANCE_NOT_FOUND: exceptions.ActorDiedError,
    ErrorCode.ERR_INSTANCE_EXITED: exceptions.ActorDiedError,
    _INSTANCE_EVICTED: exceptions.ActorDiedError,
    ErrorCode.ERR_RESOURCE_CONFIG_ERROR: exceptions.TaskUnschedulableError,
    ErrorCode.ERR_REQUEST_BETWEEN_RUNTIME_BUS: exceptions.WorkerCrashedError,
    ErrorCode.ERR_INNER_COMMUNICATION: exceptions.NodeDiedError,
    ErrorCode.ERR_USER_CODE_LOAD: exceptions.RuntimeEnvSetupError,
    ErrorCode.ERR_SHARED_MEMORY_LIMITED: exceptions.ObjectStoreFullError,
    ErrorCode.ERR_INSUFFICIENT_DISK_SPACE: exceptions.OutOfDiskError,
    ErrorCode.ERR_DATASYSTEM_FAILED: exceptions.ObjectLostError,
}


class ConstructorError(Exception):
    """Wraps the exception of an actor's constructor, so that callers can tell it from a method's."""


def translate(error: YRError) -> exceptions.RayError:
    """Return the exception that Ray raises in the same situation."""
    if isinstance(error, YRInvokeError):
        return _of_user_code(error.cause or error, error.traceback_str)
    text = error.error_info.msg if error.error_info else str(error)
    if "has been cancelled" in text:
        return exceptions.TaskCancelledError(text)
    return _BY_CODE.get(error.code, exceptions.RaySystemError)(text)


def _of_user_code(cause: BaseException, traceback: str) -> exceptions.RayError:
    if isinstance(cause, ConstructorError):
        died = exceptions.ActorDiedError(f"the actor died because its constructor raised:\n{traceback}")
        died.cause, died.actor_init_failed = exceptions.RayTaskError("__init__", traceback, cause.args[0]), True
        return died
    if isinstance(cause, exceptions.RayTaskError):  # a nested call failed
        cause = cause.cause
    return exceptions.RayTaskError("", traceback, cause).as_instanceof_cause()
