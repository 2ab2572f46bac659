"""Opens the runtime of a driver: find the daemon, or start one, and connect to it."""

from __future__ import annotations

import json
import os
import secrets
import sys
from typing import TYPE_CHECKING

from yr._base.system import NO_NODE, RUNS_NODES
from yr._base.warn import no_effect
from yr._core.services.runtime import Runtime
from yr._programs import discovery as _discovery, job as _job, runtime_env as _runtime_env, settings as _settings
from yr._programs.discovery import Endpoint
from yr._programs.temporary import TemporaryCluster
from yr.config import Config
from yr.err_type import ErrorCode
from yr.exception import YRError
from yr.log import get_logger, init_logger

if TYPE_CHECKING:
    from yr._core.transport.remote import Remote

_DRIVER = 1  # yr.Role


def open_driver(conf: Config) -> tuple[Runtime, TemporaryCluster | None]:
    """Connect this process as a driver.

    Args:
        conf: as the program gave it; unset fields are filled.

    Returns:
        The runtime, and the temporary cluster if one had to be started.

    Raises:
        ValueError, TypeError: a setting is malformed.
        YRValueError: (4002) there is no connection; the text says why and what to do.
    """
    _settings.fill(conf)
    init_logger(conf.log_level, conf.logger)
    endpoint, temporary = _start_temporary(conf) if conf.temporary else _find(conf)
    if conf.start_args and temporary is None:
        no_effect(f"`{' '.join(conf.start_args)}`", "the program has joined a cluster that was already running")
    try:
        runtime = _connect(conf, endpoint)
        runtime.uploads_code = temporary is None
        _take_snapshot(runtime)
    except BaseException:
        if temporary is not None:
            temporary.stop()
        raise
    if conf.job_id and runtime.session.welcome["tenant"]:
        no_effect("Config.job_id", f"the node has named this program of a tenant {runtime.job}")
    conf.private_key_paaswd = ""
    runtime.load_paths = [os.path.abspath(path) for path in (*conf.load_paths, conf.code_dir) if path]
    if temporary is None and isinstance(endpoint, Endpoint) and endpoint.node:
        runtime.session.find_again = lambda: _discovery.again(endpoint).socket
    return runtime, temporary


def _take_snapshot(runtime: Runtime) -> None:
    """Upload the program's ``working_dir`` now, so that later edits reach no worker."""
    env = json.loads(runtime.session.hello["runtime_env"] or "{}")
    if env.get("snapshot"):
        try:
            runtime.description.upload_working_dir(env)
        except BaseException:
            runtime.close()
            raise


def _find(conf: Config) -> tuple[Endpoint | Remote, TemporaryCluster | None]:
    """The interface's order: the address, the master info, a temporary cluster; in between, a worker's own node."""
    server = _settings.locate(conf)
    if server is not None:
        if _settings.wants_remote(conf):
            return _remote(conf, server), None
        try:
            return _discovery.ask(server), None
        except _discovery.AnotherMachine:
            return _remote(conf, server), None
    if conf.enable_tls or conf.enable_mtls:
        name = "enable_mtls" if conf.enable_mtls else "enable_tls"
        no_effect(f"Config.{name}", "a node of this machine is reached by a Unix socket; set server_address for TLS")
    line = os.environ.get("YR_MASTER_INFO")
    if line:
        return _discovery.ask(_discovery.parse_master_info(line).server), None
    endpoint = _discovery.inherited()
    if endpoint is not None:
        return endpoint, None
    path = _discovery.master_info_path()
    info = _discovery.read_master_info(path)
    if info is not None:
        try:
            return _discovery.ask(info.server), None
        except _discovery.NotAdmitted as e:
            if os.environ.get("YR_MASTER_INFO_PATH"):
                raise
            get_logger().info("%s", e)
            print(f"yr: the node at {info.server} belongs to another user, and is not used", file=sys.stderr)
        except _discovery.NobodyListens:
            get_logger().info("%s is stale: nobody answers at %s", path, info.server)
            print(f"yr: {path} is left from a cluster that is gone ({info.server})", file=sys.stderr)
    if conf.temporary is False:
        advice = "start one with `yr start --master`" if RUNS_NODES else NO_NODE
        raise _discovery.connection_error(f"there is no cluster on this machine; {advice}")
    return _start_temporary(conf)


def _start_temporary(conf: Config) -> tuple[Endpoint, TemporaryCluster]:
    temporary = TemporaryCluster(conf.num_cpus or None, conf.start_args)
    return temporary.start(), temporary


def _remote(conf: Config, server: _settings.Address) -> Remote:
    """The way to a node on another machine, with everything that ``Config`` says about it."""
    from yr._core.transport.remote import Remote  # it needs TLS, which takes time to import

    files = conf.tls_config
    certificate = conf.certificate_file_path or (files.module_cert_path if files else "")
    if (files or certificate or conf.verify_file_path) and not (conf.enable_tls or conf.enable_mtls):
        name = "tls_config" if files else "certificate_file_path" if certificate else "verify_file_path"
        no_effect(f"Config.{name}", "the connection is not encrypted; set enable_tls, or use an https:// address")
    if conf.enable_mtls and not certificate:
        raise _discovery.connection_error(
            "enable_mtls needs a certificate of this program: set certificate_file_path and private_key_path "
            "(YR_CERT_FILE, YR_PRIVATE_KEY_FILE), or tls_config"
        )
    return Remote(
        server.host,
        server.port,
        token=conf.auth_token,
        tls=bool(conf.enable_tls or conf.enable_mtls),
        authorities=conf.verify_file_path or (files.root_cert_path if files else ""),
        certificate=certificate,
        key=conf.private_key_path or (files.module_key_path if files else ""),
        password=conf.private_key_paaswd,
        server_name=(files.server_name if files else "") or conf.server_name,
        proxy=_discovery.proxy(),
    )


def _connect(conf: Config, endpoint: Endpoint | Remote) -> Runtime:
    near = isinstance(endpoint, Endpoint)
    kind = Runtime
    if _settings.without_data_system():
        from yr._programs.bypass import RuntimeWithoutDataSystem as kind
    try:
        return kind.connect(
            endpoint.socket if near else endpoint,
            role=_DRIVER,
            job=conf.job_id or f"job-{secrets.token_hex(4)}",
            token=conf.auth_token if near else "",  # from afar it is proved, and not sent
            tenant=conf.tenant_id,
            namespace=conf.ns,
            recycle_ms=int(conf.recycle_time * 1000),
            max_workers=conf.max_task_instance_num,
            priority=conf.priority or 0,
            code_paths=_job.code_paths(_settings.code_paths(conf)),
            interpreter=_job.interpreter(),
            env_vars=_settings.worker_environment(conf),
            function=conf.function_id,
            runtime_env=_job.runtime_env(_runtime_env.on_wire(conf.runtime_env, working_dir=conf.working_dir)),
            command=os.path.basename(sys.argv[0]) if sys.argv and sys.argv[0] else "python",
        )
    except YRError as e:
        if near or e.code != ErrorCode.ERR_INIT_CONNECTION_FAILED:
            raise
        text = f"Failed to discover DataSystem capability: {e.error_info.msg}"
        raise _discovery.connection_error(text, _discovery.Undiscovered) from None
    except OSError as e:
        raise _discovery.connection_error(
            f"cannot open a session at {endpoint.socket}: {e.strerror or e}; is the daemon alive (`yr status`)?"
        ) from e
