"""One object for the clients of keys, device objects and objects of the same node."""

from __future__ import annotations

import warnings
from typing import Any

from yr.datasystem.hetero_client import HeteroClient
from yr.datasystem.kv_client import KVClient
from yr.datasystem.object_client import ObjectClient


class DsClient:
    """The clients of the node at ``host:port``. The arguments are those of :class:`KVClient`."""

    def __init__(
        self,
        host: str = "",
        port: int = 0,
        connect_timeout_ms: int = 9000,
        token: str = "",
        client_public_key: str = "",
        client_private_key: str = "",
        server_public_key: str = "",
        access_key: str = "",
        secret_key: str = "",
        tenant_id: str = "",
        enable_cross_node_connection: bool = False,
        req_timeout_ms: int = 0,
        service_discovery: Any = None,
        enable_exclusive_connection: bool = False,  # every client has a connection of its own
    ) -> None:
        if service_discovery is not None:
            if host or port:
                warnings.warn("host and port are ignored, because service_discovery chooses the worker", stacklevel=2)
            status, host, port, _ = service_discovery.select_worker()
            if status.is_error():
                raise RuntimeError(status.to_string())
        elif bool(host) != bool(port):
            raise RuntimeError("host and port must be provided together, or use service_discovery")
        common = (
            host,
            port,
            connect_timeout_ms,
            token,
            client_public_key,
            client_private_key,
            server_public_key,
            access_key,
            secret_key,
            tenant_id,
        )
        self._kv = KVClient(*common, enable_cross_node_connection, req_timeout_ms)
        self._hetero = HeteroClient(*common, enable_cross_node_connection, req_timeout_ms)
        self._object = ObjectClient(*common, req_timeout_ms)

    def init(self) -> None:
        """Connect all three.

        Raises:
            RuntimeError: nobody answered within the timeout; the text says what to do.
        """
        self._kv.init()
        self._hetero.init()
        self._object.init()

    def kv(self) -> KVClient:
        """Return the client of keys."""
        return self._kv

    def hetero(self) -> HeteroClient:
        """Return the client of device objects."""
        return self._hetero

    def object(self) -> ObjectClient:
        """Return the client of objects."""
        return self._object
