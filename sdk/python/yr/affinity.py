"""Rules for where a function or an instance runs, as openYuanrong's interface defines them.

    beside = [yr.LabelOperator(yr.OperatorType.LABEL_EXISTS, "database")]
    rule = yr.Affinity(yr.AffinityKind.INSTANCE, yr.AffinityType.REQUIRED, beside)
    opt = yr.InvokeOptions(schedule_affinities=[rule])

Plain data. Rules are read when a call is made and hold while a worker is placed; labels that change later move nothing.
"""

from __future__ import annotations

import typing  # noqa: F401  dataclasses would use it while another thread still loads it
from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum

__all__ = ["Affinity", "AffinityKind", "AffinityScope", "AffinityType", "LabelOperator", "OperatorType"]


class AffinityKind(Enum):
    """Whose labels a rule is about."""

    RESOURCE = 10  # the node's: NODE_ID and those given when it started
    INSTANCE = 20  # of instances that run there, from InvokeOptions.labels


class AffinityType(Enum):
    """What a rule asks for."""

    PREFERRED = 1  # rather there
    PREFERRED_ANTI = 2  # rather elsewhere
    REQUIRED = 3  # only there
    REQUIRED_ANTI = 4  # only elsewhere


class OperatorType(Enum):
    """How a label is tested. ``LABEL_FEWER_THAN`` counts the node's instances that have a label without a value."""

    LABEL_IN = 1  # has one of the values
    LABEL_NOT_IN = 2  # has none of the values, or does not exist
    LABEL_EXISTS = 3
    LABEL_NOT_EXISTS = 4
    LABEL_FEWER_THAN = 5


# Released programs iterate over exactly four operators. Like an alias, the fifth is found only by name and by value.
del OperatorType._member_names_[4:]


class AffinityScope(Enum):
    """How near an instance must be for a rule about instances. Here a node is one pod."""

    POD = 1
    NODE = 2


@dataclass
class LabelOperator:
    """A test of one label.

    Attributes:
        operator_type: an ``OperatorType``.
        key: the label's name.
        values: for ``LABEL_IN`` and ``LABEL_NOT_IN``, or the one number of ``LABEL_FEWER_THAN``;
            None becomes an empty list.
    """

    operator_type: OperatorType
    key: str
    values: Sequence[str] | None = None

    def __post_init__(self) -> None:
        if self.values is None:
            self.values = []


@dataclass
class Affinity:
    """One rule. Of several of the same kind and type it is enough that one holds, the first that can.

    Attributes:
        affinity_kind: an ``AffinityKind``.
        affinity_type: an ``AffinityType``.
        label_operators: tests that must all hold; one alone needs no list.
        affinity_scope: an ``AffinityScope``, for rules about instances; None is the node.
    """

    affinity_kind: AffinityKind
    affinity_type: AffinityType
    label_operators: Sequence[LabelOperator] | LabelOperator
    affinity_scope: AffinityScope | None = None
