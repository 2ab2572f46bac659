"""The names that Ray's libraries import from Ray's native module. ``_private`` implements them."""

from __future__ import annotations

import functools

from yr.ray._cluster import NODE_ID_LABEL
from yr.ray._ids import NodeID as NodeID
from yr.ray._objects import ObjectRef as ObjectRef, ObjectRefGenerator as ObjectRefGenerator
from yr.ray._options import IMPLICIT_RESOURCE_PREFIX as IMPLICIT_RESOURCE_PREFIX
from yr.ray._private import time_series
from yr.ray._private.gcs import GcsClient as GcsClient, node_labels_match_selector as node_labels_match_selector
from yr.ray._private.network import (
    build_address as build_address,
    get_all_interfaces_ip as get_all_interfaces_ip,
    get_localhost_ip as get_localhost_ip,
    is_ipv6 as is_ipv6,
    is_localhost as is_localhost,
    parse_address as parse_address,
)
from yr.ray._private.tokens import (
    AuthenticationMode as AuthenticationMode,
    AuthenticationTokenLoader as AuthenticationTokenLoader,
    get_authentication_mode as get_authentication_mode,
    is_k8s_token_auth_enabled as is_k8s_token_auth_enabled,
    validate_authentication_token as validate_authentication_token,
)
from yr.ray._streaming import YieldStats
from yr.ray._unsupported import placeholder

RAY_NODE_ID_KEY = NODE_ID_LABEL
RAY_INTERNAL_NAMESPACE_PREFIX = "_ray_internal_"
RESOURCE_UNIT_SCALING = 10_000
StreamingGeneratorStats = YieldStats
merge_instantaneous_total_cython = time_series.total
time_weighted_average_cython = time_series.average
__getattr__ = functools.partial(placeholder, __name__)
