"""Scheduling strategies. Their reprs show every field, because options are cached by repr."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Union

from yr.ray._ids import NodeID
from yr.ray._strict import reject
from yr.ray._unsupported import refuse_arguments

if TYPE_CHECKING:
    from yr.ray.util.placement_group import PlacementGroup

NODE_ID_PATTERN = "[0-9a-f]{56}"


@dataclass(eq=False)
class PlacementGroupSchedulingStrategy:
    """Run in a bundle of a placement group. The index -1 allows any bundle."""

    placement_group: PlacementGroup | None
    placement_group_bundle_index: int = -1
    placement_group_capture_child_tasks: bool | None = None


@dataclass(eq=False)
class NodeAffinitySchedulingStrategy:
    """Run on one node. With ``soft``, another node is used if that one is missing or full."""

    node_id: str
    soft: bool
    _spill_on_unavailable: bool = False
    _fail_on_unavailable: bool = False

    def __post_init__(self) -> None:
        refuse_arguments(type(self).__name__, {"_fail_on_unavailable": self._fail_on_unavailable})
        if self._spill_on_unavailable and not self.soft:
            reject(ValueError("_spill_on_unavailable needs soft=True"))
        if not isinstance(self.node_id, str):
            self.node_id = self.node_id.hex()
        if not re.fullmatch(NODE_ID_PATTERN, self.node_id):
            raise ValueError(f"{self.node_id!r} is not a node ID; use a NodeID from ray.nodes()")
        if self.node_id == NodeID.nil().hex():
            reject(ValueError("the nil ID names no node; use a NodeID from ray.nodes()"))


@dataclass(init=False)
class _Values:
    values: list[str]

    def __init__(self, *values: str) -> None:
        if not values or not all(isinstance(value, str) for value in values):
            raise ValueError(f"{type(self).__name__} needs one or more strings, but got {values!r}")
        self.values = list(values)


class In(_Values):
    """The label has one of the values."""


class NotIn(_Values):
    """The label has none of the values."""


@dataclass
class Exists:
    """The node has the label."""


@dataclass
class DoesNotExist:
    """The node lacks the label."""


LabelMatchExpressionsT = dict[str, Union[In, NotIn, Exists, DoesNotExist]]


@dataclass(eq=False)
class NodeLabelSchedulingStrategy:
    """Run on a node whose labels match ``hard``, and preferably ``soft`` too."""

    hard: LabelMatchExpressionsT
    soft: LabelMatchExpressionsT | None = None

    def __post_init__(self) -> None:
        tables = [table for table in (self.hard, self.soft) if table]
        if not tables or not all(map(_has_conditions, tables)):
            raise ValueError("hard or soft must map one or more labels to In, NotIn, Exists or DoesNotExist")


def _has_conditions(table: object) -> bool:
    kinds = In, NotIn, Exists, DoesNotExist
    return isinstance(table, dict) and all(isinstance(k, str) and isinstance(v, kinds) for k, v in table.items())


SchedulingStrategyT = Union[
    None, str, PlacementGroupSchedulingStrategy, NodeAffinitySchedulingStrategy, NodeLabelSchedulingStrategy
]
