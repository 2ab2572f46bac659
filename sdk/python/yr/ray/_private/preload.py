"""Chooses the slow imports that a node does once for a program, before it forks the program's workers."""

from __future__ import annotations

import sys

_DATA = "yr.ray._private.preload_data"
_EXECUTOR = "ray.data._internal.execution.streaming_executor"  # Modin and Tune import ray.data, but run no datasets
# Frameworks that start many actors, and the slow imports of those. Daft itself starts threads, and cannot be preloaded.
_FOR_ACTORS = {
    "ray.tune": ["ray.tune"],
    "ray.train": ["ray.train"],
    "ray.rllib": ["ray.rllib"],
    "ray.serve": ["ray.serve"],
    "daft": ["pyarrow", "pandas", "ray.data"],
}


def modules(is_actor: bool) -> list[str]:
    """Return the modules for a worker, judging by what this process has imported. Each new list costs a process."""
    for_all = [_DATA] if _EXECUTOR in sys.modules else []
    for_actors = [name for used in _FOR_ACTORS if used in sys.modules for name in _FOR_ACTORS[used]]
    return for_all + [name for name in for_actors if is_actor and name in sys.modules]
