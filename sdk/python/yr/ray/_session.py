"""``ray.init`` and ``ray.shutdown``, and the state that a driver passes on to its workers."""

from __future__ import annotations

import atexit
import base64
import importlib
import json
import math
import os
import sys
import threading
import uuid
from dataclasses import dataclass, field
from typing import Any, Callable

import cloudpickle

import yr
from yr import apis, worker
from yr.ray import _importer, _streaming
from yr.ray._base_exceptions import BaseExceptionError
from yr.ray._exit_hook import end_unconstructed_actor
from yr.ray._ids import ActorID, NodeID
from yr.ray._ignored import ignored_in
from yr.ray._private import preload
from yr.ray._strict import is_strict, reject
from yr.ray._tuning import without_tuning
from yr.ray._unsupported import refuse_arguments
from yr.ray._variables import for_worker, gpu_args, select_devices, select_threads
from yr.ray.job_config import JobConfig
from yr.ray.runtime_env import inherit, of_job, snapshot_of
from yr.worker import variable_is_on

RAY_VERSION = "2.61.0"  # the release whose behavior this package follows
SCRIPT_MODE, WORKER_MODE, LOCAL_MODE = 0, 1, 2
MB = 1 << 20
_IDLE_WORKER_SECONDS = 60  # Programs for Ray count on workers that keep their imports between calls.
_SESSION_VARIABLE, _HOOK_VARIABLE = "YR_WORKER_RAY_SESSION", "YR_WORKER_RAY_HOOK"
# These configure processes that yr does not have.
_WITHOUT_EFFECT = (
    "include_dashboard", "dashboard_host", "dashboard_port", "configure_logging", "logging_level", "logging_format",
    "_redis_password", "_redis_username",
)  # fmt: skip


@dataclass
class Session:
    """What this process knows about its place in a program."""

    runtime_env: dict[str, Any] = field(default_factory=dict)
    resources: dict[str, float] = field(default_factory=dict)  # reserved for this worker, in Ray's units
    placement_group: Any = None  # the PlacementGroup that this worker runs in
    captures_children: bool = False  # whether its calls run in that group by default
    is_actor: bool = False
    actor_name: str | None = None
    max_task_retries: int = 0  # the default of the actor's methods
    default_lifetime: str = "non_detached"  # of the program's actors

    def worker_variables(self) -> dict[str, str]:
        """Return the environment variables that give a worker this session."""
        # Equal sessions must give equal texts, or their functions could not share workers. Pickles do not promise that.
        text = json.dumps(vars(self), sort_keys=True, default=_pickled)
        hook = "1" if _importer.is_installed() else ""
        variables = {"YR_WORKER_SETUP": f"{__name__}:set_up_worker", _SESSION_VARIABLE: text, _HOOK_VARIABLE: hook}
        variables.update(for_worker(self))
        if hook and (modules := self._preloaded()):
            variables["YR_PRELOAD"] = ",".join(["yr.ray._installed", *modules])
        return variables

    def _preloaded(self) -> list[str]:
        """Return the slow modules that this process uses, if the worker may start with them."""
        changes_imports = self.runtime_env.keys() & {"py_modules", "worker_process_setup_hook"}
        if changes_imports or "YR_PRELOAD" in self.runtime_env.get("env_vars", {}):
            return []
        return preload.modules(self.is_actor)


current: Session | None = None  # replaced by every init, so that callers can cache by its identity
after_init: list[Callable[[], None]] = []  # called by every init; Tune adds to it
_lock = threading.RLock()  # held while the process connects or disconnects


def _pickled(value: Any) -> dict[str, str]:
    return {"=pickle": base64.b64encode(cloudpickle.dumps(value)).decode()}


def _unpickled(fields: dict[str, Any]) -> Any:
    return cloudpickle.loads(base64.b64decode(fields["=pickle"])) if "=pickle" in fields else fields


def set_up_worker() -> None:
    """Prepare a worker, before it loads user code."""
    global current
    select_devices()
    worker.configure(
        exact_results=True, reuse_after_error=True, exit_is_crash=True, keep_results=True, methods_of_class=True
    )
    if is_strict():
        worker.convert_base_exceptions(BaseExceptionError)
        atexit.register(end_unconstructed_actor)
    worker.reply_to_yields(_streaming.YieldStats)
    if os.environ.get(_HOOK_VARIABLE):
        _importer.install()
    current = Session(**json.loads(os.environ[_SESSION_VARIABLE], object_hook=_unpickled))
    select_threads(current)
    hook = current.runtime_env.get("worker_process_setup_hook")
    if isinstance(hook, str):
        module, _, name = hook.rpartition(".")
        hook = getattr(importlib.import_module(module), name)
    if hook:
        hook()
    del os.environ[_SESSION_VARIABLE]


def ensure() -> Session:
    """Return the session. A process that is not connected calls ``init`` first."""
    global current
    with _lock:
        if not apis.is_initialized():
            init()
        if current is None:  # connected by yr.init, or a worker of a plain yr function
            current = Session()
        return current


def actor_id() -> ActorID | None:
    """Return the ID of the actor in this process, if there is one."""
    return ActorID.of(yr.current_instance().instance_id) if current and current.is_actor else None


class RayContext(dict[str, Any]):
    """The result of ``init``. As a context manager, it disconnects at the end."""

    dashboard_url = None
    ray_version = RAY_VERSION
    python_version = sys.version.split()[0]

    def __init__(self) -> None:
        address, node_id = node_address(), NodeID.of(apis.get_node_id()).hex()
        ip = apis.get_node_ip_address()
        super().__init__(address=address, gcs_address=address, node_id=node_id, node_ip_address=ip, webui_url=None)
        self.address_info = dict(self)

    def disconnect(self) -> None:
        """Call ``shutdown``."""
        shutdown()

    def __enter__(self) -> RayContext:
        return self

    def __exit__(self, *exception: object) -> None:
        shutdown()


def node_address() -> str:
    """Return the ``host:port`` of this process's node."""
    node = next(node for node in yr.nodes() if node.id == apis.get_node_id())
    return f"[{node.host}]:{node.port}" if ":" in node.host else f"{node.host}:{node.port}"


def init(
    address: str | None = None,
    *,
    num_cpus: int | None = None,
    num_gpus: int | None = None,
    resources: dict[str, float] | None = None,
    labels: dict[str, str] | None = None,
    object_store_memory: float | None = None,
    ignore_reinit_error: bool = False,
    log_to_driver: bool | None = True,
    namespace: str | None = None,
    runtime_env: dict[str, Any] | None = None,
    job_config: JobConfig | None = None,
    _memory: float | None = None,
    _temp_dir: str | None = None,
    **others: Any,
) -> RayContext:
    """Connect to a cluster of yr, or start a temporary one.

    Args:
        address: ``host:port`` or ``ray://host:port`` of a node, ``"auto"`` for a running cluster, or ``"local"`` for a
            new one. The default is ``RAY_ADDRESS``, and otherwise the cluster that ``yr.init`` would use.
        num_cpus, num_gpus, resources, labels: what a new cluster offers.
        object_store_memory, _memory: its shared memory, and the memory that it offers, in bytes.
        _temp_dir: the folder for its logs.
        ignore_reinit_error: do nothing if the process is connected.
        log_to_driver: print the output of workers here.
        namespace: of named actors and placement groups. By default each program has its own.
        runtime_env: the environment that all tasks and actors inherit.
        job_config: has defaults for ``namespace``, ``runtime_env`` and the lifetime of actors.

    Raises:
        RuntimeError: the process is already connected.
        ConnectionError: the cluster cannot be reached or started.
        NotImplementedError: an argument is not supported.
    """
    global current
    refuse_arguments("ray.init", without_tuning("ray.init", others), _WITHOUT_EFFECT)
    check_namespace(namespace)
    if namespace == "":
        reject(ValueError("the namespace cannot be empty; leave it out for an anonymous one"))
    if job_config:
        namespace, runtime_env = namespace or job_config.ray_namespace, runtime_env or job_config.runtime_env
    with _lock:
        if apis.is_initialized():
            if not ignore_reinit_error:
                raise RuntimeError("ray.init was called twice; call ray.shutdown, or pass ignore_reinit_error=True")
            return RayContext()
        ignored_in.cache_clear()
        session = Session(inherit(of_job(), runtime_env))
        if job_config:
            session.default_lifetime = job_config.default_actor_lifetime
        address = address or os.environ.get("RAY_ADDRESS", "")
        config = yr.Config(
            server_address="" if address in ("auto", "local") else address,
            temporary=address == "local" if address else None,
            start_args=start_args(num_cpus, num_gpus, resources, labels, object_store_memory, _memory, _temp_dir),
            ns=namespace or str(uuid.uuid4()),
            log_to_driver=log_to_driver is not False,
            dedup_logs=variable_is_on("RAY_DEDUP_LOGS", default=True),
            runtime_env=snapshot_of(session.runtime_env),
            recycle_time=_IDLE_WORKER_SECONDS,
        )
        if config.temporary is False and (num_cpus is not None or num_gpus is not None or resources):
            raise ValueError(f"num_cpus, num_gpus and resources describe a new cluster, but the address is {address!r}")
        if is_strict():
            os.environ.setdefault("YR_LOG_PARTIAL_LINES", "1")
        try:
            _connect(config)
        except yr.YRError as e:
            raise (ValueError if "cannot be uploaded" in str(e) else ConnectionError)(str(e)) from None
        current = session
        for hook in after_init:
            hook()
        return RayContext()


def check_namespace(namespace: object) -> None:
    """Raise ``TypeError`` if a namespace is given, and is not a string."""
    if namespace and not isinstance(namespace, str):
        raise TypeError(f"the namespace must be a string, but is {namespace!r}")


def _connect(config: yr.Config) -> None:
    """Call ``yr.init``. For an address, prefer a node of ``ray start`` on this machine, or send its token."""
    from yr.ray._launch import machine  # workers do not need its imports

    address, token = config.server_address, ""
    if address and (node := machine.local_node(address)):
        config.server_address = node.address
    elif address:
        config.server_address = machine.without_scheme(address)
        token = "" if "YR_TOKEN" in os.environ else machine.token_for(address)
    if token:
        os.environ["YR_TOKEN"] = token  # Config.auth_token would also demand TLS
    try:
        apis.init(config)
    finally:
        if token:
            del os.environ["YR_TOKEN"]


def start_args(
    cpus: int | None,
    gpus: int | None,
    resources: dict[str, float] | None,
    labels: dict[str, str] | None,
    shared_memory: float | None,
    memory: float | None,
    folder: str | None,
) -> list[str]:
    """Return the options of ``yr start`` for a new cluster."""
    args = [f"--resource={name}={amount}" for name, amount in (resources or {}).items()]
    if cpus is not None:
        args.append(f"--cpus={cpus or 0.001}")  # a node must offer some CPU
    args += gpu_args(gpus)
    if labels:
        args.append(f"--labels={json.dumps(labels)}")
    if shared_memory:
        args.append(f"--shared-memory={math.ceil(shared_memory / MB)}")
    if memory:
        args.append(f"--memory={math.ceil((memory + (shared_memory or 0)) / MB)}")
    if folder:
        args.append(f"--log-dir-prefix={folder}")
    return args


def shutdown(_exiting_interpreter: bool = False) -> None:
    """Disconnect. The program's objects, its actors that are not detached, and a temporary cluster end."""
    global current
    with _lock:
        if not worker.is_worker():
            apis.finalize()
            current = None


def is_initialized() -> bool:
    """Return whether this process is connected."""
    return apis.is_initialized()
