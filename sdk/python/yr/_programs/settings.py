"""Fills a ``Config`` from the environment and checks it, before anything is connected.

The order is the interface's: what the program set, then the environment, then a default.
The object that the program passed in is changed, as upstream changes it; addresses that
were discovered are not written back, so that the next round discovers again.
"""

from __future__ import annotations

import base64
import ipaddress
import json
import os
import re
import sys
from dataclasses import dataclass
from typing import Any

from yr._base import context as _context, edition as _edition, env_file as _env_file, login as _login
from yr._base.booleans import variable_is_on
from yr._base.warn import USE_TLS, no_effect
from yr._programs.runtime_env import is_package
from yr.config import Config
from yr.err_type import ErrorCode
from yr.exception import YRRuntimeError

SERVER_PORT_IN_CLUSTER = 21003
DS_PORT_IN_CLUSTER = 31501
PORT_OFF_CLUSTER = 31222

_URN_PARTS = 7
_MAX_RECYCLE = 300  # seconds
_LABEL = re.compile(r"(?!-)[A-Za-z0-9_-]{1,63}(?<!-)")
_KEY_FIELDS = ("ds_public_key_path", "runtime_public_key_path", "runtime_private_key_path")

# Config field -> environment variable, for fields whose unset value is the empty string.
_TEXT_VARIABLES = {
    "function_id": "YRFUNCID",
    "cpp_function_id": "YR_CPP_FUNCID",
    "server_address": "YR_SERVER_ADDRESS",
    "ds_address": "YR_DS_ADDRESS",
    "log_level": "YR_LOG_LEVEL",
    "rt_server_address": "POSIX_LISTEN_ADDR",
    "private_key_path": "YR_PRIVATE_KEY_FILE",
    "certificate_file_path": "YR_CERT_FILE",
    "verify_file_path": "YR_VERIFY_FILE",
    "server_name": "YR_SERVER_NAME",
    "tenant_id": "YR_TENANT_ID",
    "working_dir": "YR_WORKING_DIR",
    "auth_token": "YR_JWT_TOKEN",
}


@dataclass(frozen=True)
class Address:
    """``host:port`` of a daemon, and how it was written."""

    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


def fill(conf: Config) -> None:
    """Fill unset fields from ``env_file``, the environment and the defaults.

    Raises:
        ValueError: a value is malformed; the text names it.
        TypeError: a value has the wrong type.
        YRRuntimeError: the environment says that there is no data system.
    """
    if conf.env_file:
        os.environ.update(_env_file.read(conf.env_file))
    if conf.bypass_datasystem is None:
        conf.bypass_datasystem = variable_is_on("YR_BYPASS_DATASYSTEM")
    if without_data_system() and not conf.bypass_datasystem:
        raise YRRuntimeError(
            code=ErrorCode.ERR_PARAM_INVALID,
            message="YR_DATASYSTEM_DEPLOYED is false, and calls that need none were not asked for; "
            "set bypass_datasystem=True, or unset the variable: every yr daemon is a data system",
        )
    if not conf.tenant_id and not conf.auth_token:
        conf.tenant_id = tenant_of_parent()
    for name, variable in _TEXT_VARIABLES.items():
        if getattr(conf, name) == "":
            setattr(conf, name, os.environ.get(variable, ""))
    if conf.is_driver and not conf.local_mode:
        _use_login(conf)
    if conf.function_id == "":
        conf.function_id = "sn:cn:yrk:default:function:0-defaultservice-py{}{}:$latest".format(*sys.version_info)
    for urn in (conf.function_id, conf.cpp_function_id):
        if urn and not conf.local_mode and len(urn.split(":")) != _URN_PARTS:
            raise ValueError(f"invalid function id {urn}")
    if conf.log_level == "":
        conf.log_level = "WARNING"
    if conf.log_dir in ("", "./"):
        conf.log_dir = os.environ.get("YR_LOG_PATH") or "./"
    if variable_is_on("YR_APP_MODE"):
        conf.is_driver = False
    if not conf.tenant_id:
        conf.tenant_id = _tenant_of(conf.auth_token)
    _check_numbers(conf)
    if not isinstance(conf.custom_envs, dict):
        raise TypeError(f"invalid type for 'custom_envs', actual: {type(conf.custom_envs)}, expect: {dict}")
    if conf.enable_ds_encrypt:
        for name in _KEY_FIELDS:
            if not getattr(conf, name):
                raise ValueError(f"enable_ds_encrypt needs {name}")
    for name in ("enable_ds_encrypt", *_KEY_FIELDS):
        if getattr(conf, name):
            no_effect(f"Config.{name}", f"the key files are not read, and {USE_TLS}")
            break


def tenant_of_parent() -> str:
    """Return the tenant that the parent process has named in its ``Config``, if the edition passes that on."""
    tenant = _context.of_parent()[1]
    if not tenant or _edition.has(_edition.Rule.CHILD_TENANT):
        return tenant
    if tenant != (os.environ.get("YR_TENANT_ID") or "default"):
        _edition.notice(_edition.Rule.CHILD_TENANT, f"this child process does not act as its parent's tenant {tenant}")
    return ""


def _use_login(conf: Config) -> None:
    login = _login.resolve(conf.server_address)
    conf.server_address, conf.verify_file_path = login.address, conf.verify_file_path or login.ca
    if login.token and not conf.auth_token:
        _derive(conf, "auth_token", login.token)


def without_data_system() -> bool:
    """Whether the environment says that the cluster has no data system."""
    return not variable_is_on("YR_DATASYSTEM_DEPLOYED", default=True)


def locate(conf: Config) -> Address | None:
    """Settle ``in_cluster`` and return the server address, None if it must be discovered.

    Raises:
        ValueError: an address is malformed; the text names it.
    """
    scheme, address = _split_scheme(conf.server_address)
    if scheme:
        conf.server_address = address
        conf.in_cluster = scheme == "grpc"
    elif conf.in_cluster is None:
        if os.environ.get("YR_IN_CLUSTER", "").strip():
            conf.in_cluster = variable_is_on("YR_IN_CLUSTER", default=True)
        else:
            _derive(conf, "in_cluster", not (address and not conf.ds_address))
    _settle_tls(conf, scheme)
    if not address:
        if conf.is_driver:
            return None
        check_address("")
    server = check_address(address, SERVER_PORT_IN_CLUSTER if conf.in_cluster else PORT_OFF_CLUSTER)
    if not conf.in_cluster and not conf.ds_address:
        conf.ds_address = str(server)
    if not (scheme and not conf.ds_address):  # with grpc:// the daemon itself is the data system
        check_address(conf.ds_address, DS_PORT_IN_CLUSTER if conf.in_cluster else PORT_OFF_CLUSTER)
    if conf.enable_tls and not conf.server_name:
        conf.server_name = server.host
    return server


def check_address(text: str, default_port: int = 0) -> Address:
    """Parse ``host:port`` or ``[IPv6]:port`` or, with a default port, a bare IP address.

    Raises:
        ValueError: naming the address and what is wrong with it.
    """
    if not text:
        raise ValueError(
            "invalid address: it is empty; set Config.server_address and Config.ds_address, "
            "or the environment variables YR_SERVER_ADDRESS and YR_DS_ADDRESS"
        )
    if default_port and _is_ip(_without_brackets(text)):
        return Address(_without_brackets(text), default_port)
    host, colon, port = text.rpartition(":")
    if not colon:
        raise ValueError(f"invalid address {text!r}: expect host:port")
    host = _without_brackets(host)
    if not port.isascii() or not port.isdigit():
        raise ValueError(f"invalid address {text!r}: port {port!r} is not an integer")
    if not 1 <= int(port) <= 65535:
        raise ValueError(f"invalid address {text!r}: port {port} is outside 1 to 65535")
    if not _is_ip(host) and not _is_domain(host):
        raise ValueError(f"invalid address {text!r}: host {host!r} is neither an IP address nor a domain name")
    return Address(host, int(port))


def worker_environment(conf: Config) -> dict[str, str]:
    """What ``custom_envs`` puts into the environment of this job's workers."""
    value = conf.custom_envs.get("LD_LIBRARY_PATH")
    return {} if value is None else {"LD_LIBRARY_PATH": str(value)}


def code_paths(conf: Config) -> list[str]:
    """Where workers of this job look for modules, first first.

    ``load_paths``, ``working_dir`` and ``code_dir``, what openYuanrong's variables name here, then this
    program's own search path without the interpreter's directories, which a worker has of itself.
    """
    own = [os.path.abspath(path) for path in sys.path]
    interpreter = tuple({os.path.abspath(p) for p in (sys.prefix, sys.base_prefix, sys.exec_prefix)})
    named = os.environ.get("LAYER_LIB_PATH", "").split(",")
    named += [os.environ.get(variable, "") for variable in ("YR_FUNCTION_LIB_PATH", "ENV_DELEGATE_DOWNLOAD")]
    working_dir = "" if is_package(conf.working_dir or "") else conf.working_dir
    paths = [os.path.abspath(p) for p in [*conf.load_paths, working_dir, conf.code_dir, *named] if p]
    paths += [p for p in own if os.path.isdir(p) and not _inside(p, interpreter)]
    return list(dict.fromkeys(paths))


def _inside(path: str, roots: tuple[str, ...]) -> bool:
    # Only lib directories: a project may well live in the prefix (/usr, or a checkout with its .venv).
    return any(path.startswith(os.path.join(root, "lib")) for root in roots)


def _check_numbers(conf: Config) -> None:
    priority = os.environ.get("YR_PRIORITY") or 0 if conf.priority is None else conf.priority
    if str(priority) not in map(str, range(-10, 11)):
        raise ValueError(f"invalid priority (or YR_PRIORITY), actual: {priority!r}, expect: an integer from -10 to 10")
    conf.priority = int(priority)
    if isinstance(conf.connection_nums, bool) or not isinstance(conf.connection_nums, int):
        raise TypeError(f"invalid type for 'connection_nums', actual: {type(conf.connection_nums)}, expect: {int}")
    if conf.connection_nums < 1:
        raise ValueError(f"invalid connection_nums, actual: {conf.connection_nums}, expect: > 0")
    if isinstance(conf.recycle_time, bool) or not isinstance(conf.recycle_time, (int, float)):
        raise TypeError(f"invalid type for 'recycle_time', actual: {type(conf.recycle_time)}, expect: {int}")
    if not 0 < conf.recycle_time <= _MAX_RECYCLE:
        raise ValueError(f"invalid recycle_time, actual: {conf.recycle_time}, expect: (0, {_MAX_RECYCLE}] seconds")
    if conf.num_cpus is not None:
        if isinstance(conf.num_cpus, bool) or not isinstance(conf.num_cpus, int):
            raise TypeError(f"invalid type for 'num_cpus', actual: {type(conf.num_cpus)}, expect: {int}")
        if conf.num_cpus < 0:
            raise ValueError(f"invalid num_cpus, actual: {conf.num_cpus}, expect: >= 0")


def _split_scheme(address: str) -> tuple[str, str]:
    for scheme in ("http", "https", "grpc"):
        if address.startswith(scheme + "://"):
            return scheme, address[len(scheme) + 3 :].rstrip("/")
    return "", address


def _settle_tls(conf: Config, scheme: str) -> None:
    if conf.enable_mtls is None:
        conf.enable_mtls = variable_is_on("YR_ENABLE_MTLS")
    if conf.enable_tls is None:
        if scheme == "https" or os.environ.get("YR_ENABLE_TLS", "").strip():
            conf.enable_tls = scheme == "https" or variable_is_on("YR_ENABLE_TLS")
        else:
            # With YR_TOKEN, an address without a scheme means what it means to the command.
            secure = conf.auth_token if _is_meant(conf, "auth_token") else conf.verify_file_path
            _derive(conf, "enable_tls", bool(secure) and not conf.in_cluster and scheme != "http")


def _derive(conf: Config, name: str, value: bool | str) -> None:
    """Fill a field that neither the program nor the environment has settled, and remember that."""
    setattr(conf, name, value)
    conf.__dict__.setdefault("_derived", {})[name] = value


def _is_meant(conf: Config, name: str) -> bool:
    """Whether somebody has chosen the value of a field that :func:`_derive` may have filled, also in a round before."""
    return getattr(conf, name) is not conf.__dict__.get("_derived", {}).get(name)


def wants_remote(conf: Config) -> bool:
    """Whether the program is to reach its server through the network, also if that runs on this machine."""
    outside = not conf.in_cluster and _is_meant(conf, "in_cluster")
    return outside or bool(conf.enable_mtls) or bool(conf.enable_tls and _is_meant(conf, "enable_tls"))


def _tenant_of(token: str) -> str:
    """``sub`` of a JWT, whose signature the cluster checks; "" for another kind of token."""
    parts = token.split(".")
    if len(parts) != 3:
        return ""
    try:
        payload: Any = json.loads(base64.urlsafe_b64decode(parts[1] + "=" * (-len(parts[1]) % 4)))
        return str(payload.get("sub", ""))
    except (ValueError, AttributeError):
        return ""


def _without_brackets(host: str) -> str:
    return host[1:-1] if host.startswith("[") and host.endswith("]") and ":" in host else host


def _is_ip(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def _is_domain(host: str) -> bool:
    labels = host.split(".")
    return len(host) <= 253 and all(_LABEL.fullmatch(label) for label in labels) and not labels[-1].isdigit()
