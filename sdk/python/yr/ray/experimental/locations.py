"""The sizes and nodes of objects."""

from __future__ import annotations

from typing import Any

import yr
from yr.ray._ids import NodeID
from yr.ray._objects import ObjectRef
from yr.ray._private.worker import global_worker


def get_object_locations(obj_refs: list[ObjectRef], timeout_ms: int = -1) -> dict[ObjectRef, dict[str, Any]]:
    """Return ``node_ids`` and ``object_size`` by reference. As in Ray, this does not wait for unfinished calls."""
    return {
        ref: {
            "node_ids": [NodeID.of(node).hex() for node in info.nodes],
            "object_size": info.size,
            "did_spill": global_worker.core_worker.was_spilled(ref, info),
        }
        for ref, info in zip(obj_refs, yr.object_info(obj_refs, timeout=0))
    }


get_local_object_locations = get_object_locations
