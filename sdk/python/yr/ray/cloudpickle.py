"""``ray.cloudpickle``: the installed cloudpickle, but a pickled reference keeps its object while this process runs."""

from __future__ import annotations

import functools
import pickle
from contextvars import ContextVar
from typing import Any, Callable

import cloudpickle

from yr.ray._strict import follows_ray
from yr.ray.exceptions import OufOfBandObjectRefSerializationException
from yr.worker import variable_is_on

_ALLOW_VARIABLE = "RAY_allow_out_of_band_object_ref_serialization"
_is_pickling = ContextVar("ray.cloudpickle", default=False)
_kept: set[Any] = set()  # references that may be unpickled at any time


def keep_if_pickling(reference: Any) -> None:
    """Keep a reference if a function of this module is pickling it."""
    if _is_pickling.get():
        if _forbids_references():
            raise OufOfBandObjectRefSerializationException(
                f"{_ALLOW_VARIABLE} forbids pickling or capturing {reference}; pass it as an argument"
            )
        _kept.add(reference)


def check_captured(code: Any) -> None:
    """Raise an error if a function or a class has captured a reference, and the program forbids that."""
    if _forbids_references():
        dumps(code)


def _forbids_references() -> bool:
    return not variable_is_on(_ALLOW_VARIABLE, default=True) and follows_ray(f"{_ALLOW_VARIABLE} has no effect")


def _keeping_references(function: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(function, assigned=("__name__", "__qualname__", "__doc__"))
    def call(*args: Any, **kwargs: Any) -> Any:
        previous = _is_pickling.set(True)
        try:
            return function(*args, **kwargs)
        finally:
            _is_pickling.reset(previous)

    return call


dump = _keeping_references(cloudpickle.dump)
dumps = dumps_debug = _keeping_references(cloudpickle.dumps)


def __getattr__(name: str) -> Any:
    if name == "pickle":
        return pickle
    if name == "__path__":
        raise AttributeError(name)
    return getattr(cloudpickle if hasattr(cloudpickle, name) else pickle, name)
