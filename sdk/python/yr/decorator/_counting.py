"""Decides which instances end with their last handle. A counted handle holds a reference to a small object."""

from __future__ import annotations

from typing import Any

from yr._booleans import variable_is_on
from yr._core.runtime import Runtime
from yr.object_ref import ObjectRef

# With these options, an instance can be reached or is owned without a handle.
_WITHOUT_HANDLES = ("name", "detached", "group", "ports")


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
