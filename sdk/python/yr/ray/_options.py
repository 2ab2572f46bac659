"""Checks the options of tasks, actors and methods."""

from __future__ import annotations

import copy
import re
from numbers import Real
from typing import Any

from yr.ray import _strategies as strategies
from yr.ray._strict import reject
from yr.ray._tuning import warn
from yr.ray._unsupported import message
from yr.ray.runtime_env import RuntimeEnv

IMPLICIT_RESOURCE_PREFIX = "node:__internal_implicit_resource_"  # In Ray, every node has 1 of each such resource.
# Each table maps the name of an option to the types of its values. None is always allowed.
_FOR_DASHBOARD: dict[str, Any] = {"name": str, "enable_task_events": bool, "_labels": dict, "_metadata": dict}
_PLACEMENT: dict[str, Any] = {
    "num_cpus": Real,
    "num_gpus": Real,
    "memory": Real,
    "resources": dict,
    "accelerator_type": str,
    "label_selector": dict,
    "fallback_strategy": list,
    "runtime_env": dict,
    "placement_group": object,
    "placement_group_bundle_index": int,
    "placement_group_capture_child_tasks": bool,
    "scheduling_strategy": (
        str,
        strategies.PlacementGroupSchedulingStrategy,
        strategies.NodeAffinitySchedulingStrategy,
        strategies.NodeLabelSchedulingStrategy,
    ),
}
_CALL: dict[str, Any] = {
    "num_returns": (int, str),
    "retry_exceptions": (bool, list, tuple),
    "_generator_backpressure_num_objects": int,
}
_TYPES = {
    "tasks": {**_FOR_DASHBOARD, **_PLACEMENT, **_CALL, "max_retries": int, "max_calls": int},
    "methods": {**_FOR_DASHBOARD, **_CALL, "max_task_retries": int, "concurrency_group": str},
    "actors": {
        **_FOR_DASHBOARD,
        **_PLACEMENT,
        "namespace": str,
        "lifetime": str,
        "_actor_generator_backpressure_num_objects": int,
        "get_if_exists": bool,
        "max_restarts": int,
        "max_task_retries": int,
        "max_concurrency": int,
        "max_pending_calls": int,
        "concurrency_groups": dict,
        "allow_out_of_order_execution": bool,
    },
}
_MINIMUMS = {
    **dict.fromkeys(("num_cpus", "num_gpus", "memory", "num_returns", "max_calls"), 0),
    **dict.fromkeys(("max_retries", "max_restarts", "max_task_retries", "max_pending_calls"), -1),
    "max_concurrency": 1,
}
_WORDS = {
    "num_returns": ("streaming", "dynamic"),
    "lifetime": ("detached", "non_detached"),
    "scheduling_strategy": ("DEFAULT", "SPREAD"),
}
_SMALLEST_AMOUNT = 0.0001  # of a resource
_RESERVED_RESOURCES = ("memory", "object_store_memory", "bundle")
_CARDS = ("num_gpus", "NPU", "TPU", "neuron_cores")  # a worker gets a part of one card, or whole cards
_LABEL = r"[A-Za-z0-9]([\w.-]{0,61}[A-Za-z0-9])?"
_DOMAIN_PART = r"[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?"
_LABEL_KEY = rf"({_DOMAIN_PART}(\.{_DOMAIN_PART})*/)?{_LABEL}"
_SELECTOR = rf"(!?({_LABEL}|in\({_LABEL}(, ?{_LABEL})*\)))?"
_UNSUPPORTED = ("object_store_memory", "enable_tensor_transport", "tensor_transport")


def checked(kind: str, options: dict[str, Any]) -> dict[str, Any]:
    """Return the options of "tasks", "actors" or "methods", if they are valid.

    Raises:
        TypeError, ValueError: Ray would refuse an option too.
        NotImplementedError: Ray has the option, but this package does not.
    """
    types = _TYPES[kind]
    for name, value in options.items():
        if name == "object_store_memory" and value is not None and kind != "actors":
            reject(ValueError(f"{kind} cannot reserve object_store_memory; leave the option out"))
        if name == "object_store_memory" and value and kind == "actors":
            if not isinstance(value, Real) or value < 0:
                reject(ValueError(f"the option {name} must be a number of bytes, but is {value!r}"))
            warn("the option object_store_memory", "objects go to disk when shared memory is full")
        elif name in _UNSUPPORTED:
            if value:
                raise NotImplementedError(message(f"the option {name}"))
        elif name not in types:
            raise ValueError(f"the option {name!r} is not supported for {kind}, which have {', '.join(sorted(types))}")
        elif value is not None:
            if not isinstance(value, types[name]):
                raise TypeError(f"the option {name} must be of the type {types[name]}, but is {value!r}")
            _check_value(name, value)
    if kind == "tasks" and any(
        str(name).startswith(IMPLICIT_RESOURCE_PREFIX) for name in options.get("resources") or ()
    ):
        raise NotImplementedError(message("for a task, an implicit resource such as that of max_replicas_per_node"))
    return options


def _check_value(name: str, value: Any) -> None:
    if name == "placement_group":
        if value != "default" and not hasattr(value, "bundle_specs"):
            reject(TypeError(f"the option placement_group must be a PlacementGroup, but is {value!r}"))
    elif isinstance(value, str):
        if name in _WORDS and value not in _WORDS[name]:
            raise ValueError(f"the option {name} cannot be {value!r}; the words that it takes are {_WORDS[name]}")
    elif name in _MINIMUMS and value < _MINIMUMS[name]:
        raise ValueError(f"the option {name} must be at least {_MINIMUMS[name]}, but is {value}")
    elif name in ("num_cpus", "num_gpus", "memory"):
        _check_amount(name, value)
    elif name == "label_selector":
        _check_selector(value)
    elif name == "fallback_strategy":
        _check_fallbacks(value)
    elif name == "_labels" and not all(isinstance(text, str) for text in (*value, *value.values())):
        reject(ValueError(f"the option _labels must map strings to strings, but is {value!r}"))
    elif name == "_generator_backpressure_num_objects" and value == 0:
        reject(ValueError(f"the option {name} must be at least 1, or -1 for no limit"))
    elif name == "resources":
        if "CPU" in value or "GPU" in value:
            raise ValueError("the option resources cannot hold CPU or GPU; use num_cpus and num_gpus")
        for resource, amount in value.items():
            _check_amount(resource, amount)
            if resource in _RESERVED_RESOURCES:
                reject(ValueError(f"the option resources cannot hold {resource}, because Ray reserves that name"))
    elif name == "_actor_generator_backpressure_num_objects" and value != -1:  # Ray Data asks for no limit
        raise NotImplementedError(message(f"the option {name}"))
    elif name == "runtime_env":
        RuntimeEnv(**value)
    elif name == "retry_exceptions" and not isinstance(value, bool) and not all(map(_is_exception_class, value)):
        raise ValueError(f"the option retry_exceptions must be a bool or a list of exception classes, but is {value}")


def _check_amount(name: str, amount: Any) -> None:
    if not isinstance(amount, Real):
        raise TypeError(f"the amount of {name} must be a number, but is {amount!r}")
    number = float(amount)
    if not number >= 0:
        raise ValueError(f"the amount of {name} must be at least 0, but is {amount}")
    if 0 < number < _SMALLEST_AMOUNT:
        reject(ValueError(f"the amount of {name} must be 0 or at least {_SMALLEST_AMOUNT}, but is {amount}"))
    if name in _CARDS and number > 1 and not number.is_integer():
        reject(ValueError(f"an amount of {name} above 1 must be a whole number, but is {amount}"))


def _check_selector(selector: dict[str, str]) -> None:
    for key, text in selector.items():
        if not re.fullmatch(_LABEL_KEY, key, re.ASCII) or not re.fullmatch(_SELECTOR, text, re.ASCII):
            advice = "write a, !a, in(a,b) or !in(a,b), with labels of up to 63 letters, digits and the characters _.-"
            reject(ValueError(f"the label_selector {key!r}: {text!r} is malformed; {advice}"))


def _check_fallbacks(entries: list[Any]) -> None:
    for entry in entries:
        has_one_key = isinstance(entry, dict) and list(entry) == ["label_selector"]
        if not has_one_key or not isinstance(entry["label_selector"] or {}, dict):
            raise ValueError(f'an entry of fallback_strategy must be {{"label_selector": {{...}}}}, but is {entry!r}')
        _check_selector(entry["label_selector"] or {})


def check_num_returns(options: dict[str, Any], yields: bool) -> None:
    """Refuse a decorator's ``num_returns`` that is only for generators."""
    if isinstance(options.get("num_returns"), str) and not yields:
        reject(ValueError(f'num_returns="{options["num_returns"]}" needs a function that yields'))


def _is_exception_class(value: Any) -> bool:
    return isinstance(value, type) and issubclass(value, Exception)


def retry_on(options: dict[str, Any]) -> Any:
    """Return yr's ``retry_on`` for the option ``retry_exceptions``."""
    classes = options.get("retry_exceptions")
    if not classes:
        return "crash"
    return (Exception,) if classes is True else tuple(classes)


def cache_key(options: dict[str, Any]) -> Any:
    """Return a key that is equal for a call's options if they differ at most in the call's name."""
    text = repr({**options, "name": None} if "name" in options else options)
    return (text, retry_on(options)) if "retry_exceptions" in options else text  # two classes may have one name


def snapshot(options: dict[str, Any]) -> dict[str, Any]:
    """Copy options that will be cached, because the caller may change their dicts, lists and strategies later."""
    return {name: _copied(value) for name, value in options.items()}


def _copied(value: Any) -> Any:
    if isinstance(value, list):
        return [snapshot(item) if isinstance(item, dict) else item for item in value]
    return snapshot(value) if isinstance(value, dict) else copy.copy(value)
