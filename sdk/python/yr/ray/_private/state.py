"""``ray._private.state``: tables of actors and nodes."""

from __future__ import annotations

import sys
from typing import Any

from yr.ray import _cluster, _session, util
from yr.ray._cluster import (
    available_resources_per_node as available_resources_per_node,
    cluster_resources as cluster_resources,
)
from yr.ray._ids import NodeID, PlacementGroupID
from yr.ray._strict import is_strict
from yr.ray.util.state import api, common

state = sys.modules[__name__]  # In Ray, the functions are also methods of an object with this name.


def actors(actor_id: str | None = None) -> dict[str, Any]:
    """Describe one actor, or all by their IDs. The description of an actor that is no longer listed is empty."""
    _session.ensure()
    table = {actor.actor_id: _describe(actor) for actor in api._actors(ended=is_strict())}
    return table if actor_id is None else table.get(actor_id, {})


def _describe(actor: common.ActorState) -> dict[str, Any]:
    return {
        "ActorID": actor.actor_id,
        "ActorClassName": actor.class_name,
        "Address": {"NodeID": actor.node_id},
        "IsDetached": actor.is_detached,
        "JobID": actor.job_id,
        "Name": actor.name,
        "NumRestarts": actor.num_restarts,
        "Pid": actor.pid,
        "State": actor.state,
    }


def placement_group_table(placement_group_id: PlacementGroupID | None = None) -> dict[str, Any]:
    """Describe one placement group, or all by their IDs. The description of a removed group is empty."""
    table = util.placement_group_table()
    return table if placement_group_id is None else table.get(placement_group_id.hex(), {})


def total_resources_per_node() -> dict[str, dict[str, float]]:
    """Return the resources of each live node, by its ID."""
    return {node["NodeID"]: node["Resources"] for node in _cluster.nodes() if node["Alive"]}


def get_draining_nodes() -> dict[str, int]:
    """Return the IDs of the nodes that are being drained, each with the deadline 0, which means none."""
    return {NodeID.of(node.id).hex(): 0 for node in _cluster.live_nodes() if node.state == "draining"}


def get_cluster_config() -> None:
    """Return None, as Ray does on a cluster without an autoscaler."""


get_max_resources_from_cluster_config = get_cluster_config
