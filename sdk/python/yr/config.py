"""What a program may say about its connection, its calls and its objects.

Plain data, as openYuanrong's Python interface defines it: the same fields in the same
order with the same defaults. ``yr._options`` makes wire options of them.
"""

from __future__ import annotations

import logging
from dataclasses import dataclass, field
from enum import Enum
from typing import Any

from yr._base import units as _units

MAX_INT32 = 0x7FFFFFFF


@dataclass
class ClientInfo:
    """What ``yr.init`` returns.

    Attributes:
        job_id: the job of this driver, ``job-`` and 8 hexadecimal digits.
    """

    job_id: str = ""


@dataclass
class UserTLSConfig:
    """Certificate files of a driver that connects from outside the cluster.

    Attributes:
        root_cert_path: certificate of the authority that signed the server's.
        module_cert_path: this client's certificate.
        module_key_path: the key of it.
        server_name: the name that the server's certificate must carry.
    """

    root_cert_path: str
    module_cert_path: str
    module_key_path: str
    server_name: str | None = None


@dataclass
class DeploymentConfig:
    """Sizes of an automatically deployed cluster. Accepted for compatibility."""

    cpu: int = 0
    mem: int = 0
    datamem: int = 0
    spill_path: str = ""
    spill_limit: int = 0


@dataclass(repr=False, eq=False)
class Config:
    """How ``yr.init`` finds the cluster and what holds for this job.

    Every field may be left alone; ``yr.init()`` without a ``Config`` joins the cluster of
    this machine or starts a temporary one. ``yr.init`` fills unset fields from the
    environment, in the object that it was given.

        yr.init(yr.Config(num_cpus=4))                      # size of the temporary cluster
        yr.init(yr.Config(server_address="127.0.0.1:22773"))

    Attributes:
        function_id: URN of the function that hosts Python code; environment ``YRFUNCID``.
        cpp_function_id: the same for C++; ``YR_CPP_FUNCID``.
        cpp_auto_function_name: accepted, unused.
        function_name: for workers.
        server_address: ``host:port``, an IP address, or either with ``http://``, ``https://``
            or ``grpc://`` in front; ``YR_SERVER_ADDRESS``.
        ds_address: the data system's address; ``YR_DS_ADDRESS``. Here both are one daemon.
        is_driver: False in workers; ``YR_APP_MODE=true`` makes it False.
        log_level: name or number; ``YR_LOG_LEVEL``, else ``WARNING``.
        invoke_timeout: seconds, for reading an HTTP answer.
        local_mode: run in threads of this process, without a cluster and without serialising anything. The calls
            of an instance keep their order, and its constructor has run when ``invoke`` returns.
        code_dir: where a worker finds code.
        connection_nums: at least 1.
        recycle_time: seconds, above 0 and up to 300: how long an idle stateless worker stays.
        in_cluster: None derives it: False when only ``server_address`` is set; ``YR_IN_CLUSTER``.
        job_id: made when empty.
        tls_config: certificate files.
        auto: accepted, no effect.
        deployment_config: accepted, no effect.
        rt_server_address: for workers; ``POSIX_LISTEN_ADDR``.
        log_dir: where the SDK logs to a file too, ``<job>-driver.log``; ``YR_LOG_PATH``, else ``./``, which is no file.
        env_file: a file of ``KEY=VALUE`` lines that is read into the environment first. Quotes around a value,
            ``export`` and comments, also behind a value, are dropped. A quoted value may span lines, and in double
            quotes a backslash escapes ``n``, ``r``, ``t``, a quote and itself.
        log_file_size_max: MB, at which it is rolled; 0 is 40.
        log_file_num_max: rolled files that are kept; 0 is 20.
        log_flush_interval: seconds.
        logger: used instead of the SDK's own logger.
        runtime_id: ``driver`` in a driver.
        max_task_instance_num: most stateless workers of this job; -1 is no cap.
        priority: -10 to 10; each step doubles the program's share of a full cluster. ``YR_PRIORITY``, else 0.
        load_paths: where workers look for modules, first first.
        rpc_timeout: seconds.
        enable_mtls: ``YR_ENABLE_MTLS``, else False.
        enable_tls: ``YR_ENABLE_TLS``; else True outside the cluster with a token.
        private_key_path: ``YR_PRIVATE_KEY_FILE``.
        certificate_file_path: ``YR_CERT_FILE``.
        verify_file_path: ``YR_VERIFY_FILE``.
        private_key_paaswd: (the spelling is the interface's) cleared by ``yr.init``.
        http_ioc_threads_num: accepted, no effect.
        server_name: ``YR_SERVER_NAME``, else the server's host when TLS is on.
        ns: namespace of named instances that give none.
        tenant_id: ``YR_TENANT_ID``, else ``sub`` of the token when that is a JWT.
        enable_metrics: accepted, no effect: what a program reports is always shown.
        bypass_datasystem: make every call a direct one, see ``FunctionProxy.invoke_direct``.
        custom_envs: ``LD_LIBRARY_PATH`` of workers; other keys are ignored.
        master_addr_list: addresses of masters.
        working_dir: directory with code that exists on all nodes; ``YR_WORKING_DIR``.
        enable_ds_encrypt: no effect, with a warning; needs the three key paths below, which are not read.
        ds_public_key_path, runtime_public_key_path, runtime_private_key_path: key files.
        num_cpus: cores of the temporary cluster; None and 0 are all of the machine.
        temporary: True always starts a temporary cluster, and False never does. None starts one if it finds no cluster.
        start_args: more options of ``yr start`` for the temporary cluster, such as ``["--resource", "ssd=1"]``.
        runtime_env: what ``InvokeOptions.runtime_env`` is, for functions and instances that say nothing else.
        log_to_driver: print here what the workers print, on all nodes. ``yr.finalize`` spends up to 5 s printing what
            is left. A restart of the daemon neither loses nor repeats lines.
        dedup_logs: with ``log_to_driver``, merge lines that several workers print within 5 s. Lines that differ in a
            digit, and lines that one process repeats, are printed as they are.
        auth_token: the cluster's token; ``YR_JWT_TOKEN``.
        edition: which defaults the program gets; else ``YR_EDITION``, else that in its project's ``[tool.yr]``.
    """

    function_id: str = ""
    cpp_function_id: str = ""
    cpp_auto_function_name: str = ""
    function_name: str = ""
    server_address: str = ""
    ds_address: str = ""
    is_driver: bool = True
    log_level: str | int = ""
    invoke_timeout: int = 900
    local_mode: bool = False
    code_dir: str = ""
    connection_nums: int = 100
    recycle_time: int = 2
    in_cluster: bool | None = None
    job_id: str = ""
    tls_config: UserTLSConfig | None = None
    auto: bool = False
    deployment_config: DeploymentConfig | None = None
    rt_server_address: str = ""
    log_dir: str = "./"
    env_file: str = ""
    log_file_size_max: int = 0
    log_file_num_max: int = 0
    log_flush_interval: int = 5
    logger: logging.Logger | None = None
    runtime_id: str = "driver"
    max_task_instance_num: int = -1
    load_paths: list[str] = field(default_factory=list)
    rpc_timeout: int = 1800
    enable_mtls: bool | None = None
    enable_tls: bool | None = None
    private_key_path: str = ""
    certificate_file_path: str = ""
    verify_file_path: str = ""
    private_key_paaswd: str = ""
    http_ioc_threads_num: int = 400
    server_name: str = ""
    ns: str = ""
    tenant_id: str = ""
    enable_metrics: bool = True
    bypass_datasystem: bool | None = None
    custom_envs: dict[str, str] = field(default_factory=dict)
    master_addr_list: list[str] = field(default_factory=list)
    working_dir: str = ""
    enable_ds_encrypt: bool = False
    ds_public_key_path: str = ""
    runtime_public_key_path: str = ""
    runtime_private_key_path: str = ""
    num_cpus: int | None = None
    runtime_env: dict[str, Any] | None = None
    log_to_driver: bool = False
    dedup_logs: bool = True
    auth_token: str = ""
    priority: int | None = None
    temporary: bool | None = None
    start_args: list[str] = field(default_factory=list)
    edition: str = ""


class ConsistencyType(Enum):
    """How soon other nodes must see an object."""

    PRAM = 0
    CAUSAL = 1


class CacheType(Enum):
    """Where a value is kept. With ``DISK``, a key's large value goes to its node's disk right after the write."""

    MEMORY = 0
    DISK = 1


class CreateParam:
    """How ``yr.put`` keeps an object. Takes no arguments; assign the attributes.

    Both are hints: an object is visible to all of its node at once and lives in memory.

    Attributes:
        consistency_type: a ``ConsistencyType``, default ``PRAM``.
        cache_type: a ``CacheType``, default ``MEMORY``.
    """

    def __init__(self) -> None:
        self.consistency_type = ConsistencyType.PRAM
        self.cache_type = CacheType.MEMORY


@dataclass
class Device:
    """A heterogeneous model. Accepted for compatibility."""

    name: str = ""
    batch_size: int = 1


@dataclass
class DebugConfig:
    """Whether a worker starts under the remote debugger."""

    enable: bool = False


@dataclass
class PortForwarding:
    """A port of an instance that others may reach.

    Attributes:
        port: 1 to 65535.
        protocol: ``"TCP"`` or ``"UDP"``.
    """

    port: int = 0
    protocol: str = "TCP"


@dataclass
class ResourceGroupOptions:
    """Which resource group a function or an instance runs in.

    Attributes:
        resource_group_name: as given to ``yr.create_resource_group``; empty is none.
        bundle_index: which of the group's bundles, from 0; -1 is any of them.
    """

    resource_group_name: str = ""
    bundle_index: int = -1


class SchedulingAffinityType(Enum):
    """How the members of a function group are placed."""

    REQUIRED_AFFINITY_IN_EACH_BUNDLE = 0  # those of one bundle on one node


@dataclass
class FunctionGroupOptions:
    """What the members of a function group are given; see ``yr.create_function_group``.

    Attributes:
        cpu: millicores of each; None is 500.
        memory: MB of each; None is 500.
        resources: custom resources of each, name to amount.
        scheduling_affinity_type: a ``SchedulingAffinityType``.
        scheduling_affinity_each_bundle_size: members of a bundle; the group's size is a multiple of it.
        timeout: seconds in which the group must find room; None and -1 are for ever.
        concurrency: requests that a member handles at once.
        recover_retry_times: how often a crashed member is started again.
    """

    cpu: int | None = None
    memory: int | None = None
    resources: dict[str, float] = field(default_factory=dict)
    scheduling_affinity_type: SchedulingAffinityType | None = None
    scheduling_affinity_each_bundle_size: int | None = None
    timeout: int | None = None
    concurrency: int | None = None
    recover_retry_times: int = 0


@dataclass
class DeviceInfo:
    """An accelerator card of a function group.

    Attributes:
        device_id: its number on the machine.
        device_ip: the address of its own network port, if it has one.
        rank_id: its place among the group's cards.
    """

    device_id: int = 0
    device_ip: str = ""
    rank_id: int = 0


@dataclass
class ServerInfo:
    """A machine of a function group, with the group's cards there."""

    devices: list[DeviceInfo] = field(default_factory=list)
    server_id: str = ""


@dataclass
class FunctionGroupContext:
    """What a member of a function group knows of its group; see ``yr.get_function_group_context``.

    Attributes:
        rank_id: this member's place, from 0.
        world_size: members of the group; 0 outside of one.
        server_list: empty, because members do not know each other's GPUs.
        device_name: of the cards.
    """

    rank_id: int = 0
    world_size: int = 0
    server_list: list[ServerInfo] = field(default_factory=list)
    device_name: str = ""


@dataclass
class GroupOptions:
    """How the instances of a ``yr.Group`` are created and end.

    Attributes:
        timeout: seconds in which all must find room; -1 is for ever.
        same_lifecycle: when one member ends, all do.
        strategy: where members go: ``""``, ``"PACK"``, ``"SPREAD"``, ``"STRICT_PACK"`` or ``"STRICT_SPREAD"``.
    """

    timeout: int = -1
    same_lifecycle: bool = True
    strategy: str = ""


@dataclass
class InvokeOptions:
    """How a function or an instance runs. All values are read when the call is made.

        opt = yr.InvokeOptions(cpu=1000, memory=1024)
        opt.custom_resources = {"ssd": 1}
        counter = Counter.options(opt).invoke()

    CPU is in millicores (1000 is one core), memory in MB or as a size such as ``"2GiB"``; both decide placement
    and bound nothing. ``idle_timeout`` and ``schedule_timeout_ms`` also take a ``timedelta``.

    Each field is also a keyword of ``@yr.invoke``, ``@yr.instance`` and ``with_options``. An unknown keyword is a
    ``TypeError`` in ``with_options``, and a warning in a decorator. A keyword that does not apply gets a warning, and
    so does a ``cpu`` of up to 32, which probably counts cores.

    Calls with the same resources, environment, labels, rules and ports share workers, so with ``max_instances`` a long
    call of one function can make others wait. Functions that differ only in ``memory`` or in preferred nodes pass idle
    workers to each other, unless they have ``min_instances``, ``max_instances``, a resource group, limits or an image.
    A worker on another node keeps its reservation, and serves functions that need at least half of it. Instances with
    ``cpu=0, memory=0`` and no other needs are spread over the nodes with CPUs, except those of pools.

    The keys of ``runtime_env``:

    * ``pip``: what ``pip install`` takes. Environments are cached in ``values.packages.dir``.
    * ``conda``: a name, a ``.yaml`` or ``.yml`` file, or a dict. ``YR_CONDA_HOME`` or ``CONDA_PREFIX`` says where conda
      is.
    * ``uv``: a project's folder, or True. Nodes install its dependencies and default groups from ``uv.lock``, or from
      its workspace's lock, or else from ``pyproject.toml``. Extras and the lock's local packages are left out.
    * ``working_dir``: a directory or a package's URI. With ``snapshot: False``, a node that has the path uses it in
      place, and a directory that is too large for a package gives only a warning.
    * ``py_modules``: modules, paths of ``.py`` files, package folders and wheels, or packages' URIs.
    * ``excludes``: patterns that both uploads leave out. ``working_dir_excludes`` applies only to ``working_dir``.
    * ``env_vars``: the worker's variables.
    * ``shared_dir``: ``{"name": "x", "TTL": 60}``. It is deleted ``TTL`` seconds after its last worker has ended.

    ``custom_extensions={"DELEGATE_DIRECTORY_INFO": "/big"}`` runs each worker in its own directory in ``/big``, or in
    ``/tmp`` if that cannot be written to. ``INSTANCE_WORK_DIR`` names it, and it is deleted with the worker. A worker
    with more than ``DELEGATE_DIRECTORY_QUOTA`` MB in it (512; -1 is no limit) is ended. ``RECOVER_RETRY_TIMEOUT`` is
    the number of milliseconds within which a crashed instance must run again (600000).

    Attributes:
        cpu: 0 reserves none; what no node has is refused when the result is read.
        cpu_limit: 0, or at least ``cpu``: the most millicores that the worker gets.
        memory: 0 reserves none.
        mem_limit: 0, or at least ``memory``: the MB at which the worker is killed.
        concurrency: 1 to 1000 requests at once in one worker; None is 1, or 1000 for a class
            with coroutine methods.
        custom_resources: name to amount, ``{"ssd": 1}``.
        custom_extensions: string to string; ``lifecycle=detached``, ``Concurrency`` and
            ``GRACEFUL_SHUTDOWN_TIME`` (seconds) have a meaning here, others are kept as tags.
        pod_labels: at most 5, of letters, digits and hyphens; Kubernetes only.
        labels: ``"key"`` or ``"key:value"``, put on the new instance.
        affinity: legacy form of ``schedule_affinities``: label of instances to ``"RequiredAffinity"``,
            ``"RequiredAntiAffinity"``, ``"PreferredAffinity"`` or ``"PreferredAntiAffinity"``.
        device: accepted, no effect.
        max_invoke_latency: milliseconds, -1 for none; a hint.
        min_instances: stateless workers to keep.
        max_instances: most stateless workers of these options; 0 or -1 is no cap.
        recover_retry_times: how often a crashed instance is started again; ``math.inf`` has no limit.
            The Python instances that its old process created end once they have no handles and no calls, unless they
            have a name, ports or a group, are detached, had their ``real_id`` read, or survived a crash of the daemon.
        need_order: None: calls of one caller run in order unless concurrency is above 1 or the
            class has coroutine methods.
        name: names an instance; it and its namespace have at most 512 bytes each.
        namespace: of the name; empty is ``Config.ns``.
        schedule_affinities: list of ``yr.Affinity``: rules for where it may run. Of several of one kind and
            type it is enough that one holds.
        preferred_priority: the first preferred rule that some node meets counts, not all together.
        required_priority: the same for required rules.
        preferred_anti_other_labels: fail where no preferred rule can be met. This and the two above are
            no arguments of the constructor: assign them.
        is_data_affinity: not needed: calls always prefer the node that has their large arguments.
        resource_group_options: run on resources that ``yr.create_resource_group`` has reserved.
            The worker finds the group's name in ``RG_NAME``.
        function_group_options: sizes of a function group.
        env_vars: the worker's environment; wins over ``runtime_env["env_vars"]``.
        retry_times: extra attempts of a stateless call that failed; ``math.inf`` is no limit.
        retry_on: which failures ``retry_times`` applies to. None: all. ``"crash"``: only the loss of the worker or
            its node. An exception class, or a tuple of them: these and crashes.
        concurrency_groups: of an instance: name to the number of calls that the group runs at once. ``concurrency``
            is then the limit for the methods without a group. See ``yr.method``.
        trace_id: goes along with a function's call; ``yr.log`` shows it there, ``yr.log.get_trace_id()`` returns it.
        alias_params: aliases of function services.
        runtime_env: packages, variables and directories of the worker: ``{"pip": ["polars"]}``; also ``conda``,
            ``working_dir``, ``env_vars``, ``shared_dir``.
        debug: with ``debug.enable`` each call begins in the debugger, see ``yr.DebugServer``.
        preempted_allowed: it may be ended to make room for work with a higher priority.
        instance_priority: 0 or more.
        schedule_timeout_ms: how long a new instance may wait for resources; -1 is for ever.
        group_name: membership in a ``yr.Group``.
        idle_timeout: seconds after which an idle instance may be ended. The default does not
            end an instance; a value that was set does.
        is_delete_remote_tensor: internal.
        bypass_datasystem: make the calls direct ones, see ``FunctionProxy.invoke_direct``. False does not undo
            ``Config.bypass_datasystem``.
        skip_serialize: the class or function is importable in the worker: send its name only.
        port_forwardings: ports of the instance that others may reach, under the address of its node.
        get_if_exists: with ``name``: return the existing instance if there is one.
        gpu: GPUs of any model; a fraction shares one. Short for ``custom_resources={"GPU/.+/count": gpu}``.
        image: run the worker in a container of this image. Short for ``runtime_env={"image": image}``.
        env: the worker's variables, as every kind of work calls them; wins over ``env_vars``.
        end_with_handles: the instance ends when its last handle is dropped and its calls have finished.
            From edition 0.5 on, that is the default unless it is named, detached, in a group or has ports.
            It is refused for detached instances, members of a ``yr.Group`` and classes of other languages, and has no
            effect in local mode or on an instance from a checkpoint. An instance that ``invoke`` finds under its name
            without the option stays until its job ends. A handle in a function's closure or globals counts as long as
            the calling process lives.
        method_retry_times: how often a call that a crash has interrupted is repeated after the instance's restart;
            None has no limit. Calls that had not started always run.
        wait_for_node: work that fits on no node waits until such a node joins, and does not fail at once.
        retry_items: ``retry_times`` also applies to a generator that has yielded, and to its items that are lost with
            a node. The caller gets each item once. Every run must yield the same items; a run with fewer fails.
            A method is repeated up to ``method_retry_times`` times. Its lost items are computed again only for callers
            on the node of the instance's creator, by a temporary instance if the first one has ended with its handles.
        max_items_ahead: a generator pauses when so many of its items are not taken, whatever their size; ``math.inf``
            never pauses it. None is 64 items or 16 MiB, and no pause while other calls wait for the same instance.
            A generator runs past any window if a lost item needs its instance, or has waited 15 to 30 s for a worker.
    """

    cpu: int = 500
    cpu_limit: int = 0
    memory: Any = 500
    mem_limit: Any = 0
    concurrency: int | None = None
    custom_resources: dict[str, float] = field(default_factory=dict)
    custom_extensions: dict[str, str] = field(default_factory=dict)
    pod_labels: dict[str, str] = field(default_factory=dict)
    labels: list[str] = field(default_factory=list)
    affinity: dict[str, str] = field(default_factory=dict)
    device: Device = field(default_factory=Device)
    max_invoke_latency: int = 5000
    min_instances: int = 0
    max_instances: int = 0
    recover_retry_times: Any = 0
    need_order: bool | None = None
    name: str = ""
    namespace: str = ""
    schedule_affinities: Any = field(default_factory=dict)
    is_data_affinity: bool = False
    resource_group_options: ResourceGroupOptions = field(default_factory=ResourceGroupOptions)
    function_group_options: FunctionGroupOptions = field(default_factory=FunctionGroupOptions)
    env_vars: dict[str, str] = field(default_factory=dict)
    retry_times: int = 0
    trace_id: str = ""
    alias_params: dict[str, str] = field(default_factory=dict)
    runtime_env: dict[str, Any] = field(default_factory=dict)
    debug: DebugConfig = field(default_factory=DebugConfig)
    preempted_allowed: bool = False
    instance_priority: int = 0
    schedule_timeout_ms: Any = 30000
    group_name: str = ""
    idle_timeout: Any = 300
    is_delete_remote_tensor: bool = False
    bypass_datasystem: bool = False
    skip_serialize: bool = False
    port_forwardings: list[PortForwarding] = field(default_factory=list)
    get_if_exists: bool = False
    gpu: float = 0
    image: str = ""
    env: dict[str, str] | None = None
    end_with_handles: bool | None = None
    method_retry_times: int | None = None
    wait_for_node: bool = False
    retry_on: str | type[BaseException] | tuple[type[BaseException], ...] | None = None
    concurrency_groups: dict[str, int] | None = None
    retry_items: bool = False
    max_items_ahead: float | None = None

    # Not constructor arguments, because they have no annotation: assign them afterwards.
    preferred_priority = True
    required_priority = False
    preferred_anti_other_labels = False

    _edition = 0  # counts assignments

    def __setattr__(self, name: str, value: Any) -> None:
        # A call must see every change without comparing 39 fields: see yr._options.reading.
        fields = self.__dict__
        fields[name] = value
        fields["_edition"] = fields.get("_edition", 0) + 1

    def check_options_valid(self) -> None:
        """Check types, and convert sizes and durations to numbers; every ``options()`` calls this.

        Raises:
            TypeError: a field has another type than the interface says. None passes.
        """
        fields = self.__dict__  # The meaning stays the same, so this is no new edition.
        fields["memory"] = _units.megabytes(self.memory)
        fields["mem_limit"] = _units.megabytes(self.mem_limit, "mem_limit")
        fields["idle_timeout"] = _units.whole(self.idle_timeout)
        fields["schedule_timeout_ms"] = _units.whole(self.schedule_timeout_ms, 1000)
        for name in ("retry_times", "recover_retry_times", "method_retry_times"):
            if getattr(self, name) == float("inf"):
                fields[name] = MAX_INT32
        for names, expected in _CHECKED_TYPES:
            for name in names:
                value = getattr(self, name)
                if value is not None and not isinstance(value, expected):
                    raise TypeError(f"invalid type for '{name}', actual: {type(value)}, expect: {expected}")

    def check_options_range(self) -> None:
        """Check ranges; ``options()`` of a function calls this.

        Raises:
            ValueError: a number lies outside its range.
        """
        for name, lowest in _CHECKED_RANGES:
            value = getattr(self, name)
            if not lowest <= value <= MAX_INT32:
                raise ValueError(f"invalid {name}, actual: {value}, expect: [{lowest}, {MAX_INT32:#x}]")
        for name, request in (("cpu_limit", "cpu"), ("mem_limit", "memory")):
            limit = getattr(self, name)
            if limit != 0 and limit < getattr(self, request):
                raise ValueError(
                    f"invalid {name}, actual: {limit}, expect: 0 or at least {request} ({getattr(self, request)})"
                )


_CHECKED_TYPES: tuple[tuple[tuple[str, ...], type], ...] = (
    (("env_vars", "env", "custom_resources", "custom_extensions"), dict),
    (("name", "namespace", "trace_id"), str),
    (("preferred_anti_other_labels", "preferred_priority", "end_with_handles", "wait_for_node"), bool),
)

_CHECKED_RANGES = (
    ("retry_times", 0),
    ("recover_retry_times", 0),
    ("max_instances", -1),
    ("max_invoke_latency", -1),
    ("min_instances", 0),
)


def function_group_enabled(options: FunctionGroupOptions | None, group_size: int) -> bool:
    """Whether these options describe a function group of ``group_size`` members."""
    return group_size > 0 and options is not None and options.scheduling_affinity_each_bundle_size is not None
