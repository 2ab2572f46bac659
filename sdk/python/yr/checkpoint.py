"""Checkpoints: an instance as it was, kept in the cluster, from which new instances are made on any node.

    id = counter.snapshot(leave_running=True)
    again = Counter.snapstart(id)           # another instance, which begins where that one was

A checkpoint holds the object and its class, 64 GiB at most. Hooks of the class, if it has them, run before and
after: ``__yr_before_snapshot__(self)`` and ``__yr_after_snapstart__(self)``.
"""

from __future__ import annotations

from typing import Any

from yr._programs import checkpoints as _checkpoints, code as _code
from yr._programs.checkpoints import SnapstartInfo, SnapstartResponse
from yr.decorator.instance_proxy import InstanceCreator, InstanceProxy
from yr.runtime_holder import global_runtime

__all__ = [
    "SnapstartInfo",
    "SnapstartResponse",
    "delete_checkpoint",
    "list_checkpoints",
    "restore_from_checkpoint",
]


def restore_from_checkpoint(checkpoint_id: str, function_type: Any = None) -> InstanceProxy:
    """Make a new instance from a checkpoint, with the options of the one that it shows, but for its name.

    Args:
        checkpoint_id: what ``snapshot`` returned.
        function_type: the decorated class; the checkpoint has its own copy of it, which is used.

    Returns:
        A handle. The instance runs.

    Raises:
        TypeError: the id is no str.
        YRRuntimeError: (1003) there is no such checkpoint; or the instance cannot be made.

    Example:
        counter = yr.restore_from_checkpoint(id, Counter)
    """
    return _checkpoints.restore(checkpoint_id, InstanceProxy)


def delete_checkpoint(checkpoint_id: str) -> None:
    """Delete a checkpoint. Instances that were made from it stay.

    Raises:
        TypeError: the id is no str.
        YRRuntimeError: (1003) there is no such checkpoint; or the cluster cannot be asked.
    """
    _checkpoints.delete(checkpoint_id)


def list_checkpoints(function_type: Any = "", namespace: str = "") -> list[str]:
    """Return the ids of the tenant's checkpoints, oldest first.

    Args:
        function_type: a decorated class, or its name ``"module.Class"``; empty for all classes.
        namespace: of the instances; empty for all.

    Raises:
        TypeError: ``function_type`` is something else.
        YRRuntimeError: the cluster cannot be asked.
    """
    global_runtime.get_runtime()
    if isinstance(function_type, InstanceCreator):
        function_type = _code.name_of(function_type.get_original_cls())
    if not isinstance(function_type, str):
        raise TypeError(
            f"invalid type for 'function_type', actual: {type(function_type)}, expect: a decorated class or {str}"
        )
    return _checkpoints.names(function_type, namespace)
