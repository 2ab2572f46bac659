"""Resource groups as openYuanrong describes them; ``yr.apis.resource_group_table`` answers in these types."""

from __future__ import annotations

import typing  # noqa: F401  dataclasses would use it while another thread still loads it
from dataclasses import dataclass, field
from enum import IntEnum

__all__ = ["BundleInfo", "CommonStatus", "Option", "Resource", "ResourceGroupUnit", "Resources", "RgInfo"]


@dataclass
class CommonStatus:
    """The status of a group or bundle: ``code`` 0 is pending, 1 created, 2 failed; ``message`` says why."""

    code: int = 0
    message: str = ""


@dataclass
class Resource:
    """An amount with its name."""

    class Type(IntEnum):
        """What kind of amount it is; there is one."""

        SCALER = 0  # the spelling is the interface's

    @dataclass
    class Scalar:
        """A number, and the most that it may be."""

        value: float = 0.0
        limit: float = 0.0

    name: str = ""
    type: Type = Type.SCALER
    scalar: Scalar = field(default_factory=Scalar)


@dataclass
class Resources:
    """Amounts by their names."""

    resources: dict[str, Resource] = field(default_factory=dict)


@dataclass
class BundleInfo:
    """One bundle of a group. ``functionProxyId`` and ``functionAgentId`` are the id of the node that has it."""

    bundleId: str = ""
    rGroupName: str = ""
    parentRGroupName: str = ""
    functionProxyId: str = ""
    functionAgentId: str = ""
    tenantId: str = ""
    resources: Resources = field(default_factory=Resources)
    labels: list[str] = field(default_factory=list)
    status: CommonStatus = field(default_factory=CommonStatus)
    parentId: str = ""
    kvLabels: dict[str, str] = field(default_factory=dict)


@dataclass
class Option:
    """How a group is placed: ``groupPolicy`` 0 is anyhow, 1 spread, 2 strict spread, 3 pack, 4 strict pack."""

    priority: int = 0
    groupPolicy: int = 0
    extension: dict[str, str] = field(default_factory=dict)


@dataclass
class RgInfo:
    """A resource group. ``requestId`` is its own id."""

    name: str = ""
    owner: str = ""
    appId: str = ""
    tenantId: str = ""
    bundles: list[BundleInfo] = field(default_factory=list)
    status: CommonStatus = field(default_factory=CommonStatus)
    parentId: str = ""
    requestId: str = ""
    traceId: str = ""
    opt: Option = field(default_factory=Option)


@dataclass
class ResourceGroupUnit:
    """The groups that were asked about, by their names."""

    resourceGroups: dict[str, RgInfo] = field(default_factory=dict)
