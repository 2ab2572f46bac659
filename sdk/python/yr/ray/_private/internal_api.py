"""``ray._private.internal_api``. Ray Data imports further names from it, and calling one of those raises an error."""

from __future__ import annotations

import functools

from yr.ray._private import reconstructions
from yr.ray._unsupported import placeholder

__getattr__ = functools.partial(placeholder, __name__)
get_local_ongoing_lineage_reconstruction_tasks = reconstructions.ongoing
