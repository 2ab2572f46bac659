"""Answers Serve's requests to Ray's control service from yr's keys and nodes."""

from __future__ import annotations

import importlib
import time
from typing import Any, Callable, NoReturn

from yr.ray import _cluster, _placement, _session
from yr.ray._ids import NodeID
from yr.ray._private import state
from yr.ray._strategies import In
from yr.ray._unsupported import message, refuse_arguments
from yr.ray.experimental import internal_kv

_MAX_AGE_SECONDS = 0.5  # of free resources and drains, which Serve asks for ten times a second


class GcsClient:
    """A client of the cluster that this process is connected to. yr's own time limits replace each ``timeout``."""

    def __init__(self, address: str | None = None) -> None:
        _session.ensure()
        self.address = address or _session.node_address()
        self._answers: dict[Callable[[], Any], tuple[float, Any]] = {}  # each with the time at which it expires

    def internal_kv_get(self, key: bytes, namespace: bytes | None = None, timeout: Any = None) -> bytes | None:
        """Return the value of a key, if it has one."""
        return internal_kv._internal_kv_get(key, namespace=namespace)

    def internal_kv_put(
        self, key: bytes, value: bytes, overwrite: bool = False, namespace: bytes | None = None, timeout: Any = None
    ) -> int:
        """Store a value on disk, and return the number of new keys. Serve restores its applications from these."""
        return int(not internal_kv._put(key, value, overwrite, namespace, internal_kv._ON_DISK))

    def internal_kv_del(
        self, key: bytes, del_by_prefix: bool, namespace: bytes | None = None, timeout: Any = None
    ) -> int:
        """Delete a key, and return the number of deleted keys."""
        refuse_arguments("GcsClient.internal_kv_del", {"del_by_prefix": del_by_prefix})
        return internal_kv._internal_kv_del(key, namespace=namespace)

    def get_all_node_info(self, timeout: Any = None) -> dict[NodeID, Any]:
        """Return Ray's ``GcsNodeInfo`` message for each node."""
        messages = importlib.import_module("ray.core.generated.gcs_pb2")
        return {
            NodeID.from_hex(node["NodeID"]): messages.GcsNodeInfo(
                node_id=bytes.fromhex(node["NodeID"]),
                node_name=node["NodeManagerAddress"],  # Serve uses the name as an address
                node_manager_address=node["NodeManagerAddress"],
                state="ALIVE" if node["Alive"] else "DEAD",
                labels=node["Labels"],
                resources_total=node["Resources"],
            )
            for node in _cluster.nodes()
        }

    def get_all_resource_usage(self, timeout: Any = None) -> Any:
        """Return Ray's message with the unreserved resources of each live node."""
        reply = importlib.import_module("ray.core.generated.gcs_service_pb2").GetAllResourceUsageReply()
        for node_id, resources in self._recent(_cluster.available_resources_per_node).items():
            reply.resource_usage_data.batch.add(node_id=bytes.fromhex(node_id), resources_available=resources)
        return reply

    def get_draining_nodes(self, timeout: Any = None) -> dict[str, int]:
        """Return the deadlines of the nodes that are being drained, by their IDs."""
        return dict(self._recent(state.get_draining_nodes))

    def _recent(self, ask: Callable[[], Any]) -> Any:
        if ask not in self._answers or time.monotonic() > self._answers[ask][0]:
            self._answers[ask] = time.monotonic() + _MAX_AGE_SECONDS, ask()
        return self._answers[ask][1]

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(message(f"GcsClient.{name}"))


def node_labels_match_selector(labels: dict[str, str], selector: dict[str, str]) -> bool:
    """Return whether a node's labels meet all conditions of a ``label_selector``."""
    conditions = {key: _placement._parse_selector(text) for key, text in selector.items()}
    return all((labels.get(key) in test.values) == isinstance(test, In) for key, test in conditions.items())
