"""How a client finds its node's daemon and stays connected to it.

Every client has a session of its own: references, latches and shared memory belong to a client and end
with it. The session outlives a restart of the daemon. If it was lost for good, or belongs to the process
that this one was forked from, the next call opens another. A node on another machine is reached over TCP.
"""

from __future__ import annotations

import os
import random
import time
import weakref
from typing import TYPE_CHECKING, Any

from yr._base import edition as _edition, login as _login
from yr._base.booleans import variable_is_on
from yr._base.ending import at_exit
from yr._base.switching import RLock
from yr._base.system import NO_NODE, RUNS_NODES
from yr._base.warn import USE_TLS, no_effect
from yr._core.protocol.wire import Place
from yr._core.services.keys import Keys
from yr._core.services.runtime import Runtime, current, finish_leaving
from yr._core.services.streams import Streams
from yr._core.transport.session import ROLE_DATA, SessionLost
from yr._programs import discovery as _discovery
from yr._programs.settings import (
    DS_PORT_IN_CLUSTER,
    Address,
    _split_scheme,
    _tenant_of,
    check_address,
    tenant_of_parent,
)
from yr.exception import YRError, info_of

from . import status
from .status import Failed, Status, of_code

if TYPE_CHECKING:
    from yr._core.transport.remote import Remote

CONNECT_MS = 9000
RESTART_SECONDS = 3.0  # a refused connection is tried again for so long: a daemon that restarts is back by then
RETRY_SECONDS = 0.05
MAX_STANDBYS = 8
MAX_INT32 = (1 << 31) - 1


class Options:
    """Where to connect and how long things may take. What is empty comes from the environment."""

    def __init__(
        self,
        host: str = "",
        port: int = 0,
        connect_timeout_ms: int = CONNECT_MS,
        token: str = "",
        tenant_id: str = "",
        req_timeout_ms: int = 0,
        discovery: Any = None,
        *,
        access: tuple[str, str] = ("", ""),
        curve: tuple[str, str, str] = ("", "", ""),
        failover: bool = False,
    ) -> None:
        if not port and discovery is None:
            host = os.environ.get("DATASYSTEM_HOST", host)
            port = int(os.environ.get("DATASYSTEM_PORT") or 0)
        self.host = host
        self.port = port
        self.discovery = discovery
        self.failover = failover  # another node may replace one that is lost
        self.connect_ms = int(os.environ.get("DATASYSTEM_CONNECT_TIME_MS") or connect_timeout_ms)
        self.request_ms = min(req_timeout_ms if req_timeout_ms > 0 else self.connect_ms, MAX_INT32)
        self.token = token
        self.edition = _edition.keep()
        self.tenant = tenant_id or _tenant_of(token) or os.environ.get("DATASYSTEM_TENANT_ID") or _program_tenant()
        self.access_key = access[0] or os.environ.get("DATASYSTEM_ACCESS_KEY", "")
        self.secret_key = access[1] or os.environ.get("DATASYSTEM_SECRET_KEY", "")
        for name, key in zip(("client_public_key", "client_private_key", "server_public_key"), curve):
            if key or os.environ.get(f"DATASYSTEM_{name.upper()}"):
                no_effect(name, f"access_key and secret_key admit a client, and {USE_TLS}")


class Connection:
    """The session of one client. Its views of shared memory keep it open."""

    def __init__(self, options: Options) -> None:
        self.options = options
        self.keys: Keys | None = None  # None: not open (yet, or any more)
        self._runtime: Runtime | None = None
        self._wanted = False  # open() was called
        self._standbys: list[str] = []  # the addresses of the other nodes, as of the last connection
        self.lock = RLock()  # the child of a fork has a new one

    def open(self) -> None:
        """Connect; raises :class:`Failed`. Does nothing on an open connection."""
        with self.lock:
            if self.keys is not None:
                return
            runtime = self._connect()
            if self.keys is not None:  # the lock admits signal handlers, and greenlets if it precedes gevent's patches
                runtime.close()
                return
            self._runtime = runtime
            self._wanted = True
            _open.add(self)
            at_exit(_close_all)
            self.keys = runtime.keys
        if (self.options.access_key or self.options.secret_key) and not runtime.session.welcome["checks_keys"]:
            no_effect("access_key", "the node checks none; start it with tenant_access_key and tenant_secret_key")

    def ready(self) -> Keys:
        """Return the keys of an open connection, opening it again if it was lost."""
        with self.lock:  # another thread may close the connection
            if not self._wanted:
                raise Failed(status.NOT_READY, "the client is not connected; call init() first")
            if self.keys is None:
                self.open()
            assert self.keys is not None
            return self.keys

    def streams(self) -> Streams:
        """Return the streams of an open connection, opening it again if it was lost."""
        self.ready()
        assert self._runtime is not None
        return self._runtime.streams

    def socket(self) -> str:
        """Return the path of the daemon's socket, opening the connection again if it was lost."""
        self.ready()
        assert self._runtime is not None
        if self.is_remote():
            raise Failed(status.INVALID, "device objects need a node on this machine; start one with `yr start --join`")
        return self._runtime.session.path

    def is_remote(self) -> bool:
        """Return whether the node is reached over TCP, so that its memory cannot be mapped."""
        return self._runtime is not None and self._runtime.session.hello["apart"]

    def status_of(self, e: Exception) -> Status:
        """Say what a call came to that raised ``e``; what is no failure of the data system is raised again."""
        if isinstance(e, Failed):
            return e.status
        if isinstance(e, SessionLost):
            self.close()  # the next call opens another session
            return Status(status.UNAVAILABLE, str(e))
        if isinstance(e, YRError):
            # A missing key comes as Failed. Here the same code means that memory could not be mapped or read.
            code = of_code(int(e.code))
            return Status(status.RUNTIME_ERROR if code == status.NOT_FOUND else code, info_of(e).msg)
        raise e

    def view(self, id: bytes, place: Place) -> memoryview:
        """Return a view of a value in shared memory, read-only."""
        assert self._runtime is not None
        return self._runtime.keys.view(id, place, self)

    def close(self) -> None:
        """End the session, if there is one."""
        with self.lock:
            runtime, self._runtime, self.keys = self._runtime, None, None
        if runtime is not None:
            runtime.close()

    def disconnect(self) -> None:
        """End the session, and keep repeated increments and renewals of locks from opening another."""
        with self.lock:
            self._wanted = False
        self.close()

    def __del__(self) -> None:
        # Maybe inside a garbage collection, in any thread and under any lock: the session's own thread ends it.
        if self._runtime is not None:
            self._runtime.close_soon()

    # ---- finding the daemon

    def _connect(self) -> Runtime:
        """Connect to the client's own node, or else to a standby."""
        failures = []
        for standby in ["", *self._standbys]:
            try:
                runtime = self._open_session(standby)
            except Failed as e:
                failures.append(e)
                continue
            if self.options.failover:
                runtime.session.resume_limit = RESTART_SECONDS
                self._standbys = _other_nodes(runtime) or self._standbys
            return runtime
        raise failures[0]

    def _open_session(self, standby: str) -> Runtime:
        options = self.options
        timeout = min(options.connect_ms / 1000, RESTART_SECONDS) if self._standbys else options.connect_ms / 1000
        try:
            where = self._locate(check_address(standby), timeout) if standby else self._own_node(timeout)
            credentials: dict[str, Any] = {}  # over TCP the token is proved, and no secret is sent
            if isinstance(where, str):
                credentials.update(token=options.token, access_key=options.access_key, secret_key=options.secret_key)
            return Runtime.connect(
                where,
                role=ROLE_DATA,
                tenant=options.tenant,
                command=program(),
                patience=options.request_ms / 1000,
                **credentials,
            )
        except YRError as e:
            raise Failed(of_code(int(e.code)), info_of(e).msg) from None
        except ValueError as e:
            raise Failed(status.INVALID, str(e)) from None

    def _locate(self, server: Address, timeout: float) -> str | Remote:
        """Return the Unix socket of a node on this machine, or the settings for a TCP connection."""
        env, login = os.environ, self._credentials(str(server))
        token = self.options.token or login.token
        try:
            return _discovery.ask(server, timeout=timeout).socket
        except _discovery.AnotherMachine as e:
            if isinstance(e, _discovery.NotAdmitted) and not token:
                raise
        from yr._core.transport.remote import Remote  # it needs TLS, which takes time to import

        return Remote(
            server.host,
            server.port,
            token=token,
            tls=variable_is_on("YR_ENABLE_TLS")
            or login.address.startswith("https:")
            or _discovery.speaks_tls(server, timeout),
            authorities=login.ca,
            certificate=env.get("YR_CERT_FILE", ""),
            key=env.get("YR_PRIVATE_KEY_FILE", ""),
            server_name=env.get("YR_SERVER_NAME", ""),
            proxy=_discovery.proxy(),
            timeout=RESTART_SECONDS if self.options.failover else 0,
        )

    def _credentials(self, address: str) -> _login.Login:
        """Return the credentials for a node. The saved ones are only for a client that names no node itself."""
        names_node = self.options.discovery is not None or (self.options.host and self.options.port)
        return _login.resolve(address) if names_node or not (chosen := _login.resolve()).address else chosen

    def _own_node(self, timeout: float) -> str | Remote:
        deadline = time.monotonic() + timeout
        options = self.options
        if options.discovery is not None:
            chosen, host, port, _ = options.discovery.select_worker()
            if chosen.is_error():
                raise Failed(chosen.code, chosen.msg)
            server = check_address(f"{host}:{port}")
        elif options.host and options.port:
            server = check_address(f"{options.host}:{options.port}")
        elif not _discovery.inherited() and (address := _login.resolve().address):
            server = check_address(_split_scheme(address)[1], DS_PORT_IN_CLUSTER)
        else:
            return self._neighbour().socket
        patience = min(deadline, time.monotonic() + RESTART_SECONDS)
        while True:
            try:
                return self._locate(server, max(deadline - time.monotonic(), RETRY_SECONDS))
            except _discovery.NobodyListens:
                if self._standbys or time.monotonic() > patience:
                    raise
                time.sleep(RETRY_SECONDS)

    def _neighbour(self) -> _discovery.Endpoint:
        """Without an address: the daemon that runs this worker, or that of this machine's cluster."""
        endpoint = _discovery.inherited()
        if endpoint is not None:
            return endpoint
        known = _discovery.read_master_info(_discovery.master_info_path())
        if known is None:
            text = "no address: give host and port, set DATASYSTEM_HOST and DATASYSTEM_PORT, or start a node here"
            raise Failed(status.INVALID, text if RUNS_NODES else f"no address: {NO_NODE}")
        return _discovery.ask(known.server)


def _other_nodes(runtime: Runtime) -> list[str]:
    """Return the addresses of some other ready nodes, in random order so that the clients of a lost node spread out."""
    from yr._core.transport import http

    try:
        nodes = http.items(runtime.session.path, "/yr/v1/nodes", RESTART_SECONDS)
    except (TimeoutError, http.DaemonSilent) as e:
        no_effect("enable_cross_node_connection", f"the other nodes could not be listed: {e}")
        return []
    others = [node["address"] for node in nodes if node["state"] == "ready" and node["id"] != runtime.node]
    return random.sample(others, min(len(others), MAX_STANDBYS))


def _program_tenant() -> str:
    """Return the tenant that this program has, or would get from ``yr.init()``: its workers have the same."""
    if isinstance(runtime := current(), Runtime):
        return runtime.tenant
    named = tenant_of_parent() or os.environ.get("YR_TENANT_ID")
    return named or _tenant_of(os.environ.get("YR_JWT_TOKEN") or _login.resolve().token)


def program() -> str:
    """Return what lists call this process."""
    import sys

    return os.path.basename(sys.argv[0]) if sys.argv and sys.argv[0] else "python"


_open: weakref.WeakSet[Connection] = weakref.WeakSet()
_inherited: list = []


def _close_all() -> None:
    for connection in list(_open):
        connection.close()
    finish_leaving()


def _after_fork_in_child() -> None:
    """The session is the parent's; the child's next call opens one of its own."""
    global _open
    connections, _open = list(_open), weakref.WeakSet()
    for connection in connections:
        connection.lock = RLock()
        if connection._runtime is not None:
            _inherited.append(connection._runtime)  # never collected: its mappings and locks are the parent's
            connection._runtime.session.abandon()
            connection._runtime = connection.keys = None


os.register_at_fork(after_in_child=_after_fork_in_child)
