"""Resource groups: room that is set apart before there is work for it.

    group = yr.create_resource_group([{"CPU": 2000, "Memory": 2048}, {"CPU": 1000}], "training", "SPREAD")
    group.wait(60)
    opt = yr.InvokeOptions(cpu=1000, memory=1024)
    opt.resource_group_options = yr.ResourceGroupOptions("training", bundle_index=0)
    ref = step.options(opt).invoke()
    yr.remove_resource_group(group)

A group has all of its bundles or none. What runs in it takes from its bundle and from nothing else.
"""

from __future__ import annotations

import math
import time
import uuid
from dataclasses import dataclass, field
from typing import Any

from yr._core.services.groups import CREATE, PENDING, REMOVE, WAIT
from yr._programs.placement import require_release_0_5
from yr.common import types
from yr.common.types import ResourceGroupUnit
from yr.err_type import ErrorCode, ErrorInfo, ModuleCode
from yr.exception import YRRuntimeError
from yr.runtime_holder import global_runtime

__all__ = [
    "BundleInfo",
    "ResourceGroup",
    "ResourceGroupInfo",
    "ResourceGroupUnit",
    "create_resource_group",
    "remove_resource_group",
    "resource_group_table",
]

_MIN_CPU, _MIN_MEMORY = 300.0, 128.0  # of a bundle that says nothing
_STRATEGIES = (None, "", "PACK", "SPREAD", "STRICT_PACK", "STRICT_SPREAD")
_RESERVED_NAMES = ("", "primary")
_ASK_SECONDS = 0.05  # between two questions about a group of another process


class ResourceGroup:
    """A resource group; ``yr.create_resource_group`` makes one.

    Attributes:
        name: of the group, which ``ResourceGroupOptions`` names.
        request_id: the group's own id.
        bundles: what was asked for.
    """

    def __init__(self, name: str, request_id: str = "", bundles: list[dict[str, float]] | None = None) -> None:
        self.name = name
        self.request_id = request_id
        self.bundles = [] if bundles is None else bundles

    @property
    def resource_group_name(self) -> str:
        """The group's name."""
        return self.name

    @property
    def bundle_specs(self) -> list[dict[str, float]]:
        """What was asked for, bundle by bundle."""
        return self.bundles

    @property
    def bundle_count(self) -> int:
        """How many bundles there are."""
        return len(self.bundles)

    def wait(self, timeout_seconds: float | None = None) -> None:
        """Wait until every bundle is reserved.

        Args:
            timeout_seconds: None and -1 are for ever.

        Raises:
            ValueError: below -1.
            YRRuntimeError: not in time, the group cannot be made, or it was removed.
        """
        runtime = global_runtime.get_runtime()
        if timeout_seconds is not None and timeout_seconds < -1:
            raise ValueError("Parameter 'timeout_seconds' should be greater than or equal to -1 (no timeout)")
        timeout = None if timeout_seconds in (None, -1) else timeout_seconds
        end = math.inf if timeout is None else time.monotonic() + timeout
        if runtime.groups.wait(self.request_id, timeout) is None:
            while (known := runtime.groups.find(self.name)) and known["state"] == PENDING and time.monotonic() < end:
                with runtime.blocked():
                    time.sleep(_ASK_SECONDS)
            if known is not None and known["state"] == 1:
                return
            why = (known or {}).get("status") or {"message": ""}
            text = why["message"] or ("it waits for room" if known else "there is no such group any more")
            raise _error(
                ErrorCode.ERR_INNER_SYSTEM_ERROR, f"resource group {self.name!r} is not there in time: {text}", WAIT
            )

    def __repr__(self) -> str:
        return f"<yr resource group {self.name!r}, {len(self.bundles)} bundles>"


def create_resource_group(
    bundles: list[dict[str, float]],
    name: str | None = None,
    strategy: str | None = "PACK",
    *,
    detached: bool = False,
    wait_for_node: bool = False,
) -> ResourceGroup:
    """Ask for room in several bundles; return at once. ``ResourceGroup.wait`` tells when it is there.

    Args:
        bundles: for each the amounts: ``CPU`` in millicores (300 if missing), ``Memory`` in MB (128 if
            missing), cards as ``NPU/<model>/count``, and custom resources. Each bundle lies on one node.
        name: unique among the tenant's groups; made up if it is None.
        strategy: ``PACK`` uses few nodes, ``SPREAD`` many, as far as there is room; ``STRICT_PACK`` one,
            ``STRICT_SPREAD`` another one for each bundle; None does not care.
        detached: the group stays until it is removed, also when its program or its node ends. The call returns when
            the group is stored, and the group waits for nodes.
        wait_for_node: a group that does not fit on the present nodes waits for more, and does not fail.

    Raises:
        TypeError, ValueError, AttributeError: ``bundles`` or ``name`` has the wrong form.
        YRRuntimeError: (1001) a name or an amount that no group can have; not initialised.
    """
    runtime = global_runtime.get_runtime()
    if not isinstance(bundles, list):
        raise TypeError(f"invalid bundles type, actual: {type(bundles)}, expect: list.")
    if not bundles:
        raise ValueError("invalid bundles number, actual: 0, expect: > 0.")
    if name is None:
        name = f"rgroup-{uuid.uuid4()}"
    _check_name(name, CREATE)
    if strategy not in _STRATEGIES:
        expected = ", ".join(s for s in _STRATEGIES if s)
        raise _error(
            ErrorCode.ERR_PARAM_INVALID, f"invalid strategy: {strategy!r}, please set it to one of {expected}.", CREATE
        )
    needs = [_amounts(index, bundle) for index, bundle in enumerate(bundles)]
    flags = {flag: True for flag, is_set in (("detached", detached), ("wait_for_node", wait_for_node)) if is_set}
    for flag in flags:
        require_release_0_5(f"a resource group with {flag}", CREATE)
    return ResourceGroup(name, runtime.groups.create(name, strategy or "", needs, **flags), bundles)


def remove_resource_group(resource_group: str | ResourceGroup) -> None:
    """Give a group's room back. Instances in it end, and calls that wait for room in it fail.

    Raises:
        TypeError: neither a name nor a ``ResourceGroup``.
        YRRuntimeError: (1001) a name that no group can have; not initialised.
    """
    runtime = global_runtime.get_runtime()
    name = resource_group.name if isinstance(resource_group, ResourceGroup) else resource_group
    _check_name(name, REMOVE)
    runtime.groups.remove(name)


class _Amounts(dict[str, float], types.Resources):
    """Numbers by their names, and under ``resources`` the same as openYuanrong has them."""

    def __init__(self, amounts: Any = ()) -> None:
        dict.__init__(self, amounts)
        self.resources = {name: types.Resource(name, scalar=types.Resource.Scalar(n, n)) for name, n in self.items()}


@dataclass
class _Bundle:
    """The fields that come first, also among the arguments."""

    resources: Any = field(default_factory=dict)
    node_id: str = ""


@dataclass
class _Group:
    """Likewise."""

    name: str = ""
    id: str = ""
    strategy: str = ""
    state: str = ""
    reason: str = ""
    bundles: Any = field(default_factory=list)


@dataclass
class BundleInfo(types.BundleInfo, _Bundle):
    """One bundle of a group: its amounts, and the node that has it reserved."""

    resources: Any = field(default_factory=_Amounts)


@dataclass
class ResourceGroupInfo(types.RgInfo, _Group):
    """A group as the cluster knows it: what ``RgInfo`` says in numbers, and the same in words.

    Attributes:
        id: of the group.
        strategy: as it was asked for.
        state: ``pending``, ``created`` or ``failed``.
        reason: why it is not created.
    """


_LIST_TIMEOUT = 10.0  # seconds
_STATES = ("pending", "created", "failed")
_POLICIES = ("", "SPREAD", "STRICT_SPREAD", "PACK", "STRICT_PACK")


def resource_group_table(resource_group_id: str | None = None) -> ResourceGroupUnit:
    """What the cluster knows of a resource group, or of all groups of the tenant.

    Args:
        resource_group_id: the name of one; None is all.
    """
    from yr._core.transport import http  # its imports cost more than the rest of this package

    runtime = global_runtime.get_runtime()
    if resource_group_id is None:
        groups = http.items(runtime.session.path, "/yr/v1/groups", _LIST_TIMEOUT, tenant=runtime.tenant)
    elif known := runtime.groups.find(resource_group_id):
        reason = (known["status"] or {"message": ""})["message"]
        groups = [{**known, "id": known["id"].decode(), "state": _STATES[known["state"]], "reason": reason}]
    else:
        groups = []
    return ResourceGroupUnit({group["name"]: _info(group, runtime.tenant) for group in groups})


def _info(group: dict[str, Any], tenant: str) -> ResourceGroupInfo:
    name, strategy, reason = group["name"], group.get("strategy", ""), group.get("reason", "")
    status = types.CommonStatus(_STATES.index(group["state"]), reason)
    bundles: list[types.BundleInfo] = [
        BundleInfo(
            bundleId=f"{name}/{index}",
            rGroupName=name,
            functionProxyId=bundle.get("node", ""),
            functionAgentId=bundle.get("node", ""),
            tenantId=tenant,
            resources=_Amounts(bundle["resources"]),
            status=status,
            node_id=bundle.get("node", ""),
        )
        for index, bundle in enumerate(group["bundles"])
    ]
    return ResourceGroupInfo(
        name=name,
        tenantId=tenant,
        bundles=bundles,
        status=status,
        requestId=group["id"],
        opt=types.Option(groupPolicy=_POLICIES.index(strategy)),
        id=group["id"],
        strategy=strategy,
        state=group["state"],
        reason=reason,
    )


def _check_name(name: Any, prefix: str) -> None:
    if not isinstance(name, str):
        raise TypeError(f"invalid name type: {type(name)}, should be a str")
    if name in _RESERVED_NAMES:
        text = f"invalid resource group name, name: {name}, please set the name other than primary or empty."
        raise _error(ErrorCode.ERR_PARAM_INVALID, text, prefix)


def _amounts(index: int, bundle: dict[str, float]) -> dict[str, float]:
    """The amounts of a bundle as they are reserved."""
    amounts = {}
    for resource, value in bundle.items():
        if not resource:
            raise _error(
                ErrorCode.ERR_PARAM_INVALID,
                f"invalid bundle, bundle index: {index}, please set a name for every resource.",
                CREATE,
            )
        if math.isnan(value) or value < 0:
            text = f"invalid bundle, bundle index: {index}, please set the value of {resource} >= 0."
            raise _error(ErrorCode.ERR_PARAM_INVALID, text, CREATE)
        if value:
            amounts[resource] = float(value)
    amounts.setdefault("CPU", _MIN_CPU)
    amounts.setdefault("Memory", _MIN_MEMORY)
    return amounts


def _error(code: ErrorCode, text: str, prefix: str) -> YRRuntimeError:
    error = YRRuntimeError.from_error_info(ErrorInfo(code, ModuleCode.RUNTIME, text), prefix)
    assert isinstance(error, YRRuntimeError)
    return error
