"""``ray._private.internal_api``. Ray Data imports further names from it, and calling one of those raises an error."""

from __future__ import annotations

import functools
from typing import Any

from yr.ray._unsupported import placeholder

__getattr__ = functools.partial(placeholder, __name__)


def get_local_ongoing_lineage_reconstruction_tasks() -> list[Any]:
    """Return the calls that this process runs again. It has none, because in yr the node recomputes lost objects."""
    return []
