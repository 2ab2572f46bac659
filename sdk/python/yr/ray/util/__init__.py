"""``ray.util``: placement groups, pools and queues."""

from __future__ import annotations

import copyreg
import functools
import os
from typing import Any, Callable

from yr import apis
from yr.ray import _importer, _session
from yr.ray.util.actor_pool import ActorPool
from yr.ray.util.placement_group import (
    get_current_placement_group,
    get_placement_group,
    placement_group,
    placement_group_table,
    remove_placement_group,
)

__all__ = [
    "ActorPool", "deregister_serializer", "get_current_placement_group", "get_node_ip_address", "get_placement_group",
    "list_named_actors", "placement_group", "placement_group_table", "register_serializer", "remove_placement_group",
]  # fmt: skip
__getattr__ = functools.partial(_importer.missing_attribute, __name__)


def get_node_ip_address() -> str:
    """Return the address of this node. Before ``ray.init`` it is the loopback address."""
    return apis.get_node_ip_address() if apis.is_initialized() else "127.0.0.1"


def get_node_instance_id() -> str:
    """Return the cloud's ID of this machine, if ``RAY_CLOUD_INSTANCE_ID`` has it."""
    return os.environ.get("RAY_CLOUD_INSTANCE_ID", "")


def list_named_actors(all_namespaces: bool = False) -> list[Any]:
    """Return the names of this namespace's actors, or dicts with ``name`` and ``namespace`` for all actors."""
    _session.ensure()
    return apis.list_named_instances(all_namespaces)


def register_serializer(cls: type, *, serializer: Callable[[Any], Any], deserializer: Callable[[Any], Any]) -> None:
    """Pickle the instances of a class in this process as ``deserializer(serializer(instance))``."""
    copyreg.pickle(cls, lambda instance: (deserializer, (serializer(instance),)))


def deregister_serializer(cls: type) -> None:
    """Undo :func:`register_serializer`."""
    copyreg.dispatch_table.pop(cls, None)
