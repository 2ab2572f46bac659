"""Nodes and their resources, in Ray's names and units."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import Any

import yr
from yr.ray import _accelerators
from yr.ray._ids import NodeID
from yr.ray._session import MB, ensure
from yr.ray._strict import is_strict
from yr.ray._tuning import warn

NODE_ID_LABEL = "ray.io/node-id"
NODE_RESOURCE = "node:"  # followed by the node's address
_HEAD_RESOURCE = "node:__internal_head__"
_YR_UNITS = {"CPU": ("CPU", 1000), "memory": ("Memory", 1 / MB), "GPU": ("GPU/.+/count", 1), "NPU": ("NPU/.+/count", 1)}


def to_yr(resources: dict[str, float]) -> dict[str, float]:
    """Convert amounts to yr's names and units."""
    converted = {}
    for name, amount in resources.items():
        yr_name, factor = _YR_UNITS.get(name, (name, 1))
        if name == "GPU" and any("GPU" in node.capacity for node in live_nodes()):
            yr_name = name  # a node offers GPUs as a plain resource
        converted[yr_name] = amount * factor
    if "GPU/.+/count" in converted and (kind := undeclared_accelerator(converted)):
        del converted[kind]
        converted[_accelerators.gpus_of(kind)] = converted.pop("GPU/.+/count")
    return converted


def undeclared_accelerator(resources: Iterable[str]) -> str | None:
    """Return a requested accelerator type that no node declares as a resource, so that it means a model of GPU."""
    types = (name for name in resources if name.startswith(_accelerators.RESOURCE) and is_strict())
    return next((name for name in types if not any(name in node.capacity for node in live_nodes())), None)


def from_yr(resources: dict[str, float]) -> dict[str, float]:
    """Convert amounts to Ray's names and units. The devices of all models are added up."""
    parts = []
    for name, amount in resources.items():
        if name == "CPU":
            parts.append({name: round(amount / 1000, 4)})
        elif name == "Memory":
            parts.append({"memory": amount * MB})
        elif not name.startswith(("GPU/", "NPU/")):
            parts.append({name: amount})
        elif name.endswith("/count"):
            parts.append({name[:3]: amount})
    return _total(parts)


def _total(parts: Iterable[dict[str, float]]) -> dict[str, float]:
    total: dict[str, float] = {}
    for part in parts:
        for name, amount in part.items():
            total[name] = total.get(name, 0.0) + amount
    return {name: amount for name, amount in total.items() if amount > 0}


def live_nodes() -> list[yr.Node]:
    """Return the nodes that are neither unreachable nor lost."""
    ensure()
    return [node for node in yr.nodes() if node.alive]


def implicit_resources(node: yr.Node) -> dict[str, float]:
    """Return the resources with which programs for Ray select a node."""
    return dict.fromkeys([NODE_RESOURCE + node.host, *([_HEAD_RESOURCE] if node.master else [])], 1.0)


def _resources(node: yr.Node, amounts: dict[str, float], shared_memory: int) -> dict[str, float]:
    return {**from_yr(amounts), **implicit_resources(node), "object_store_memory": float(shared_memory)}


def nodes() -> list[dict[str, Any]]:
    """Return a description of each node, including lost ones. ``NodeName`` is the name that ``yr nodes`` shows."""
    ensure()
    return [
        {
            "NodeID": NodeID.of(node.id).hex(),
            "NodeName": node.id,
            "Alive": node.alive,
            "alive": node.alive,
            "NodeManagerAddress": node.host,
            "NodeManagerHostname": node.host,
            "NodeManagerPort": node.port,
            "Resources": _resources(node, node.capacity, node.store_capacity) if node.alive else {},
            "Labels": {**node.labels, NODE_ID_LABEL: NodeID.of(node.id).hex()},
        }
        for node in yr.nodes()
    ]


def cluster_resources() -> dict[str, float]:
    """Return the resources of all live nodes together."""
    return _total(node["Resources"] for node in nodes())


def available_resources_per_node() -> dict[str, dict[str, float]]:
    """Return the unreserved resources of each live node, by its ID."""
    return {
        NodeID.of(node.id).hex(): _resources(node, node.obtainable, node.store_capacity - node.store_used)
        for node in live_nodes()
    }


def available_resources() -> dict[str, float]:
    """Return the unreserved resources of the cluster. A resource that is used up is left out."""
    return _total(available_resources_per_node().values())


def timeline(filename: str | None = None) -> list[Any] | None:
    """Warn, and return or write a trace without events."""
    warn("ray.timeline", "yr's dashboard shows the calls")
    if filename is None:
        return []
    Path(filename).write_text("[]", encoding="utf-8")
    return None
