"""Converts the options that tasks and actors share: ``cpu``, ``memory``, ``gpu``, ``image`` and ``env``."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

from yr._base import units as _units
from yr._programs.options import _ANY_GPU


def of(
    cpu: float | None,
    memory: float | str | None,
    gpu: float | None,
    image: str | None,
    resources: Mapping[str, float] | None = None,
) -> dict[str, Any]:
    """Return the options that were given, in the node's names and units. The others may get a release's defaults."""
    needs = {"cpu": _units.millicores(cpu), "memory": _units.megabytes(memory), "image": image or None}
    for name, amount in ("cpu", cpu), ("memory", needs["memory"]), ("gpu", gpu):
        if amount is not None and not hasattr(amount, "__float__"):
            raise TypeError(f"{name} is {amount!r:.60}; give a number")
    if resources or gpu is not None:
        needs["resources"] = dict(resources or {})
    if gpu:
        if not 0 < gpu < math.inf:
            raise ValueError(f"gpu is {gpu}; give 0 or more")
        if any(name.startswith("GPU/") for name in resources or ()):
            raise ValueError("gpu and resources both ask for GPUs; give only one of them")
        needs["resources"][_ANY_GPU] = float(gpu)
    return {name: value for name, value in needs.items() if value is not None}


def variables(env: Mapping[str, str]) -> dict[str, str]:
    """Check and copy environment variables. An error shows no value, which may be a secret."""
    if not isinstance(env, Mapping):
        raise TypeError(f"env is a {type(env).__name__}; give a dict of names and values")
    for name, value in env.items():
        if not isinstance(name, str) or not isinstance(value, str):
            raise TypeError(f"env has {name!r:.60} with a {type(value).__name__}; names and values are texts")
        if not name or "=" in name or "\0" in name + value:
            raise ValueError(f"env has {name!r:.60}; a name is not empty and has no =, and no text has a NUL")
    return dict(env)
