"""What a handle of an instance has to do with checkpoints; the rest is in ``yr.checkpoint``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from yr._programs import checkpoints as _checkpoints

if TYPE_CHECKING:
    from yr._programs.checkpoints import SnapstartInfo
    from yr.decorator._descriptor import ClassDescriptor


class Snapshots:
    """A part of ``InstanceProxy``."""

    _descriptor: ClassDescriptor
    _checkpoint_id: str | None = None
    _snapstart_info: SnapstartInfo | None = None

    def snapshot(self, ttl: int = -1, leave_running: bool = False) -> str:
        """Write a checkpoint of the instance, after the calls that were sent before; return its id.

        Args:
            ttl: seconds that the checkpoint stays; -1 is until it is deleted.
            leave_running: otherwise the instance ends, and this handle is not active any more.

        Raises:
            RuntimeError: the handle is not active.
            YRRuntimeError: the instance cannot be pickled, its hook raised, or the cluster could not take it.
        """
        self._checkpoint_id = _checkpoints.take(self, ttl, leave_running)
        return self._checkpoint_id

    def snapstart(self, checkpoint_id: str) -> Any:
        """Make a new instance from a checkpoint; see ``yr.restore_from_checkpoint``."""
        return _checkpoints.restore(checkpoint_id, type(self))

    def delete_checkpoint(self, checkpoint_id: str | None = None) -> None:
        """Delete a checkpoint: this handle's own unless another one is named.

        Raises:
            ValueError: the handle has none.
        """
        id = checkpoint_id or self._checkpoint_id
        if not id:
            raise ValueError("this handle has no checkpoint; name the one to delete")
        _checkpoints.delete(id)
        if id == self._checkpoint_id:
            self._checkpoint_id = None

    def list_checkpoints(self, namespace: str = "") -> list[str]:
        """The ids of the checkpoints of this class; see ``yr.list_checkpoints``."""
        return _checkpoints.names(f"{self._descriptor.module_name}.{self._descriptor.class_name}", namespace)

    @property
    def checkpoint_id(self) -> str | None:
        """The checkpoint that was taken last through this handle, or that its instance was made from."""
        return self._checkpoint_id

    @property
    def snapstart_info(self) -> SnapstartInfo | None:
        """Where an instance that was made from a checkpoint runs."""
        return self._snapstart_info
