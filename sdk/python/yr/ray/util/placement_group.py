"""Placement groups, on yr's resource groups."""

from __future__ import annotations

import functools
import re
from typing import Any

import yr
from yr import apis
from yr.ray import _cluster, _session
from yr.ray._ids import NodeID, PlacementGroupID
from yr.ray._objects import ObjectRef
from yr.ray._strategies import NODE_ID_PATTERN, PlacementGroupSchedulingStrategy
from yr.ray._strict import is_strict, reject
from yr.ray._tuning import warn
from yr.ray._unsupported import message, refuse_arguments
from yr.ray.exceptions import RaySystemError
from yr.ray.remote_function import RemoteFunction

VALID_PLACEMENT_GROUP_STRATEGIES = ("PACK", "SPREAD", "STRICT_PACK", "STRICT_SPREAD")
_PREFIX = "ray:"  # A resource group is named ray:ID, or ray:ID:NAMESPACE:NAME.
_NEGLIGIBLE = 1e-6  # Nodes round this to 0. For 0 itself, yr would fill in its defaults of CPU and memory.
_STATES = {"pending": "PENDING", "created": "CREATED", "failed": "REMOVED"}


class PlacementGroup:
    """A handle of reserved bundles of resources. It can be passed to tasks and actors."""

    def __init__(self, group: yr.ResourceGroup, bundles: list[dict[str, float]], strategy: str) -> None:
        self.id = PlacementGroupID.from_hex(group.name.split(":")[1])
        self.bundle_specs = bundles
        self.bundle_count = len(bundles)
        self.is_empty = False
        self._group = group
        self._strategy = strategy

    def ready(self) -> ObjectRef:
        """Return a reference whose value is this handle, once all bundles are reserved."""
        ref: ObjectRef = _ready.options(scheduling_strategy=PlacementGroupSchedulingStrategy(self)).remote(self)
        return ref

    def wait(self, timeout_seconds: float = 30) -> bool:
        """Wait until all bundles are reserved, and return whether that happened in time."""
        try:
            self._group.wait(timeout_seconds)
        except yr.YRError:
            return False
        return True

    def _options_for(self, index: int, resources: dict[str, float]) -> yr.ResourceGroupOptions:
        """Return yr's options for work in a bundle, or raise ``ValueError`` if the work can never fit."""
        if not -1 <= index < self.bundle_count:
            raise ValueError(f"the bundle index is {index}, but the placement group has {self.bundle_count} bundles")
        bundles = self.bundle_specs if index == -1 else [self.bundle_specs[index]]
        if not _valid_resource_shape(resources, bundles):
            raise ValueError(f"the resources {resources} fit in none of the placement group's bundles {bundles}")
        return yr.ResourceGroupOptions(self._group.name, index)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, PlacementGroup) and other.id == self.id

    def __hash__(self) -> int:
        return hash(self.id)

    def __repr__(self) -> str:
        return f"PlacementGroup({self.id.hex()})"


def _placement_group_ready(group: PlacementGroup) -> PlacementGroup:
    return group


_ready = RemoteFunction(_placement_group_ready, {"num_cpus": 0})


def placement_group(
    bundles: list[dict[str, float]], strategy: str = "PACK", name: str = "", lifetime: str | None = None, **others: Any
) -> PlacementGroup:
    """Ask for all of the bundles, each on one node, and return at once.

    Raises:
        ValueError: a bundle is empty, the strategy is unknown, or the name is taken.
        NotImplementedError: a bundle selects a node.
    """
    validate_placement_group(bundles, strategy, lifetime, **others)
    if not isinstance(name, str):
        reject(TypeError(f"the name of a placement group must be a string, but is {name!r}"))
    bundles = list(map(_checked_bundle, bundles))
    _session.ensure()
    if name and _find(name):
        raise ValueError(f"a placement group named {name!r} already exists in this namespace")
    yr_name = _PREFIX + PlacementGroupID.from_random().hex() + (_suffix(name) if name else "")
    amounts = [{"CPU": _NEGLIGIBLE, "Memory": _NEGLIGIBLE, **_cluster.to_yr(bundle)} for bundle in bundles]
    create = functools.partial(yr.create_resource_group, amounts, yr_name, strategy, detached=lifetime == "detached")
    try:
        group = create(wait_for_node=is_strict())
    except yr.YRValueError:  # a node of 0.4 cannot wait
        group = create()
    return PlacementGroup(group, bundles, strategy)


def validate_placement_group(
    bundles: list[dict[str, float]], strategy: str = "PACK", lifetime: str | None = None, **others: Any
) -> None:
    """Raise what :func:`placement_group` would raise for these arguments, without a cluster."""
    if lifetime and lifetime != "detached":
        raise ValueError(f'the lifetime of a placement group must be None or "detached", but is {lifetime!r}')
    refuse_arguments("placement_group", others, ("_soft_target_node_id",))  # a hint, which Serve gives
    if (hint := others.get("_soft_target_node_id")) and (strategy != "STRICT_PACK" or not _is_node_id(hint)):
        raise ValueError(f"_soft_target_node_id needs STRICT_PACK and a node's ID, but has {strategy} and {hint!r}")
    if strategy not in VALID_PLACEMENT_GROUP_STRATEGIES:
        raise ValueError(f"the strategy {strategy!r} is none of {VALID_PLACEMENT_GROUP_STRATEGIES}")
    if not isinstance(bundles, list) or not bundles:
        raise ValueError(f"bundles must be a list of one or more dicts, but is {bundles!r}")
    for bundle in bundles:
        _checked_bundle(bundle)


def _is_node_id(text: object) -> bool:
    return isinstance(text, str) and re.fullmatch(NODE_ID_PATTERN, text) is not None


def _valid_resource_shape(resources: dict[str, float], bundles: list[dict[str, float]]) -> bool:
    """Return whether one of the bundles can hold the resources. Ray Train imports this name."""
    return any(all(bundle.get(name, 0) >= amount for name, amount in resources.items()) for bundle in bundles)


def _checked_bundle(bundle: Any) -> dict[str, float]:
    valid = isinstance(bundle, dict) and all(
        isinstance(name, str) and isinstance(amount, (int, float)) and amount >= 0 for name, amount in bundle.items()
    )
    if not valid or not any(bundle.values()):
        raise ValueError(f"a bundle must map resources to amounts, at least one above 0, but is {bundle!r}")
    if any(name.startswith(_cluster.NODE_RESOURCE) for name in bundle):
        raise NotImplementedError(message("a `node:` resource in a bundle"))
    if bundle.get("GPU", 0) > 1 and bundle["GPU"] % 1:
        reject(ValueError(f"a bundle's GPU above 1 must be a whole number, but is {bundle['GPU']}"))
    if "bundle" in bundle:
        reject(RaySystemError('the resource name "bundle" is reserved; choose another'))
    if "object_store_memory" in bundle:
        warn("object_store_memory in a bundle", "objects go to disk when shared memory is full")
    return {name: float(amount) for name, amount in bundle.items() if amount and name != "object_store_memory"}


def remove_placement_group(placement_group: PlacementGroup) -> None:
    """Release a group's resources. Its tasks and actors end."""
    yr.remove_resource_group(placement_group._group)


def get_placement_group(placement_group_name: str) -> PlacementGroup:
    """Return the group of this namespace that has the name, or raise ``ValueError``."""
    _session.ensure()
    if group := _find(placement_group_name):
        return group
    raise ValueError(f"no placement group of this namespace is named {placement_group_name!r}")


def get_current_placement_group() -> PlacementGroup | None:
    """Return the group that this task or actor runs in."""
    group: PlacementGroup | None = _session.ensure().placement_group
    return group


def placement_group_table(placement_group: PlacementGroup | None = None) -> dict[str, Any]:
    """Describe one group, or all existing groups by their IDs."""
    _session.ensure()
    if placement_group is not None:
        return _describe(placement_group, next(iter(_infos(placement_group._group.name)), None))
    rows = [_describe(_handle(info), info) for info in _infos()]
    return {row["placement_group_id"]: row for row in rows}


def _describe(group: PlacementGroup, info: Any) -> dict[str, Any]:
    nodes = [bundle.node_id for bundle in info.bundles] if info else [""] * group.bundle_count
    return {
        "placement_group_id": group.id.hex(),
        "name": "".join(group._group.name.split(":", 3)[3:]),
        "bundles": dict(enumerate(group.bundle_specs)),
        "bundles_to_node_id": {index: node and NodeID.of(node).hex() for index, node in enumerate(nodes)},
        "strategy": group._strategy,
        "state": _STATES[info.state] if info else "REMOVED",
    }


def _id_of(yr_name: str) -> str | None:
    """Return the hexadecimal ID in the name of a resource group, if that is a placement group."""
    return yr_name.split(":")[1] if yr_name.startswith(_PREFIX) else None


def _suffix(name: str) -> str:
    return f":{apis.get_namespace()}:{name}"


def _find(name: str) -> PlacementGroup | None:
    return next((_handle(info) for info in _infos() if info.name.endswith(_suffix(name))), None)


def _infos(yr_name: str | None = None) -> list[Any]:
    return [
        info for name, info in apis.resource_group_table(yr_name).resourceGroups.items() if name.startswith(_PREFIX)
    ]


def _handle(info: Any) -> PlacementGroup:
    bundles = [_cluster.from_yr(bundle.resources) for bundle in info.bundles]
    return PlacementGroup(yr.ResourceGroup(info.name, info.id), bundles, info.strategy)
