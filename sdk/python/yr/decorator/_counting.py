"""Decides which instances end with their last handle. A counted handle holds a reference to a small object."""

from __future__ import annotations

import weakref
from typing import Any

from yr._base import edition as _edition
from yr._base.booleans import variable_is_on
from yr._base.edition import Rule
from yr._core.services.runtime import Runtime
from yr.object_ref import ObjectRef

# With these options, an instance can be reached or is owned without a handle.
_WITHOUT_HANDLES = ("name", "detached", "group", "ports")

# Where the edition keeps an instance without handles, the only handle is watched until the user has been told.
_watched: dict[str, weakref.ref[Any]] = {}  # by the ID of the instance
_abandoned: dict[str, str] = {}  # job -> an instance of it that has lost its only handle


def edition_decides(runtime: Runtime, options: dict[str, Any]) -> bool:
    """Return whether the edition chooses the lifetime of an instance whose options lack ``end_with_handles``."""
    if not isinstance(runtime, Runtime) or any(map(options.get, _WITHOUT_HANDLES)):
        return False
    return not (runtime.assignment and variable_is_on("YR_KEEP_CHILDREN"))


def watch(job: str, instance_id: str, handle: object) -> None:
    """Watch a new instance's only handle. Tell the user if an earlier instance has been left without one."""

    def dropped(_: object, watched: dict[str, Any] = _watched, abandoned: dict[str, str] = _abandoned) -> None:
        watched.pop(instance_id, None)  # The globals may be gone when the interpreter exits.
        abandoned[job] = instance_id

    if earlier := _abandoned.pop(job, None):
        _edition.notice(Rule.END_WITH_HANDLES, f"dropping the last handle of instance {earlier} did not end it")
    _watched[instance_id] = weakref.ref(handle, dropped)


def stop_watching(instance_id: str) -> None:
    """Forget an instance that was terminated, or whose handle has left this process."""
    _watched.pop(instance_id, None)


def new_handle_object(runtime: Runtime, options: dict[str, Any]) -> ObjectRef | None:
    """Return the object that counts the handles of a new instance, if any, and add it to the wire options."""
    if not options.get("end_with_handles") and not _is_child_of_restartable(runtime, options):
        return None
    if options.get("name"):
        runtime.send_releases()  # A handle that was just dropped frees its name first.
    ref = Runtime.put(runtime, True)  # A runtime without the data system refuses only the program's puts.
    options["handle_object"] = ref._id
    return ref


def _is_child_of_restartable(runtime: Runtime, options: dict[str, Any]) -> bool:
    """Return whether the instance could be left behind when this process is replaced."""
    if not isinstance(runtime, Runtime) or not runtime.assignment or not runtime.assignment["instance_id"]:
        return False
    if variable_is_on("YR_KEEP_CHILDREN"):
        return False
    restartable = runtime.assignment["options"]["recover_retry_times"] > 0
    return restartable and not any(map(options.get, _WITHOUT_HANDLES))
