"""``RgObjectRef``: a value that is there when a resource group is."""

from __future__ import annotations

from typing import Any

from yr._core.encoding.serialization import Serialized, decode
from yr.resource_group import ResourceGroup


class RgObjectRef:
    """``yr.get`` of it waits for a resource group and gives ``data``.

    Attributes:
        resource_group: the group to wait for.
        data: any value, or what ``Serialization().serialize`` made of one; the group itself if none was given.
    """

    def __init__(self, resource_group: ResourceGroup, data: Any = None) -> None:
        self.resource_group = resource_group
        self.data = resource_group if data is None else data

    def get(self, timeout: float | None = None) -> Any:
        """Wait for the group and return ``data``; see ``ResourceGroup.wait`` for errors."""
        self.resource_group.wait(timeout)
        return decode(self.data.to_bytes()) if isinstance(self.data, Serialized) else self.data
