"""The names that Ray's libraries import from Ray's native module."""

from __future__ import annotations

import functools

from yr.ray._cluster import NODE_ID_LABEL
from yr.ray._ids import NodeID as NodeID
from yr.ray._objects import ObjectRef as ObjectRef, ObjectRefGenerator as ObjectRefGenerator
from yr.ray._unsupported import placeholder

RAY_NODE_ID_KEY = NODE_ID_LABEL
RAY_INTERNAL_NAMESPACE_PREFIX = "_ray_internal_"
RESOURCE_UNIT_SCALING = 10_000
__getattr__ = functools.partial(placeholder, __name__)


def is_ipv6(host: str) -> bool:
    """Return whether a host is an IPv6 address."""
    return ":" in host


def build_address(host: str, port: int | str) -> str:
    """Return ``host:port``."""
    return f"[{host}]:{port}" if is_ipv6(host) else f"{host}:{port}"
