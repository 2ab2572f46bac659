"""Translates yr's errors to Ray's."""

from __future__ import annotations

import re
from collections import OrderedDict, deque

from yr.err_type import ErrorCode
from yr.exception import YRError, YRInvokeError
from yr.ray import _session, exceptions
from yr.ray._base_exceptions import BaseExceptionError
from yr.ray._ids import ActorID
from yr.ray._strict import is_strict

_WRAPPER_FRAME = r'  File ".*/yr/ray/_wrappers.py".*\n(    .*\n)*'
_INSTANCE_ID = r"instance (\w{20})\b"  # Messages have a quoted name there if the instance has one.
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
# yr has one code for several of Ray's classes, and a dependent call gets only the text of the first error.
# The first pattern that matches decides, before the code does.
_BY_TEXT: dict[str, type[exceptions.RayError]] = {
    "the obj has been cancelled": exceptions.TaskCancelledError,
    r"call \S+: the process that created it": exceptions.OwnerDiedError,
    "out of memory: its node": exceptions.OutOfMemoryError,
    r"create \S+: .*(no node can ever|could not be made)": exceptions.ActorUnschedulableError,
    "no node can ever|could not be made": exceptions.TaskUnschedulableError,
    r"create \S+: .*resource group": exceptions.ActorPlacementGroupRemoved,
    "method_retry_times": exceptions.ActorUnavailableError,
    r"instance .*(has ended|its process ended|was killed|was terminated|resource group)": exceptions.ActorDiedError,
    "resource group": exceptions.TaskPlacementGroupRemoved,
    "its worker ended": exceptions.WorkerCrashedError,
    r"object \w+ is lost": exceptions.ObjectLostError,
}
# Under Ray's rules these come first.
_IN_REMOVED_GROUP: dict[str, type[exceptions.RayError]] = {
    "its worker ended while it ran .*resource group": exceptions.WorkerCrashedError,
    r"create \S+: .*resource group": exceptions.ActorUnschedulableError,
    "resource group .*before the instance had started": exceptions.ActorUnschedulableError,
}
forced_cancels: deque[str] = deque(maxlen=1000)  # the IDs of the latest calls that this process cancelled with force
_MAX_NAMES = 10_000
_actor_ids: OrderedDict[str, str | None] = OrderedDict()  # by name; None if several actors have had the name


def note_actor(name: str, actor_id: ActorID) -> None:
    """Remember the ID for errors, which have only the name. Serve needs it to tell which replica has died."""
    if _actor_ids.setdefault(name, actor_id.hex()) != actor_id.hex():
        _actor_ids[name] = None
    if len(_actor_ids) > _MAX_NAMES:
        _actor_ids.popitem(last=False)


class ConstructorError(Exception):
    """Has a constructor's exception and the actor's ID, so that callers can tell it from a method's exception."""

    def __init__(self, *args: object) -> None:
        super().__init__(*args)
        self.actor_id = actor.hex() if (actor := _session.actor_id()) else None


def translate(error: YRError) -> exceptions.RayError:
    """Return the exception that Ray raises in the same situation."""
    if isinstance(error, YRInvokeError):
        return of_user_code(error.cause or error, re.sub(_WRAPPER_FRAME, "", error.traceback_str))
    text = error.error_info.msg if error.error_info else str(error)
    if "the result cannot be serialised" in text:
        return of_user_code(TypeError(text), text)
    if "cannot be loaded in the worker" in text:
        return of_user_code(RuntimeError(text), text)
    patterns = {**_IN_REMOVED_GROUP, **_BY_TEXT} if is_strict() else _BY_TEXT
    matches = (cls for pattern, cls in patterns.items() if re.search(pattern, text))
    translated = next(matches, _BY_CODE.get(error.code, exceptions.RaySystemError))(text)
    if isinstance(translated, exceptions.RayActorError) and (instance := re.search(_INSTANCE_ID, text)):
        translated.actor_id = ActorID.of(instance[1]).hex()
    elif isinstance(translated, exceptions.RayActorError) and (name := re.search(r'instance "(.*?)"', text)):
        translated.actor_id = _actor_ids.get(name[1])
    if error.code == ErrorCode.ERR_DEPENDENCY_FAILED or _was_interrupted(text):
        return of_user_code(translated, text)
    return translated


def _was_interrupted(text: str) -> bool:
    """Return whether Ray would have raised a cancellation inside the running call, which makes it a RayTaskError."""
    return "cancelled while it was running" in text and not any(call in text for call in forced_cancels.copy())


def of_user_code(cause: BaseException, traceback: str) -> exceptions.RayError:
    """Return the error for an exception of a task, a method or a constructor."""
    if isinstance(cause, ConstructorError):
        died = exceptions.ActorDiedError(f"the actor died because its constructor raised:\n{traceback}")
        died.cause, died.actor_init_failed = exceptions.RayTaskError("__init__", traceback, cause.args[0]), True
        died.actor_id = cause.actor_id
        return died
    if isinstance(cause, BaseExceptionError):
        cause, traceback = cause.args[0], traceback.rpartition("\nThe above exception")[0] or traceback
    if isinstance(cause, exceptions.RayTaskError):  # a nested call failed
        cause = cause.cause
    return exceptions.RayTaskError("", traceback, cause).as_instanceof_cause()
