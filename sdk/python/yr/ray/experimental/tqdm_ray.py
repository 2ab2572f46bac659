"""``ray.experimental.tqdm_ray``. A bar is tqdm's own, and is shown only by a process that has a terminal."""

from __future__ import annotations

import importlib
from typing import Any

from yr import worker

RAY_TQDM_MAGIC = "yr.ray writes no progress markers"  # Ray's log helpers import the name
safe_print = print


def tqdm(*args: Any, flush_interval_s: float | None = None, **kwargs: Any) -> Any:
    """Return a progress bar. This needs the package tqdm."""
    kwargs.update(disable=worker.is_worker() or None, mininterval=flush_interval_s or 0.1)
    return importlib.import_module("tqdm").tqdm(*args, **kwargs)
