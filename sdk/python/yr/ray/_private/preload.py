"""Chooses the slow imports that a node does once for a program, before it forks the program's workers."""

from __future__ import annotations

import sys

# Each table maps a module that the caller has imported to the modules that its workers will need.
_FOR_ALL = {"ray.data._internal.execution.streaming_executor": ["pandas", "pyarrow.dataset", "ray.data"]}
_FOR_ACTORS = {
    "ray.tune": ["ray.tune"],
    "ray.train": ["ray.train"],
    "ray.rllib": ["ray.rllib"],
    "ray.serve": ["ray.serve"],
    "daft": ["pyarrow", "pandas", "ray.data"],  # Daft itself starts threads, and cannot be preloaded
}


def modules(is_actor: bool) -> list[str]:
    """Return the modules for a worker. Only those that this process has imported are known to be installed."""
    table = {**_FOR_ALL, **_FOR_ACTORS} if is_actor else _FOR_ALL
    needed = (name for used, names in table.items() if used in sys.modules for name in names)
    return [name for name in dict.fromkeys(needed) if name in sys.modules]
