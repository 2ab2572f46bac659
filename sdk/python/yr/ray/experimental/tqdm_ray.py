"""``ray.experimental.tqdm_ray``. A bar is tqdm's own, and is shown only by a process that has a terminal."""

from __future__ import annotations

import functools
import importlib
from typing import Any

from yr import worker

RAY_TQDM_MAGIC = "yr.ray writes no progress markers"  # Ray's log helpers import the name
safe_print = print


class _HiddenBar:
    """Takes the place of a bar where the package tqdm is not installed."""

    def __init__(self, iterable: Any = None, desc: str = "", total: int | None = None, *_: Any, **style: Any) -> None:
        self._iterable, self.total = iterable, total

    def __iter__(self) -> Any:
        return iter(self._iterable)

    def update(self, *args: Any, **kwargs: Any) -> None:
        """Show nothing."""

    set_description = refresh = close = update


@functools.cache
def _bar_class() -> type:
    try:
        base = importlib.import_module("tqdm").tqdm
    except ModuleNotFoundError:
        return _HiddenBar
    # Ray Data tests a bar for truth, which tqdm refuses while the total is unknown.
    return type("tqdm", (base,), {"__bool__": lambda self: True})


def tqdm(*args: Any, flush_interval_s: float | None = None, **kwargs: Any) -> Any:
    """Return a progress bar."""
    kwargs.update(disable=worker.is_worker() or None, mininterval=flush_interval_s or 0.1)
    return _bar_class()(*args, **kwargs)
