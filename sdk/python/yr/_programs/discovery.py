"""Finds the Unix socket of this machine's daemon.

Given an address, the daemon is asked where its socket is (``GET /yr/v1/endpoint``). Without
one, the master info says which address to ask: a line of ``key:value`` pairs in the
environment variable ``YR_MASTER_INFO``, or in a file that every running cluster keeps.
"""

from __future__ import annotations

import contextlib
import json
import os
from dataclasses import dataclass
from typing import Any

from yr._base.booleans import variable_is_on
from yr._base.system import NO_NODE, RUNS_NODES
from yr._programs.settings import Address, check_address
from yr.err_type import ErrorCode, ErrorInfo, ModuleCode
from yr.exception import YRError, YRValueError

DEFAULT_MASTER_INFO_PATH = "/tmp/yr_sessions/yr_current_master_info"
SERVICE_MASTER_INFO_PATH = "/var/log/yuanrong/yr_current_master_info"
_TIMEOUT = 5.0  # seconds, for one request to a daemon
_MAX_ANSWER = 64 << 10
_ENDPOINT_PATH = "/yr/v1/endpoint"
_LOOPBACK = ("127.0.0.1", "localhost", "::1")
_BOOT_ID = "/proc/sys/kernel/random/boot_id"


@dataclass(frozen=True)
class Endpoint:
    """Where a daemon of this machine listens for SDK sessions."""

    socket: str
    address: str
    node: str = ""


@dataclass(frozen=True)
class MasterInfo:
    """The parts of the master info that an SDK needs."""

    server: Address
    masters: list[str]


class NobodyListens(YRValueError):
    """The address is right, but no daemon answers there."""


class AnotherMachine(YRValueError):
    """The daemon runs on another machine, so that its Unix socket is of no use here."""


class NotAdmitted(AnotherMachine):
    """The daemon is another user's, so it too can be used only over TCP, with its token."""


class Undiscovered(YRValueError, RuntimeError):
    """A server outside cannot be reached: for openYuanrong's programs that is a ``RuntimeError``."""


def connection_error(text: str, cls: type[YRError] = YRValueError) -> YRError:
    """``failed to init, code: 4002, module code: 20, msg: <text>``."""
    info = ErrorInfo(ErrorCode.ERR_INIT_CONNECTION_FAILED, ModuleCode.RUNTIME, text)
    return cls.from_error_info(info, "failed to init")


def inherited() -> Endpoint | None:
    """The daemon that runs the worker which started this program; None elsewhere."""
    socket = os.environ.get("YR_AGENT_SOCKET", "")  # set by yr._worker.main
    return Endpoint(socket, socket) if socket and os.path.exists(socket) else None


def master_info_path() -> str:
    """The file that names this user's node, else root's (root takes anybody's), else the service's. May be empty."""
    if chosen := os.environ.get("YR_MASTER_INFO_PATH"):
        return chosen
    found, job = _machine_info_path(), os.environ.get("SLURM_JOB_ID", "")
    if not job.isdigit():
        return found
    own = f"/tmp/yr_sessions_{os.getuid()}_job{job}"  # see pkg/discovery/batch.go
    if _owner(own) == os.getuid():
        return f"{own}/yr_current_master_info"
    try:
        with open(f"{os.path.dirname(found)}/latest/batch_job", encoding="ascii") as file:
            return found if file.read() == job else ""
    except OSError:
        return found


def _machine_info_path() -> str:
    me = os.getuid()
    own = f"/tmp/yr_sessions_{me}/yr_current_master_info"
    if _owner(own) == me:
        return own
    whose = _owner(DEFAULT_MASTER_INFO_PATH)
    if whose is not None and (me == 0 or whose in (me, 0)):
        return DEFAULT_MASTER_INFO_PATH
    if _owner(SERVICE_MASTER_INFO_PATH) is not None:
        return SERVICE_MASTER_INFO_PATH
    return DEFAULT_MASTER_INFO_PATH if me == 0 else ""


def _owner(path: str) -> int | None:
    try:
        return os.lstat(path).st_uid
    except OSError:
        return None


def _is_forbidden(path: str) -> bool:
    try:
        os.stat(path)
    except OSError as e:
        return isinstance(e, PermissionError)
    return False


def read_master_info(path: str) -> MasterInfo | None:
    """The master info in the first line of a file; None if there is no complete one."""
    try:
        with open(path, encoding="utf-8") as file:
            return parse_master_info(file.readline())
    except (OSError, ValueError):
        return None


def parse_master_info(line: str) -> MasterInfo:
    """Read ``local_ip:1.2.3.4,bus:22773,...``; keys may repeat, unknown ones are skipped.

    Raises:
        ValueError: it does not say where the daemon of this machine listens.
    """
    fields: dict[str, list[str]] = {}
    for pair in line.strip().split(","):
        key, _, value = pair.partition(":")
        if key and value:
            fields.setdefault(key.strip(), []).append(value.strip())
    local_ip, bus = fields.get("local_ip"), fields.get("bus")
    if not local_ip or not bus:
        raise ValueError(f"invalid master info {line.strip()!r}: local_ip and bus are needed")
    hosts = ";".join(fields.get("etcd_addr_list") or fields.get("master_ip") or []).split(";")
    hosts = [host.partition(":")[0] if host.count(":") == 1 else host for host in hosts if host]  # without etcd's port
    ports = fields.get("global_scheduler_port") or []
    masters = [f"[{host}]:{ports[0]}" if ":" in host else f"{host}:{ports[0]}" for host in hosts] if ports else []
    return MasterInfo(check_address(f"{local_ip[0]}:{bus[0]}"), masters)


def ask(server: Address, timeout: float = _TIMEOUT) -> Endpoint:
    """Ask the daemon at this address for the Unix socket of its SDK sessions, within ``timeout`` seconds.

    Raises:
        NobodyListens: (4002) the connection is refused or times out.
        AnotherMachine: (4002) the daemon is on another machine, or in another container.
        NotAdmitted: (4002) this user may not use its socket.
        YRValueError: (4002) something else answers.
    """
    if "YR_CONTAINER_RUNTIME" in os.environ and server.host in _LOOPBACK and (endpoint := inherited()):
        return endpoint  # a container has its own loopback, and the address means its node
    answer = _get(server, timeout)
    try:
        socket, boot = answer["socket"], answer["boot_id"]
    except (TypeError, KeyError):
        raise connection_error(f"what answers at {server} is no yr daemon; check the address") from None
    if not RUNS_NODES:
        raise connection_error(f"the daemon at {server} runs on another machine: {NO_NODE}", AnotherMachine)
    if boot == _boot_id() and socket == os.environ.get("YR_NODE_SOCKET") and (endpoint := inherited()):
        return endpoint  # a tenant's worker has a socket of its own
    if boot == _boot_id() and _is_forbidden(socket):
        raise connection_error(
            f"the node at {server} belongs to another user, who can admit you (user {os.getuid()}) with "
            "values.allowed_users or values.allowed_groups; `yr start --master` starts your own",
            NotAdmitted,
        )
    if boot != _boot_id() or not os.path.exists(socket):
        raise connection_error(
            f"the daemon at {server} runs on another machine (or in another container). A driver needs a daemon "
            f"of its own machine: run `yr start --join {server}` here and call yr.init() without an address, "
            "or run this program there",
            AnotherMachine,
        )
    return Endpoint(socket, str(server), answer.get("node", ""))


def again(known: Endpoint) -> Endpoint:
    """The same node after it was stopped and started: at its address, or at the one in the master info.

    ``known`` if it is at neither. Another node that has taken its place is none of this program's.
    """
    info = read_master_info(master_info_path())
    for server in [check_address(known.address), *([info.server] if info else [])]:
        with contextlib.suppress(YRValueError):
            if (found := ask(server)).node == known.node:
                return found
    return known


def speaks_tls(server: Address, timeout: float) -> bool:
    """Return whether the daemon at this address refuses plain HTTP."""
    status, _, body = _request(server, False, timeout)
    return status == 400 and b"TLS" in body


def _get(server: Address, timeout: float) -> Any:
    status, reason, body = _request(server, False, timeout)
    if status == 400 and b"TLS" in body:  # a daemon with values.fs.tls says so to plain HTTP
        status, reason, body = _request(server, True, timeout)
    if status != 200:
        raise connection_error(f"the daemon at {server} answers {status} {reason}")
    try:
        return json.loads(body)
    except ValueError:
        raise connection_error(f"what answers at {server} is no yr daemon; check the address") from None


def _request(server: Address, tls: bool, timeout: float) -> tuple[int, str, bytes]:
    """Ask without proving anything: the answer is public, and names a Unix socket of this machine.

    A certificate would be of no use. Whoever can answer at an address of this machine runs on it, and
    the socket's own permissions, and the boot id, say whether it is a daemon that this user may use.
    """
    import http.client

    peer, path = (server.host, server.port), _ENDPOINT_PATH
    through = proxy()
    if through and not tls:
        peer, path = through, f"http://{server}{_ENDPOINT_PATH}"
    if tls:
        import ssl

        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        connection: Any = http.client.HTTPSConnection(*peer, timeout=timeout, context=context)
    else:
        connection = http.client.HTTPConnection(*peer, timeout=timeout)
    try:
        connection.request("GET", path, headers={"Host": str(server)})
        response = connection.getresponse()
        return response.status, response.reason, response.read(_MAX_ANSWER)
    except OSError as e:
        reason = e.strerror or str(e) or type(e).__name__
        raise connection_error(
            f"nobody answers at {server} ({reason}); start a cluster with `yr start --master`, or check the address",
            NobodyListens,
        ) from e
    except http.client.HTTPException as e:
        raise connection_error(f"what answers at {server} is no yr daemon ({type(e).__name__})") from e
    finally:
        connection.close()


def proxy() -> tuple[str, int] | None:
    """The HTTP proxy of the environment, which is ignored unless asked for: a daemon is a neighbour."""
    if not variable_is_on("YR_ENABLE_HTTP_PROXY"):
        return None
    from urllib.parse import urlsplit
    from urllib.request import getproxies

    url = urlsplit(getproxies().get("http", ""))
    return (url.hostname, url.port or 80) if url.hostname else None


def _boot_id() -> str:
    with open(_BOOT_ID, encoding="ascii") as file:
        return file.read().strip()
