"""Implements ``yr.fcc``: groups of calls or instances that start together or not at all."""

from __future__ import annotations

import copy
import threading
from typing import TYPE_CHECKING, Any

from yr._programs import options as _options
from yr.config import MAX_INT32, FunctionGroupOptions, InvokeOptions, ResourceGroupOptions
from yr.exception import YRError
from yr.object_ref import ObjectRef
from yr.runtime_holder import global_runtime

if TYPE_CHECKING:
    from typing import Protocol

    from yr._base.signature import Arguments
    from yr._core.services.runtime import Runtime

    class Function(Protocol):
        """What a group needs of a function that is decorated with ``@yr.invoke``."""

        @property
        def __original_func__(self) -> Any: ...

        @property
        def invoke_options(self) -> InvokeOptions:
            """The options of each call."""

        @property
        def return_nums(self) -> int:
            """The number of results of each call."""

        def _expected(self) -> Arguments: ...

    class Member(Protocol):
        """What a group needs of an instance's handle."""

        def is_activate(self) -> bool:
            """Return whether the handle takes calls."""

        def terminate(self) -> None:
            """End the instance."""

    class Method(Protocol):
        """A method of a member."""

        def invoke(self, *args: Any, **kwargs: Any) -> Any:
            """Call the method."""

    class Class(Protocol):
        """What a group needs of a class that is decorated with ``@yr.instance``."""

        @property
        def options(self) -> InvokeOptions:
            """The options of each instance."""

        @property
        def constructor(self) -> Arguments:
            """The parameters of the constructor."""

        def create(self, options: InvokeOptions, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Member:
            """Create an instance."""


MAX_MEMBERS = 256
_CPU, _MEMORY = 500, 500  # of a member whose options say nothing
PLACE = "yr_function_group"  # custom extension of a member's options: "<rank> <members>"


class FunctionGroupMethodProxy:
    """A method of all members; an attribute of the handler gives one."""

    def __init__(self, methods: list[Method]) -> None:
        self._methods = methods

    def invoke(self, *args: Any, **kwargs: Any) -> list[ObjectRef]:
        """Call the method of every member; return the references of all results, in the order of the ranks."""
        return [ref for method in self._methods for ref in _refs(method.invoke(*args, **kwargs))]


class FunctionGroupHandler:
    """The instances of a function group. Every method of the class is an attribute with ``invoke``."""

    def __init__(self, members: list[Member], resource_group: str) -> None:
        self._members = members
        self._resource_group = resource_group

    def __getattr__(self, name: str) -> FunctionGroupMethodProxy:
        if name.startswith("_"):
            raise AttributeError(name)
        return FunctionGroupMethodProxy([getattr(member, name) for member in self._members])

    def accelerate(self) -> None:
        """Have the members read arguments from shared memory.

        They always do: a large argument lies there once for all members of a node. So this changes nothing.
        """

    def terminate(self) -> None:
        """Terminate all members and release their resources. A second call does nothing."""
        if not self._members[0].is_activate():
            return
        for member in self._members:
            member.terminate()
        global_runtime.get_runtime().groups.remove(self._resource_group)


def check(group_size: int, options: FunctionGroupOptions) -> None:
    """Raise ``ValueError`` if the sizes do not fit each other, or the timeout is out of range."""
    size = options.scheduling_affinity_each_bundle_size
    if size is None or size <= 0:
        raise ValueError(f"invalid bundle size: {size}, expect: > 0")
    if size > group_size:
        raise ValueError(f"invalid bundle size or group size, bundle size: {size} > group size: {group_size}")
    if group_size % size:
        raise ValueError(
            f"invalid bundle size or group size, group size: {group_size} is no multiple of bundle size: {size}"
        )
    if options.timeout is None:
        options.timeout = -1
    if options.timeout != -1 and not 0 <= options.timeout <= MAX_INT32:
        raise ValueError(f"invalid timeout {options.timeout} in FunctionGroupOptions, expect:-1, [0, {MAX_INT32:#x}]")
    if group_size > MAX_MEMBERS:
        raise ValueError(f"invalid group size: {group_size}, expect: <= {MAX_MEMBERS}")


def _reserve(runtime: Runtime, group_size: int, options: FunctionGroupOptions) -> str:
    """Reserve the group's resources, and return the name of its resource group."""
    size = options.scheduling_affinity_each_bundle_size or 1
    member = {"CPU": options.cpu or _CPU, "Memory": options.memory or _MEMORY, **(options.resources or {})}
    bundle = {name: float(amount * size) for name, amount in member.items()}
    # A timeout of 0 accepts only resources that are free now.
    timeout_ms = 0 if options.timeout == -1 else max(1, int((options.timeout or 0) * 1000))
    return runtime.groups.create_nameless("", [bundle] * (group_size // size), timeout_ms)


def _members(group: str, group_size: int, options: FunctionGroupOptions, base: InvokeOptions) -> list[InvokeOptions]:
    """The options of each member: those of the function or class, with what the group says."""
    members = []
    for rank in range(group_size):
        own = copy.copy(base)
        own.cpu, own.memory = options.cpu or _CPU, options.memory or _MEMORY
        own.custom_resources, own.gpu = dict(options.resources or {}), 0
        own.custom_extensions = {**(base.custom_extensions or {}), PLACE: f"{rank} {group_size}"}
        bundle = rank // (options.scheduling_affinity_each_bundle_size or 1)
        own.resource_group_options = ResourceGroupOptions(group, bundle)
        own.schedule_timeout_ms = -1  # the group has its own
        if options.concurrency is not None:
            own.concurrency = options.concurrency
        members.append(own)
    return members


def call(proxy: Function, args: tuple[Any, ...], group_size: int, options: FunctionGroupOptions) -> Any:
    """Call a function once for each member."""
    check(group_size, options)
    proxy._expected().check(args, {})
    runtime = global_runtime.runtime_for_invoke()
    code = global_runtime.code.encode(proxy.__original_func__, by_name=proxy.invoke_options.skip_serialize)
    group = _reserve(runtime, group_size, options)
    refs: list[ObjectRef] = []
    for own in _members(group, group_size, options, proxy.invoke_options):
        target = runtime.define(code, {**_options.for_function(own), "max_instances": 1})
        refs += _refs(runtime.invoke(target, args, {}, max(1, proxy.return_nums)))
    _end_after(runtime, group, refs)
    if proxy.return_nums == 0:
        return []
    return refs[0] if len(refs) == 1 else refs


def _end_after(runtime: Runtime, group: str, refs: list[ObjectRef]) -> None:
    """Release the group's resources once the last member has ended."""
    held = list(refs)  # results without a reference would never be reported
    left = len(refs)
    lock = threading.Lock()

    def end() -> None:
        held.clear()
        try:
            runtime.groups.remove(group)
        except YRError:
            pass  # the session has ended, and the group with it

    def ended() -> None:
        nonlocal left
        with lock:
            left -= 1
            if left:
                return
        runtime.run_callback(end)

    for ref in refs:
        runtime.when_ready(ref._id, ended)


def make(creator: Class, args: tuple[Any, ...], group_size: int, options: FunctionGroupOptions) -> FunctionGroupHandler:
    """Make an instance for each member."""
    check(group_size, options)
    runtime = global_runtime.runtime_for_invoke()
    creator.constructor.check(args, {})
    group = _reserve(runtime, group_size, options)
    members = []
    for own in _members(group, group_size, options, creator.options):
        own.recover_retry_times = options.recover_retry_times
        members.append(creator.create(own, args, {}))
    return FunctionGroupHandler(members, group)


def _refs(returned: Any) -> list[ObjectRef]:
    """The references that one call gave, none, one or several."""
    if returned is None:
        return []
    return returned if isinstance(returned, list) else [returned]
