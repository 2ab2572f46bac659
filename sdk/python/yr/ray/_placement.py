"""Converts Ray's resources, scheduling strategies and runtime environment to yr's options."""

from __future__ import annotations

import itertools
import os
import re
from typing import Any
from urllib.parse import quote

import yr
from yr.ray import _accelerators, _cluster, _session, _strategies as strategies
from yr.ray._ids import NodeID
from yr.ray._options import IMPLICIT_RESOURCE_PREFIX
from yr.ray._strict import deprecated, follows_ray, is_strict, reject
from yr.ray._tuning import warn
from yr.ray.runtime_env import for_yr, inherit

_NO_TIME_LIMIT = -1
_SMALL_CPU = 50  # millicores
_OPERATORS = {
    strategies.In: yr.OperatorType.LABEL_IN,
    strategies.NotIn: yr.OperatorType.LABEL_NOT_IN,
    strategies.Exists: yr.OperatorType.LABEL_EXISTS,
    strategies.DoesNotExist: yr.OperatorType.LABEL_NOT_EXISTS,
}
turns = itertools.count()  # selects among the alternatives of "SPREAD"


def alternatives(options: dict[str, Any], default_cpus: int, **actor: Any) -> list[dict[str, Any]]:
    """Return fields of ``yr.InvokeOptions``. For "SPREAD" there is one set for each node, and callers take turns.

    ``actor`` has further fields of the worker's ``Session``.
    """
    parent = _session.ensure()
    resources = _requested(options, default_cpus)
    strategy = _strategy(options, parent)
    child = _session.Session(inherit(parent.runtime_env, options.get("runtime_env")), resources, **actor)
    child.default_lifetime = parent.default_lifetime
    amounts = _cluster.to_yr(resources)
    fields: dict[str, Any] = {"schedule_timeout_ms": _NO_TIME_LIMIT, "wait_for_node": True}
    selectors = _selectors(options)
    if len(selectors) > 1:
        fields["required_priority"] = True
    required: list[yr.LabelOperator] = []
    preferences: list[list[yr.LabelOperator]] = [[]]

    # Ray places a plain actor only where there is a CPU, although the actor does not reserve it.
    is_plain_actor = child.is_actor and options.get("num_cpus") is None and not resources

    limits = [_limit(name, amounts.pop(name)) for name in resources if name.startswith(IMPLICIT_RESOURCE_PREFIX)]
    if limits:
        fields["labels"] = [limit.key for limit in limits]

    for name in list(amounts):
        if name.startswith(_cluster.NODE_RESOURCE):
            del amounts[name]
            names = [node.id for node in _cluster.live_nodes() if name in _cluster.implicit_resources(node)]
            required.append(_on_nodes(names or [name]))
    required += _select_accelerator(options.get("accelerator_type"), amounts)

    if isinstance(strategy, strategies.PlacementGroupSchedulingStrategy) and strategy.placement_group:
        group = child.placement_group = strategy.placement_group
        if not hasattr(group, "bundle_specs"):
            raise TypeError(f"the strategy needs a PlacementGroup, but has {group!r}")
        if options.get("label_selector") and is_strict():
            warn("label_selector in a placement group", "the work runs wherever its bundle is")
        if is_plain_actor and all(bundle.get("CPU", 0) < 1 for bundle in group.bundle_specs):
            reject(ValueError("an actor without num_cpus needs a bundle with a CPU; set num_cpus=0"))
        captures = strategy.placement_group_capture_child_tasks
        child.captures_children = parent.captures_children if captures is None else captures
        fields["resource_group_options"] = group._options_for(strategy.placement_group_bundle_index, resources)
    elif getattr(strategy, "placement_group_bundle_index", -1) not in (-1, None):
        reject(ValueError("placement_group_bundle_index needs a placement group"))
    elif isinstance(strategy, strategies.NodeAffinitySchedulingStrategy):
        node_name = _node_name(strategy.node_id)
        if not strategy.soft:
            required.append(_on_nodes([node_name]))
        elif child.is_actor or [node.id for node in _cluster.live_nodes()] != [node_name]:
            # Tasks that prefer the only node get no rule, so they share the workers of other tasks.
            preferences = [[_on_nodes([node_name])]]
        fields["wait_for_node"] = bool(strategy.soft)
    elif isinstance(strategy, strategies.NodeLabelSchedulingStrategy):
        required += _conditions(strategy.hard)
        preferences = [_conditions(strategy.soft)]
    elif strategy == "SPREAD" and len(nodes := _cluster.live_nodes()) > 1:
        preferences = [[_on_nodes([node.id])] for node in nodes]

    if is_plain_actor and is_strict() and not child.placement_group:
        cpus = {node.id: _cluster.from_yr(node.capacity).get("CPU", 0) for node in _cluster.live_nodes()}
        if avoided := [name for name, count in cpus.items() if count < 1]:
            required.append(yr.LabelOperator(yr.OperatorType.LABEL_NOT_IN, "NODE_ID", avoided))
            if strategy == "SPREAD" or not any(preferences):  # yr does not spread an instance that has rules
                preferences = [[_on_nodes([name])] for name in cpus if name not in avoided] or [[]]

    if not child.is_actor:  # Tasks that differ only in memory share workers, so their variables must be equal.
        child.resources.pop("memory", None)

    # yr warns that a small `cpu` may be a number of cores, but takes the same amount as a named resource.
    cpu = amounts.pop("CPU") if amounts.get("CPU", 0) >= _SMALL_CPU else 0
    fields.update(cpu=cpu, memory=amounts.pop("Memory", 0), custom_resources=amounts)
    fields.update(runtime_env=for_yr(child.runtime_env), env=child.worker_variables())
    counted = [yr.Affinity(yr.AffinityKind.INSTANCE, yr.AffinityType.REQUIRED, limits)] if limits else []
    choices = [selector + required for selector in selectors]
    return [{**fields, "schedule_affinities": _rules(choices, preferred) + counted} for preferred in preferences]


def _select_accelerator(model: str | None, amounts: dict[str, float]) -> list[yr.LabelOperator]:
    """Return the conditions for an accelerator type that ``to_yr`` has not converted, and adjust the amounts."""
    if model and not follows_ray("accelerator_type matches any part of a model's name, so A10 selects an A100"):
        if "GPU/.+/count" not in amounts:
            raise ValueError("accelerator_type selects a model of GPU, so it needs num_gpus and real GPUs")
        amounts[f"GPU/.*{re.escape(model)}.*/count"] = amounts.pop("GPU/.+/count")
    resource = _cluster.undeclared_accelerator(amounts)
    if resource and (nodes := _accelerators.nodes_with_gpus(resource, _cluster.live_nodes())):
        del amounts[resource]
        return [_on_nodes(nodes)]
    return []


def _selectors(options: dict[str, Any]) -> list[list[yr.LabelOperator]]:
    """Return the conditions of ``label_selector``, and then those of each entry of ``fallback_strategy``."""
    given = [entry.get("label_selector") or {} for entry in (options, *(options.get("fallback_strategy") or ()))]
    if not given[0]:
        return [[]]
    any_node = [yr.LabelOperator(yr.OperatorType.LABEL_EXISTS, "NODE_ID", [])]
    return [_conditions({key: _parse_selector(text) for key, text in one.items()}) or any_node for one in given]


def _requested(options: dict[str, Any], default_cpus: int) -> dict[str, float]:
    cpus = default_cpus if options.get("num_cpus") is None else options["num_cpus"]
    amounts = {"CPU": cpus, "GPU": options.get("num_gpus"), "memory": options.get("memory")}
    amounts.update(options.get("resources") or {})
    if options.get("accelerator_type") and is_strict():
        amounts[_accelerators.RESOURCE + options["accelerator_type"]] = _accelerators.AMOUNT
    return {name: float(amount) for name, amount in amounts.items() if amount}


def _strategy(options: dict[str, Any], parent: _session.Session) -> Any:
    """Return the given strategy, or one for the older placement group options, or for an inherited group."""
    if strategy := options.get("scheduling_strategy"):
        if options.get("placement_group") not in ("default", None):
            reject(ValueError("placement_group and scheduling_strategy exclude each other; use only the strategy"))
        return strategy
    group = options.get("placement_group", "default")
    if group == "default":
        group = parent.placement_group if parent.captures_children else None
    elif group:
        deprecated("the option placement_group", "a PlacementGroupSchedulingStrategy")
    index, captures = (
        options.get("placement_group_bundle_index", -1),
        options.get("placement_group_capture_child_tasks"),
    )
    return strategies.PlacementGroupSchedulingStrategy(group, index, captures)


def _parse_selector(text: str) -> strategies.In | strategies.NotIn:
    """Parse a value of ``label_selector``: ``a``, ``!a``, ``in(a,b)`` or ``!in(a,b)``."""
    operator = strategies.NotIn if text.startswith("!") else strategies.In
    text = text.removeprefix("!")
    several = re.fullmatch(r"in\((.*)\)", text)
    return operator(*map(str.strip, several[1].split(","))) if several else operator(text)


def _conditions(expressions: strategies.LabelMatchExpressionsT | None) -> list[yr.LabelOperator]:
    conditions = []
    for key, expression in (expressions or {}).items():
        values = getattr(expression, "values", [])
        if key == _cluster.NODE_ID_LABEL:
            key, values = "NODE_ID", list(map(_node_name, values))
        conditions.append(yr.LabelOperator(_OPERATORS[type(expression)], key, values))
    return conditions


def _node_name(node_id: str) -> str:
    """Return yr's name of a live node. An unknown ID is returned unchanged, and matches no node."""
    return next((node.id for node in _cluster.live_nodes() if NodeID.of(node.id).hex() == node_id), node_id)


def _on_nodes(names: list[str]) -> yr.LabelOperator:
    return yr.LabelOperator(yr.OperatorType.LABEL_IN, "NODE_ID", names)


def _limit(resource: str, amount: float) -> yr.LabelOperator:
    """Convert an amount of a resource of which each node has 1, such as Serve's for ``max_replicas_per_node``."""
    tenant = os.environ.get("YR_TENANT_ID") or "default"  # tenants share labels
    label = quote(f"ray/{tenant}/{resource.removeprefix(IMPLICIT_RESOURCE_PREFIX)}")  # a colon would begin a value
    return yr.LabelOperator(yr.OperatorType.LABEL_FEWER_THAN, label, [str(int(round(1 / amount, 4)))])


def _rules(choices: list[list[yr.LabelOperator]], preferred: list[yr.LabelOperator]) -> list[yr.Affinity]:
    """Return rules under which a node must meet all conditions of one of the choices."""
    rules = [*((yr.AffinityType.REQUIRED, tests) for tests in choices), (yr.AffinityType.PREFERRED, preferred)]
    return [yr.Affinity(yr.AffinityKind.RESOURCE, kind, tests) for kind, tests in rules if tests]
