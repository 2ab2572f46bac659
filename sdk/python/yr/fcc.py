"""Function groups: one function or class, many members that start together or not at all.

    opt = yr.FunctionGroupOptions(cpu=1000, memory=1000, scheduling_affinity_each_bundle_size=2)
    refs = yr.create_function_group(step, args=(data,), group_size=4, options=opt)   # step is a @yr.invoke function
    results = yr.get(refs)                                                           # in the order of the ranks

A group has a resource group of its own (``yr.resource_group``) with a bundle for each few members, so those lie on
one node. A member finds its rank with ``yr.get_function_group_context()``.
"""

from __future__ import annotations

from typing import Any

from yr._core.services.runtime import current
from yr._programs import members as _members
from yr._programs.members import FunctionGroupHandler, FunctionGroupMethodProxy
from yr.config import FunctionGroupContext, FunctionGroupOptions
from yr.decorator.function_proxy import FunctionProxy
from yr.decorator.instance_proxy import InstanceCreator

__all__ = [
    "FunctionGroupHandler",
    "FunctionGroupMethodProxy",
    "create_function_group",
    "get_function_group_context",
]


def create_function_group(
    wrapper: FunctionProxy | InstanceCreator, args: tuple[Any, ...], group_size: int, options: FunctionGroupOptions
) -> Any:
    """Call a function, or make an instance of a class, ``group_size`` times at once.

    No member starts before there is room for all. Members of functions have a process each.

    Args:
        wrapper: decorated with ``@yr.invoke`` or ``@yr.instance``.
        args: for each member the same.
        group_size: members, at most 256; a multiple of ``options.scheduling_affinity_each_bundle_size``.
        options: what each member is given.

    Returns:
        Of a function the references of all results, member by member; a single one if there is only one. Of a class
        a ``FunctionGroupHandler``.

    Raises:
        ValueError: the sizes do not fit each other, or the timeout is out of range.
        RuntimeError: ``wrapper`` is not decorated; not initialised.
    """
    if isinstance(wrapper, FunctionProxy):
        return _members.call(wrapper, tuple(args or ()), group_size, options)
    if isinstance(wrapper, InstanceCreator):
        return _members.make(wrapper._yr, tuple(args or ()), group_size, options)
    _members.check(group_size, options)
    raise RuntimeError("function is not wrapped by @yr.invoke or @yr.instance")


def get_function_group_context() -> FunctionGroupContext:
    """The place of the calling member in its function group; ``world_size`` is 0 outside of one."""
    runtime = current()
    own = ((runtime.assignment if runtime else None) or {}).get("options") or {}
    place = own.get("custom_extensions", {}).get(_members.PLACE)
    if not place:
        return FunctionGroupContext()
    rank, members = place.split()
    return FunctionGroupContext(rank_id=int(rank), world_size=int(members))
