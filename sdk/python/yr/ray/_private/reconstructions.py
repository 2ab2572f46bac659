"""The calls of this process that run again for lost results. Ray Data finds its operator's calls by their labels."""

from __future__ import annotations

import time
from collections import OrderedDict
from typing import Any, Callable, NamedTuple

from yr import introspection
from yr.generator import ObjectRefGenerator

_MAX_LABELED = 50_000  # the latest calls whose labels are kept, in about 8 MB
_MAX_AGE_SECONDS = 1.0  # Ray Data asks for each operator in each round of its scheduler
_AGE_PER_COST = 50  # a list that took long is kept this many times as long


class LineageReconstructionTask(NamedTuple):
    """A call that runs again."""

    name: str
    labels: dict[str, str]


_labels: OrderedDict[str, dict[str, str]] = OrderedDict()  # by call ID
_latest: list[tuple[LineageReconstructionTask, int]] = []
_latest_expires = 0.0


def labeled(invoke: Callable[..., Any], labels: dict[str, str]) -> Callable[..., Any]:
    """Return an ``invoke`` that records the option ``_labels`` for its calls."""

    def call(*args: Any, **kwargs: Any) -> Any:
        result = invoke(*args, **kwargs)
        first = result[0] if isinstance(result, list) else result
        if first is not None:
            _labels[first.get_generator_id() if isinstance(first, ObjectRefGenerator) else first.id] = labels
            if len(_labels) > _MAX_LABELED:
                _labels.popitem(last=False)
        return result

    return call


def ongoing() -> list[tuple[LineageReconstructionTask, int]]:
    """Return a recent list of the calls that run again. Ray merges equal entries; here each has the count 1."""
    global _latest, _latest_expires
    began = time.monotonic()
    if began > _latest_expires:
        rows = introspection.reconstructions()
        _latest = [(LineageReconstructionTask(row["function"], _labels.get(row["id"], {})), 1) for row in rows]
        _latest_expires = began + max(_MAX_AGE_SECONDS, _AGE_PER_COST * (time.monotonic() - began))
    return list(_latest)
