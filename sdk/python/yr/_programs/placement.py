"""Where a call may run: the rules and the resource group of ``InvokeOptions`` in the words of the wire.

The fields are those of ``Options`` in control.proto. What they mean is decided by the scheduler.
"""

from __future__ import annotations

import enum
from typing import Any, TypeVar

from yr._core.process.current import current
from yr.affinity import Affinity, AffinityKind, AffinityScope, AffinityType, LabelOperator, OperatorType
from yr.config import InvokeOptions
from yr.err_type import ErrorCode
from yr.exception import YRValueError, refusal

# What the legacy dict of ``InvokeOptions.affinity`` calls the types; its keys are labels of instances.
_LEGACY_TYPES = {
    "PreferredAffinity": AffinityType.PREFERRED,
    "PreferredAntiAffinity": AffinityType.PREFERRED_ANTI,
    "RequiredAffinity": AffinityType.REQUIRED,
    "RequiredAntiAffinity": AffinityType.REQUIRED_ANTI,
}

Wire = dict[str, Any]
Member = TypeVar("Member", bound=enum.Enum)


def rules(options: InvokeOptions, prefix: str) -> Wire:
    """The affinities of a call, and how several of them count together.

    Raises:
        TypeError: something in ``schedule_affinities`` is no ``Affinity``, or a test no ``LabelOperator``.
        YRValueError: (1001) a kind, type or operator that does not exist.
    """
    affinities = [_rule(rule) for rule in options.schedule_affinities or ()]
    affinities += [_legacy_rule(label, kind, prefix) for label, kind in (options.affinity or {}).items()]
    if not affinities:
        return {}
    if any(test["op"] == OperatorType.LABEL_FEWER_THAN.value for rule in affinities for test in rule["tests"]):
        require_release_0_5("LABEL_FEWER_THAN", prefix)
    return {
        "affinities": affinities,
        "preferred_in_order": bool(options.preferred_priority),
        "required_in_order": bool(options.required_priority),
        "preferred_or_fail": bool(options.preferred_anti_other_labels),
    }


def require_release_0_5(feature: str, prefix: str) -> None:
    """Refuse a feature that an older node would ignore."""
    runtime = current()
    if runtime and not runtime.session.welcome.get("edition"):
        raise refusal(prefix, f"{feature} needs a node of yr 0.5, please upgrade it.")


def _rule(rule: Any) -> Wire:
    if not isinstance(rule, Affinity):
        raise TypeError(f"invalid type for 'schedule_affinities', actual: {type(rule)}, expect: {Affinity}")
    tests = rule.label_operators
    wire: Wire = {
        "kind": _member(AffinityKind, rule.affinity_kind),
        "type": _member(AffinityType, rule.affinity_type),
        "tests": [_test(test) for test in ([tests] if isinstance(tests, LabelOperator) else tests)],
    }
    if rule.affinity_scope is not None:
        wire["scope"] = _member(AffinityScope, rule.affinity_scope)
    return wire


def _test(test: Any) -> Wire:
    if not isinstance(test, LabelOperator):
        raise TypeError(f"invalid type for 'label_operators', actual: {type(test)}, expect: {LabelOperator}")
    values = [test.values] if isinstance(test.values, str) else test.values or ()
    return {"op": _member(OperatorType, test.operator_type), "key": str(test.key), "values": [str(v) for v in values]}


def _member(kind: type[Member], value: Any) -> int:
    try:
        return int(kind(value).value)
    except ValueError:
        raise YRValueError(
            code=ErrorCode.ERR_PARAM_INVALID,
            message=f"Failed to convert affinity to cpp affinity. {value!r} is no {kind.__name__}",
        ) from None


def _legacy_rule(label: str, kind: str, prefix: str) -> Wire:
    if kind not in _LEGACY_TYPES:
        raise refusal(prefix, f"invalid affinity: {label!r} is {kind!r}, expect one of {', '.join(_LEGACY_TYPES)}.")
    key, colon, value = label.partition(":")
    operator = OperatorType.LABEL_IN if colon else OperatorType.LABEL_EXISTS
    return _rule(
        Affinity(AffinityKind.INSTANCE, _LEGACY_TYPES[kind], LabelOperator(operator, key, [value] * len(colon)))
    )


def bundle(options: InvokeOptions, prefix: str) -> Wire:
    """The resource group that a call runs in, if any. Whether it exists is known when the call is placed.

    Raises:
        TypeError: the name is no str, or the index no int.
        YRValueError: (1001) the index is below -1.
    """
    group = options.resource_group_options
    if group is None or not group.resource_group_name:
        return {}
    name, index = group.resource_group_name, group.bundle_index
    if not isinstance(name, str):
        raise TypeError(f"invalid type for 'resource_group_name', actual: {type(name)}, expect: {str}")
    if not isinstance(index, int):
        raise TypeError(f"invalid type for 'bundle_index', actual: {type(index)}, expect: {int}")
    if index < -1:
        raise refusal(prefix, f"invalid bundle_index: {index}, please set it to -1 (any bundle) or to one, from 0.")
    return {"resource_group": name, "bundle": index + 1}
