"""``ray.cluster_utils``: several real nodes on this machine, for tests."""

from __future__ import annotations

import atexit
import json
import os
import shutil
import tempfile
from dataclasses import dataclass
from typing import Any

from yr.ray import _session
from yr.ray._ids import NodeID
from yr.ray._launch.machine import DEAD_NODE_OPTION, run_yr
from yr.ray._tuning import without_tuning
from yr.ray._unsupported import refuse_arguments

_STORE_BYTES = 150 * _session.MB


@dataclass(frozen=True)
class Node:
    """A node of a :class:`Cluster`."""

    node_id: str
    address: str
    folder: str  # holds its logs and its data


class Cluster:
    """Nodes that listen on loopback. They run until ``shutdown``, or until this program exits."""

    def __init__(
        self, initialize_head: bool = False, connect: bool = False, head_node_args: dict[str, Any] | None = None
    ) -> None:
        self.head_node: Node | None = None
        self.worker_nodes: set[Node] = set()
        atexit.register(self.shutdown)
        if initialize_head:
            self.add_node(**(head_node_args or {}))
        if connect:
            self.connect()

    @property
    def address(self) -> str | None:
        """The address for ``ray.init``."""
        return self.head_node.address if self.head_node else None

    def connect(self, namespace: str | None = None) -> None:
        """Call ``ray.init`` for this cluster."""
        if not self.head_node:
            raise RuntimeError("the cluster has no node to connect to; call add_node first")
        _session.init(self.address, namespace=namespace, ignore_reinit_error=True)

    def add_node(
        self,
        wait: bool = True,
        *,
        num_cpus: int = 1,
        num_gpus: int = 0,
        resources: dict[str, float] | None = None,
        labels: dict[str, str] | None = None,
        object_store_memory: float = _STORE_BYTES,
        **others: Any,
    ) -> Node:
        """Start a node, and return it when it is ready. The first node is the head."""
        refuse_arguments("Cluster.add_node", without_tuning("Cluster.add_node", others), ("include_dashboard",))
        folder, head = tempfile.mkdtemp(prefix="yr-node-"), self.head_node
        name = os.path.basename(folder)
        role = ["--join", self._master, "--token-file", f"{head.folder}/data/token"] if head else ["--master"]
        offers = _session.start_args(num_cpus, num_gpus, resources, labels, object_store_memory, None, folder)
        place = ["--host=127.0.0.1", f"--data-dir={folder}/data", f'--set=values.node_id="{name}"']
        started = json.loads(run_yr("start", "--output=json", DEAD_NODE_OPTION, *role, *place, *offers))
        node = Node(NodeID.of(name).hex(), started["server_address"], folder)
        if head:
            self.worker_nodes.add(node)
        else:
            self.head_node = node
            self._master: str = started["master_address"]
        return node

    def remove_node(self, node: Node, allow_graceful: bool = True) -> None:
        """Stop a node, and delete its files."""
        run_yr("stop", f"--log-dir-prefix={node.folder}", *([] if allow_graceful else ["--force"]))
        shutil.rmtree(node.folder, ignore_errors=True)
        self.worker_nodes.discard(node)
        if node == self.head_node:
            self.head_node = None

    def wait_for_nodes(self, timeout: float = 30) -> None:
        """Return at once, because ``add_node`` has already waited."""

    def list_all_nodes(self) -> list[Node]:
        """Return the head and then the other nodes."""
        return [node for node in (self.head_node, *self.worker_nodes) if node]

    def shutdown(self) -> None:
        """Stop all nodes."""
        for node in reversed(self.list_all_nodes()):
            self.remove_node(node)
