"""``ray.cloudpickle``: the installed cloudpickle, which yr itself uses."""

from __future__ import annotations

import pickle
from typing import Any

import cloudpickle

dumps_debug = cloudpickle.dumps


def __getattr__(name: str) -> Any:
    if name == "pickle":
        return pickle
    if name == "__path__":
        raise AttributeError(name)
    return getattr(cloudpickle if hasattr(cloudpickle, name) else pickle, name)
