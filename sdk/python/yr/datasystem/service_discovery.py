"""Finding a worker of a cluster by name instead of by address.

options = ServiceDiscoveryOptions()
options.etcd_address, options.cluster_name = "10.0.0.1:2379", "training"
discovery = ServiceDiscovery(options)
discovery.init()
client = KVClient(service_discovery=discovery, enable_cross_node_connection=True)
"""

from __future__ import annotations

from enum import Enum
from typing import Any

from yr.datasystem.lib import libds_client_py as ds
from yr.datasystem.util import check


class ServiceAffinityPolicy(Enum):
    """Which worker is chosen: one of this machine if there is one, only such a one, or any."""

    PREFERRED_SAME_NODE = ds.ServiceAffinityPolicy.PREFERRED_SAME_NODE
    REQUIRED_SAME_NODE = ds.ServiceAffinityPolicy.REQUIRED_SAME_NODE
    RANDOM = ds.ServiceAffinityPolicy.RANDOM


class ServiceDiscoveryOptions:
    """Where the etcd is that the workers register with.

    Attributes:
        etcd_address: ``host:port`` of its members, with commas.
        cluster_name: as the workers have it in their configuration.
        etcd_ca, etcd_cert, etcd_key: files for an encrypted connection.
        etcd_dns_name: what the members' certificates are made out to.
        username, password: of an etcd that asks for them.
        token_refresh_interval_sec: accepted; a token is renewed when it has run out.
        host_id_env_name: the environment variable that names this machine, here and for the workers.
        affinity_policy: a ``ServiceAffinityPolicy``.
    """

    def __init__(self) -> None:
        self.etcd_address = ""
        self.cluster_name = ""
        self.etcd_ca = ""
        self.etcd_cert = ""
        self.etcd_key = ""
        self.etcd_dns_name = ""
        self.username = ""
        self.password = ""
        self.token_refresh_interval_sec = 30
        self.host_id_env_name = ""
        self.affinity_policy = ServiceAffinityPolicy.PREFERRED_SAME_NODE


class CoordinatorServiceDiscoveryOptions:
    """Which node to ask about the others.

    Attributes:
        service_address: ``host:port`` of any node.
        cluster_name: accepted; a node belongs to one cluster.
        host_id_env_name: the environment variable that names this machine.
        affinity_policy: a ``ServiceAffinityPolicy``.
    """

    def __init__(self) -> None:
        self.service_address = ""
        self.cluster_name = ""
        self.host_id_env_name = ""
        self.affinity_policy = ServiceAffinityPolicy.PREFERRED_SAME_NODE


class ServiceDiscovery:
    """The workers that registered with an etcd."""

    def __init__(self, options: Any) -> None:
        self._discovery = self._native(options)
        self._initialized = False

    @staticmethod
    def _native(options: Any) -> Any:
        return ds.ServiceDiscovery(_copied(options, ds.ServiceDiscoveryOptions()))

    def init(self) -> None:
        """Connect.

        Raises:
            RuntimeError: nobody could be asked; the text says why.
        """
        check(self._discovery.init())
        self._initialized = True

    @property
    def initialized(self) -> bool:
        """Whether :meth:`init` succeeded."""
        return self._initialized

    @property
    def native_discovery(self) -> Any:
        """What clients are given."""
        return self._discovery

    def select_worker(self) -> tuple[Any, str, int, bool]:
        """Choose by the policy: ``(status, ip, port, whether it is on this machine)``."""
        return self._discovery.select_worker()

    def select_same_node_worker(self) -> tuple[Any, str, int]:
        """Choose one of this machine: ``(status, ip, port)``."""
        return self._discovery.select_same_node_worker()

    def get_all_workers(self) -> tuple[Any, list[str], list[str]]:
        """Return ``(status, workers on this machine, others)``."""
        return self._discovery.get_all_workers()

    def get_affinity_policy(self) -> ServiceAffinityPolicy:
        """Return the policy of the options."""
        return ServiceAffinityPolicy(self._discovery.get_affinity_policy())

    def has_host_affinity(self) -> bool:
        """Whether workers of this machine are preferred, and can be told from others."""
        return self._discovery.has_host_affinity()


class CoordinatorServiceDiscovery(ServiceDiscovery):
    """The workers that a node of the cluster knows.

    ``YR_TOKEN`` must be the cluster's token. Only workers that are ready are chosen.
    """

    @staticmethod
    def _native(options: Any) -> Any:
        return ds.CoordinatorServiceDiscovery(_copied(options, ds.CoordinatorServiceDiscoveryOptions()))


def _copied(options: Any, native: Any) -> Any:
    for name, value in vars(options).items():
        setattr(native, name, value.value if isinstance(value, Enum) else value)
    return native
