"""From ``InvokeOptions`` to the options of the wire (``Options`` in control.proto).

Here is decided what a call may ask for: ranges, and defaults that depend on the class.
"""

from __future__ import annotations

import copy
import json
import math
import operator
import re
from typing import Any

from yr import port_forwarding
from yr._base import units as _units
from yr._base.warn import no_effect
from yr._core.process.current import current
from yr._programs import call_options as _call_options, placement as _placement, runtime_env as _runtime_env
from yr.config import MAX_INT32, InvokeOptions
from yr.exception import refusal

CALL = "failed to invoke instance"
CREATE = "failed to create instance"

DEFAULT_NAMESPACE = "yr_defalut_namespace"  # the spelling is the interface's
ASYNC_CONCURRENCY = 1000  # of a class with coroutine methods that asks for nothing else
NEVER_IDLE = 300  # the default of idle_timeout, which ends nothing

_MAX_CONCURRENCY = 1000
_MAX_POD_LABELS = 5
_POD_LABEL = re.compile(r"[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?")
_RECOVER_TIMEOUT_MS = 600_000
_MAX_NAME = 512  # bytes; pkg/cluster.MaxName
_ANY_GPU = "GPU/.+/count"
_AMOUNTS = ("cpu", "memory", "gpu", "cpu_limit", "mem_limit", "schedule_timeout_ms", "max_instances")

Wire = dict[str, Any]  # field of the protobuf message Options -> value

# What the instance of a service passes on to all that it calls: "runtime", "runtime_env", and maybe "function".
inherited: Wire = {}


# hot: the fields of options whose values may change without the options noticing
contents = operator.attrgetter("env_vars", "env", "custom_resources", "custom_extensions", "labels", "runtime_env")

# The same for placement. Compared when a program hands the options over again, not at every call.
placement = operator.attrgetter(
    "schedule_affinities", "affinity", "resource_group_options", "port_forwardings", "pod_labels"
)


def reading(options: InvokeOptions) -> tuple[int, tuple[Any, ...]]:
    """What options say now: their edition, and copies of their contents.

    They still say the same as long as ``options._edition`` and ``contents(options)`` are equal to these.
    """
    return options.__dict__["_edition"], copy.deepcopy(contents(options))


def for_function(options: InvokeOptions) -> Wire:
    """The options of a stateless function.

    Raises:
        YRValueError: (1001) out of range, or not supported by this version.
        TypeError: a value has the wrong type.
    """
    wire = _common(options, CALL)
    wire["concurrency"] = _concurrency(options, CALL) or 1
    wire["retry_times"] = _natural(options, "retry_times", CALL)
    wire.update(_call_options.retry_fields(options.retry_on))
    wire["max_instances"] = max(0, options.max_instances)
    wire["min_instances"] = _natural(options, "min_instances", CALL)
    return wire


def for_instance(options: InvokeOptions, is_async: bool, default_namespace: str) -> Wire:
    """The options of a new instance.

    Args:
        options: what the user asked for. As upstream does, a non-negative ``idle_timeout`` is
            written into its ``custom_extensions``.
        is_async: the class has coroutine methods.
        default_namespace: of the job, for names that give none.

    Raises:
        YRValueError: (1001) out of range, or not supported by this version.
        ValueError: ``get_if_exists`` without a name, or order together with concurrency.
        TypeError: a value has the wrong type.
    """
    if options.get_if_exists and not options.name:
        raise ValueError("The actor name must be specified to use `get_if_exists`.")
    if options.custom_extensions is None:
        options.custom_extensions = {}
    given_idle = options.custom_extensions.get("idle_timeout")
    idle = _units.whole(options.idle_timeout)
    if idle is not None and idle >= 0:
        options.custom_extensions["idle_timeout"] = str(idle)
    if idle == NEVER_IDLE and given_idle not in (None, str(NEVER_IDLE)):
        idle = _integer(given_idle, "custom_extensions['idle_timeout']", CREATE)

    wire = _common(options, CREATE)
    concurrency = _concurrency(options, CREATE)
    wire["concurrency"] = concurrency or (ASYNC_CONCURRENCY if is_async else 1)
    wire.update(_call_options.group_fields(options.concurrency_groups, wire["concurrency"]))
    wire["is_async"] = is_async
    wire["ordered"] = ordered(options, is_async)
    wire["recover_retry_times"] = _natural(options, "recover_retry_times", CREATE)
    wire["detached"] = options.custom_extensions.get("lifecycle") == "detached"
    wire["idle_timeout_s"] = idle if idle is not None and idle > 0 and idle != NEVER_IDLE else 0
    wire["grace_ms"] = _grace_ms(options)
    wire["recover_timeout_ms"] = _recover_timeout_ms(options)
    if options.end_with_handles:
        if wire["detached"] or options.group_name:
            raise refusal(CREATE, "end_with_handles is not for detached instances or members of a group; leave it out.")
        require_new_node("end_with_handles", CREATE)
        wire["end_with_handles"] = True
    if options.method_retry_times is not None:
        require_new_node("method_retry_times", CREATE)
        wire["method_attempts"] = method_attempts(options.method_retry_times, CREATE)
    if options.group_name:
        wire["group"] = options.group_name
    if options.name:
        _check_named_id(options.name, options.namespace or default_namespace)
        wire["name"] = options.name
        wire["namespace"] = options.namespace
        wire["get_if_exists"] = bool(options.get_if_exists)
    return wire


def method_attempts(retries: float, prefix: str) -> int:
    """Return how often a call with this ``method_retry_times`` may be started."""
    if not isinstance(retries, int) and retries != math.inf:
        raise TypeError(f"invalid type for 'method_retry_times', actual: {type(retries)}, expect: {int}")
    if retries < 0:
        raise refusal(prefix, f"invalid method_retry_times: {retries}, please set it to 0 or more, or to math.inf.")
    return int(min(retries, MAX_INT32)) + 1


def ordered(options: InvokeOptions, is_async: bool) -> bool:
    """Whether calls of one caller run in the order in which they were sent.

    Raises:
        ValueError: ``need_order=True`` together with concurrency above 1.
    """
    if (_concurrency(options, CREATE) or 1) != 1:
        if options.need_order:
            raise ValueError("need_order=True is mutually exclusive with concurrency > 1")
        return False
    if options.need_order is not None:
        return bool(options.need_order)
    return not is_async


def named_id(name: str, namespace: str) -> str:
    """What a named instance is called in messages: ``<namespace>-<name>``."""
    return f"{namespace or DEFAULT_NAMESPACE}-{name}"


def _common(options: InvokeOptions, prefix: str) -> Wire:
    options.check_options_valid()
    for name in _AMOUNTS:
        if not isinstance(getattr(options, name), (int, float)):
            raise TypeError(f"invalid type for '{name}', actual: {type(getattr(options, name))}, expect: a number")
    if isinstance(options.labels, str):
        raise TypeError(f"invalid type for 'labels', actual: {str}, expect: {list}")
    if not options.cpu >= 0:  # what no node has is refused when the result is read
        raise refusal(prefix, f"invalid cpu: {options.cpu}, please set it to 0 or more (1000 is one core).")
    if not 0 <= options.memory < math.inf:
        raise refusal(prefix, f"invalid memory: {options.memory}, please set it to 0 or more (MB).")
    for limit, request in (("cpu_limit", "cpu"), ("mem_limit", "memory")):
        value = getattr(options, limit)
        if value and value < getattr(options, request):
            raise refusal(prefix, f"invalid {limit}: {value}, please set it to 0 or to at least {request}.")
    if options.schedule_timeout_ms < -1:
        raise refusal(
            prefix, f"invalid schedule_timeout_ms: {options.schedule_timeout_ms}, please set it to -1 or more."
        )
    _check_pod_labels(options.pod_labels or {}, prefix)
    _strings(options.alias_params, "alias_params")
    runtime_env = _runtime_env.on_wire(options.runtime_env, options.custom_extensions)
    runtime_env = _runtime_env.over(runtime_env, _containment(options))
    if options.wait_for_node:
        require_new_node("wait_for_node", prefix)
    return {
        **inherited,
        **({"wait_for_node": True} if options.wait_for_node else {}),
        "cpu": float(_units.millicores(options.cpu)),
        "memory": float(options.memory),
        "custom_resources": _resources(options, prefix),
        "custom_extensions": _strings(options.custom_extensions, "custom_extensions"),
        "env_vars": {**_strings(options.env_vars, "env_vars"), **_strings(options.env, "env"), **_debugging(options)},
        "runtime_env": _runtime_env.over(runtime_env, inherited.get("runtime_env")),
        "labels": list(options.labels or ()),
        "priority": _natural(options, "instance_priority", prefix),
        "preemptible": bool(options.preempted_allowed),
        "schedule_timeout_ms": options.schedule_timeout_ms,
        "ports": port_forwarding.on_wire(options),
        **_placement.rules(options, prefix),
        **_placement.bundle(options, prefix),
    }


def _containment(options: InvokeOptions) -> dict[str, Any]:
    """Return the limits and the image as keys of a ``runtime_env``."""
    keys = {name: value for name in ("cpu_limit", "mem_limit", "image") if (value := getattr(options, name))}
    runtime = current()
    welcome = runtime.session.welcome if runtime else {}
    for name in keys:
        if name != "image" and not welcome.get("limits"):
            no_effect(f"InvokeOptions.{name}", "the node cannot manage cgroups; see `yr doctor`")
    check_containers({*keys, *(options.runtime_env or ()), *(options.custom_extensions or ())})
    return keys


def check_containers(asked: set[str]) -> None:
    """Refuse the names of options that ask for a container, if the node would ignore them."""
    runtime = current()
    if runtime and not runtime.session.welcome.get("knows_images"):
        asked = asked.union(json.loads(runtime.session.hello["runtime_env"] or "{}"))
        if asked & {"image", "container", "rootfs"}:
            raise refusal(CREATE, "the node's version of yr has no containers, please upgrade it.")


def require_new_node(feature: str, prefix: str) -> None:
    """Refuse a feature that a node of version 0.2.0 would ignore."""
    runtime = current()
    if runtime and not runtime.session.welcome.get("counts_handles"):
        raise refusal(prefix, f"the node's version of yr does not support {feature}, please upgrade it.")


def _debugging(options: InvokeOptions) -> dict[str, str]:
    """What tells a worker that its calls begin in the debugger."""
    return {"YR_DEBUG": "1"} if options.debug is not None and options.debug.enable else {}


def _check_pod_labels(labels: dict[str, str], prefix: str) -> None:
    if len(labels) > _MAX_POD_LABELS:
        raise refusal(prefix, f"invalid pod_labels: {len(labels)} of them, at most {_MAX_POD_LABELS}.")
    for key, value in _strings(labels, "pod_labels").items():
        if not _POD_LABEL.fullmatch(key) or (value and not _POD_LABEL.fullmatch(value)):
            raise refusal(
                prefix,
                f"invalid pod_labels: {key!r}: {value!r}, please use 1 to 63 letters, digits and hyphens, "
                "with no hyphen at an end; a value may be empty.",
            )


def _concurrency(options: InvokeOptions, prefix: str) -> int | None:
    """What was asked for, None if nothing was."""
    value: Any = options.concurrency
    if value is None:
        value = (options.custom_extensions or {}).get("Concurrency")
        if value is None:
            return None
        value = _integer(value, "custom_extensions['Concurrency']", prefix)
    if not isinstance(value, int):
        raise TypeError(f"invalid type for 'concurrency', actual: {type(value)}, expect: {int}")
    if not 1 <= value <= _MAX_CONCURRENCY:
        raise refusal(prefix, f"invalid concurrency: {value}, please set it to 1 to {_MAX_CONCURRENCY}.")
    return value


def _grace_ms(options: InvokeOptions) -> int:
    """Time for the shutdown hook; -1 is the node's value."""
    seconds = options.custom_extensions.get("GRACEFUL_SHUTDOWN_TIME")
    if seconds is None:
        return -1
    return max(-1, _integer(seconds, "custom_extensions['GRACEFUL_SHUTDOWN_TIME']", CREATE) * 1000)


def _recover_timeout_ms(options: InvokeOptions) -> int:
    """Within which a restarted instance must run again."""
    limit = options.custom_extensions.get("RECOVER_RETRY_TIMEOUT")
    if limit is None:
        return _RECOVER_TIMEOUT_MS
    return max(0, _integer(limit, "custom_extensions['RECOVER_RETRY_TIMEOUT']", CREATE))


def _check_named_id(name: str, namespace: str) -> None:
    for kind, text in (("name", name), ("namespace", namespace)):
        size = len(text.encode())
        if size > _MAX_NAME:
            raise refusal(CREATE, f"invalid instance {kind}: {text!r:.60} has {size} bytes, at most {_MAX_NAME}.")


def _resources(options: InvokeOptions, prefix: str) -> dict[str, float]:
    amounts: dict[str, float] = {}
    for name, amount in (options.custom_resources or {}).items():
        if not isinstance(name, str) or isinstance(amount, (str, bytes)):
            raise TypeError(
                f"invalid type for 'custom_resources', actual: {{{name!r}: {amount!r}}}, expect: str to float"
            )
        if not name or not 0 <= float(amount) < math.inf:
            raise refusal(
                prefix, f"invalid custom_resources: {name!r} is {amount}, please set a name and an amount >= 0."
            )
        amounts[name] = float(amount)
    if not 0 <= options.gpu < math.inf:
        raise refusal(prefix, f"invalid gpu: {options.gpu}, please set it to 0 or more.")
    if options.gpu:
        if any(name.startswith("GPU/") for name in amounts):
            raise refusal(prefix, "invalid gpu: custom_resources asks for GPUs too, please set only one of them.")
        amounts[_ANY_GPU] = float(options.gpu)
    return amounts


def _strings(given: Any, name: str) -> dict[str, str]:
    if given is None:
        return {}
    if not isinstance(given, dict):
        raise TypeError(f"invalid type for '{name}', actual: {type(given)}, expect: {dict}")
    for key, value in given.items():
        if not isinstance(key, str) or not isinstance(value, str):
            shown = type(value) if name in ("env_vars", "env") else value  # it may be a secret
            raise TypeError(f"invalid type for '{name}', actual: {{{key!r}: {shown!r}}}, expect: str to str")
    return dict(given)


def _natural(options: InvokeOptions, name: str, prefix: str) -> int:
    value = getattr(options, name)
    if not isinstance(value, int):
        raise TypeError(f"invalid type for '{name}', actual: {type(value)}, expect: {int}")
    if value < 0:
        raise refusal(prefix, f"invalid {name}: {value}, please set it to 0 or more.")
    return value


def _integer(text: Any, name: str, prefix: str) -> int:
    try:
        return int(text)
    except (TypeError, ValueError):
        raise refusal(prefix, f"invalid {name}: {text!r} is not an integer.") from None
