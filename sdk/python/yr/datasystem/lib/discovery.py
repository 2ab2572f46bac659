"""Which worker of a cluster a client should talk to: from an etcd, or from any node of the cluster."""

from __future__ import annotations

import http.client
import json
import os
import random
import socket
from typing import Any, NamedTuple

from yr._programs.settings import check_address

from . import status
from .enums import ServiceAffinityPolicy
from .etcd import MAX_ANSWER, TIMEOUT, Etcd
from .status import GOOD, Failed, Status

READY = "ready"
NO_WORKER = "No available worker is detected."


class SensitiveValue(str):
    """A text that is not shown."""

    def __repr__(self) -> str:
        return "SensitiveValue(...)"


class ServiceDiscoveryOptions:
    """Where the etcd is that the workers register with."""

    __slots__ = (
        "affinity_policy",
        "cluster_name",
        "etcd_address",
        "etcd_ca",
        "etcd_cert",
        "etcd_dns_name",
        "etcd_key",
        "host_id_env_name",
        "password",
        "token_refresh_interval_sec",
        "username",
    )

    def __init__(self) -> None:
        for name in self.__slots__:
            setattr(self, name, "")
        self.token_refresh_interval_sec = 30
        self.affinity_policy = ServiceAffinityPolicy.PREFERRED_SAME_NODE


class CoordinatorServiceDiscoveryOptions:
    """Which node to ask about the others."""

    __slots__ = ("affinity_policy", "cluster_name", "host_id_env_name", "service_address")

    def __init__(self) -> None:
        for name in self.__slots__:
            setattr(self, name, "")
        self.affinity_policy = ServiceAffinityPolicy.PREFERRED_SAME_NODE


class Worker(NamedTuple):
    """A member that clients may talk to."""

    address: str
    host: str  # id of its machine; empty if it has not said


class _Discovery:
    """The rules by which a worker is chosen. Where the list comes from is for subclasses to say."""

    def __init__(self, options: Any) -> None:
        self._options = options
        self._policy = ServiceAffinityPolicy(options.affinity_policy)
        self._host = ""

    def _workers(self) -> list[Worker]:
        raise NotImplementedError

    def init(self) -> Status:
        """Look once, and learn on which machine this is."""
        try:
            self._host = self._host_id()
            self._workers()
            return GOOD
        except Failed as e:
            return e.status

    def _host_id(self) -> str:
        name = self._options.host_id_env_name
        return os.environ.get(name, "") if name else ""

    def select_worker(self) -> tuple[Status, str, int, bool]:
        """Return ``(status, ip, port, whether it is on this machine)``."""
        try:
            here, others = self._parted()
            if self._policy is ServiceAffinityPolicy.REQUIRED_SAME_NODE:
                return (*self._same_node(here), True)
            if not here + others:
                return Status(status.TRY_AGAIN, NO_WORKER), "", 0, False
            preferred = here if here and self._policy is not ServiceAffinityPolicy.RANDOM else here + others
            chosen = random.choice(preferred)
            return GOOD, *_split(chosen), chosen in here
        except Failed as e:
            return e.status, "", 0, False

    def select_same_node_worker(self) -> tuple[Status, str, int]:
        """Return ``(status, ip, port)`` of a worker on this machine."""
        try:
            return self._same_node(self._parted()[0])
        except Failed as e:
            return e.status, "", 0

    def _same_node(self, here: list[str]) -> tuple[Status, str, int]:
        if not self._host:
            name = self._options.host_id_env_name
            text = f"which machine this is cannot be told: set the environment variable {name or 'host_id_env_name'}"
            return Status(status.INVALID, text), "", 0
        if not here:
            return Status(status.TRY_AGAIN, f"No available worker is detected on host {self._host}."), "", 0
        return GOOD, *_split(random.choice(here))

    def get_all_workers(self) -> tuple[Status, list[str], list[str]]:
        """Return ``(status, workers on this machine, others)``; with policy RANDOM all are others."""
        try:
            here, others = self._parted()
            if self._policy is ServiceAffinityPolicy.RANDOM:
                here, others = [], here + others
            return GOOD, here, others
        except Failed as e:
            return e.status, [], []

    def _parted(self) -> tuple[list[str], list[str]]:
        workers = self._workers()
        here = [w.address for w in workers if self._host and w.host == self._host]
        return here, [w.address for w in workers if w.address not in here]

    def get_affinity_policy(self) -> ServiceAffinityPolicy:
        """Return the policy of the options."""
        return self._policy

    def has_host_affinity(self) -> bool:
        """Say whether workers of this machine are preferred, and can be told."""
        return self._policy is not ServiceAffinityPolicy.RANDOM and bool(self._host)


class ServiceDiscovery(_Discovery):
    """Reads the members of ``cluster_name`` from an etcd."""

    def __init__(self, options: ServiceDiscoveryOptions) -> None:
        super().__init__(options)
        o = options
        self._etcd = Etcd(o.etcd_address, o.etcd_ca, o.etcd_cert, o.etcd_key, o.etcd_dns_name, o.username, o.password)

    def _host_id(self) -> str:
        """Without the variable: what a worker of this machine says."""
        said = (w.host for w in self._workers() if w.host and _is_here(w.address))
        return super()._host_id() or next(said, "")

    def _workers(self) -> list[Worker]:
        cluster = self._options.cluster_name
        prefix = f"{'/' + cluster if cluster else ''}/datasystem/cluster/"
        members = [(key[len(prefix) :], _member(value)) for key, value in self._etcd.under(prefix).items()]
        return [Worker(address, said.get("host_id", "")) for address, said in members if said.get("state") == READY]


class CoordinatorServiceDiscovery(_Discovery):
    """Asks the node at ``service_address`` about its cluster, with the token in ``YR_TOKEN`` if it wants one."""

    def _host_id(self) -> str:
        return super()._host_id() or socket.gethostname()

    def _workers(self) -> list[Worker]:
        asked = self._options.service_address
        try:
            server = check_address(asked)
            connection = http.client.HTTPConnection(server.host, server.port, timeout=TIMEOUT)
            try:
                token = os.environ.get("YR_TOKEN", "")
                connection.request("GET", "/yr/v1/nodes", headers={"Authorization": f"Bearer {token}"} if token else {})
                response = connection.getresponse()
                answer = json.loads(response.read(MAX_ANSWER))
            finally:
                connection.close()
            if response.status == 401:
                text = f"the node at {asked} wants the cluster's token: set YR_TOKEN to what `yr start` showed"
                raise Failed(status.NOT_AUTHORIZED, text)
            nodes = [node for node in answer["items"] if node["state"] == READY]
        except (OSError, ValueError, KeyError, http.client.HTTPException) as e:
            raise Failed(status.UNAVAILABLE, f"no node of the cluster answers at {asked}: {e}") from None
        return [Worker(node["address"], self._host if _is_here(node["address"]) else "") for node in nodes]


def _is_here(address: str) -> bool:
    """Say whether an address belongs to this machine: nobody can bind another's."""
    host = _split(address)[0]
    try:
        with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_DGRAM) as probe:
            probe.bind((host, 0))
    except OSError:
        return False
    return True


def _member(value: bytes) -> dict:
    try:
        said = json.loads(value)
        return said if isinstance(said, dict) else {}
    except ValueError:
        return {}


def _split(address: str) -> tuple[str, int]:
    host, _, port = address.rpartition(":")
    return host.strip("[]"), int(port)
