"""``ray._private.state``: tables of actors and nodes."""

from __future__ import annotations

import sys
from typing import Any

import yr
from yr.ray import _cluster, _session
from yr.ray._cluster import available_resources_per_node as available_resources_per_node
from yr.ray._ids import ActorID, JobID, NodeID

state = sys.modules[__name__]  # In Ray, the functions are also methods of an object with this name.


def actors(actor_id: str | None = None) -> dict[str, Any]:
    """Describe one actor, or all by their IDs. The description of an actor that has ended is empty."""
    _session.ensure()
    table = {row["ActorID"]: row for row in map(_describe, yr.list_instances())}
    return table if actor_id is None else table.get(actor_id, {})


def _describe(instance: yr.InstanceInfo) -> dict[str, Any]:
    starting = "RESTARTING" if instance.restarts else "PENDING_CREATION"
    return {
        "ActorID": ActorID.of(instance.id).hex(),
        "ActorClassName": instance.class_name.rpartition(".")[2],
        "Address": {"NodeID": NodeID.of(instance.node).hex()},
        "IsDetached": instance.detached,
        "JobID": JobID.of(instance.job).hex(),
        "Name": instance.name,
        "NumRestarts": instance.restarts,
        "Pid": instance.pid,
        "State": starting if instance.state in ("scheduling", "creating") else "ALIVE",
    }


def total_resources_per_node() -> dict[str, dict[str, float]]:
    """Return the resources of each live node, by its ID."""
    return {node["NodeID"]: node["Resources"] for node in _cluster.nodes() if node["Alive"]}


def get_draining_nodes() -> dict[str, int]:
    """Return the IDs of the nodes that are being drained, each with the deadline 0, which means none."""
    return {NodeID.of(node.id).hex(): 0 for node in _cluster.live_nodes() if node.state == "draining"}


def get_cluster_config() -> None:
    """Return None, as Ray does on a cluster without an autoscaler."""


get_max_resources_from_cluster_config = get_cluster_config
