"""Matches the calls of a step whose arguments have instances of Django's models, although their rows have changed.

A record keeps its ordinary fingerprint, so that its idempotency key and its meaning to earlier releases stay the same.
``Record.rows`` has further digests, in which a saved instance is only its model, its database and its primary key.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable
from typing import Any

from yr._workloads.tasks.data import fingerprint
from yr._workloads.tasks.data.fingerprint import Fingerprint, Shape
from yr._workloads.tasks.data.journal import STEP, Record


def digests(call: Record, given: Any, shapes: Shape) -> list[Any] | None:
    """hot: return the value of ``Record.rows``, which is ``None`` for arguments without a saved instance."""
    model = getattr(sys.modules.get("django.db.models"), "Model", None)
    if model is None or call.kind != STEP or call.keyed:
        return None
    instances = []

    def shape(value: Any, attributes: dict[str, Any], is_plain: bool) -> dict[str, Any]:
        if not isinstance(value, model) or value._state.adding:
            return shapes(value, attributes, is_plain)
        instances.append(value)
        return {"row": f"{value._meta.label} {value.pk} in {value._state.db}"}

    found = fingerprint.of(given, call.fingerprint.span[0], shape)
    return [found.exact, found.loose, found.times, found.span, found.data] if instances else None


def are_equal(now: list[Any] | None, earlier: list[Any] | None) -> bool:
    """Return whether two results of ``digests`` are of the same rows, with equal other arguments."""
    return bool(now and earlier and Fingerprint(*now).matches(Fingerprint(*earlier)))


def adjust(call: Record, given: Any, shapes: Shape, unclaimed: Iterable[Record]) -> bool:
    """Give a call the fingerprint of the first record with the same rows. Return whether the rows have changed."""
    candidates = [one for one in unclaimed if one.rows and one.function == call.function]
    own = digests(call, given, shapes) if candidates else None
    for record in sorted(candidates, key=lambda one: (one.branch != call.branch, one.order)):
        if are_equal(own, record.rows):
            if call.fingerprint.matches(record.fingerprint):
                return False
            call.fingerprint = record.fingerprint
            return True
    return False
