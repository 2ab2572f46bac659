"""The public names of ``yr``, as openYuanrong's interface lists them: what each is, what it takes, what it defaults to.

A row is a name, its kind and its parameters. ``-`` in front says that ``from yr import *`` leaves it out. Functions and
classes may take more than the row says, after it and optional. The names of ``yr.ray`` are compared with its releases.
"""

from __future__ import annotations

import enum
import importlib
import inspect
import json
import os
import subprocess
import sys
import types
from pathlib import Path

import pytest
import yr

NAMES = """
# Lifecycle
  init                          function  conf=None
  finalize                      function
  is_initialized                function
  exit                          function
  Config                        class     function_id='', cpp_function_id='', cpp_auto_function_name='', function_name='', server_address='', ds_address='', is_driver=True, log_level='', invoke_timeout=900, local_mode=False, code_dir='', connection_nums=100, recycle_time=2, in_cluster=None, job_id='', tls_config=None, auto=False, deployment_config=None, rt_server_address='', log_dir='./', env_file='', log_file_size_max=0, log_file_num_max=0, log_flush_interval=5, logger=None, runtime_id='driver', max_task_instance_num=-1, load_paths=..., rpc_timeout=1800, enable_mtls=None, enable_tls=None, private_key_path='', certificate_file_path='', verify_file_path='', private_key_paaswd='', http_ioc_threads_num=400, server_name='', ns='', tenant_id='', enable_metrics=True, bypass_datasystem=None, custom_envs=..., master_addr_list=..., working_dir='', enable_ds_encrypt=False, ds_public_key_path='', runtime_public_key_path='', runtime_private_key_path='', num_cpus=None, runtime_env=None, log_to_driver=False, dedup_logs=True, auth_token=''
  UserTLSConfig                 class     root_cert_path, module_cert_path, module_key_path, server_name=None
# Durable tasks, which are yr's own
- tasks                         module
- task                          function
- batch                         function  function=None, max_size=32, max_wait=0.005, split=False
- step                          function  function=None
- testing                       module
# Objects
  put                           function  obj, create_param=CreateParam()
  get                           function  obj_refs, timeout=300, allow_partial=False
  wait                          function  obj_refs, wait_num=None, timeout=None
  cancel                        function  obj_refs, allow_force=True, allow_recursive=False
  CreateParam                   class
  ConsistencyType               enum      PRAM=0, CAUSAL=1
  CacheType                     enum      MEMORY=0, DISK=1
# Functions
  invoke                        function  *, invoke_options=None, return_nums=None, initializer=None
  instance                      function  *, invoke_options=None
  method                        function  *, return_nums=1, tensor_transport_target=None, enable_tensor_transport=None
  InvokeOptions                 class     cpu=500, cpu_limit=0, memory=500, mem_limit=0, concurrency=None, custom_resources=..., custom_extensions=..., pod_labels=..., labels=..., affinity=..., device=..., max_invoke_latency=5000, min_instances=0, max_instances=0, recover_retry_times=0, need_order=None, name='', namespace='', schedule_affinities=..., is_data_affinity=False, resource_group_options=..., function_group_options=..., env_vars=..., retry_times=0, trace_id='', alias_params=..., runtime_env=..., debug=..., preempted_allowed=False, instance_priority=0, schedule_timeout_ms=30000, group_name='', idle_timeout=300, is_delete_remote_tensor=False, bypass_datasystem=False, skip_serialize=False, port_forwardings=..., get_if_exists=False
  FunctionProxy                 class
  StatelessFunction             class
  InstanceCreator               class
  TypedInstance                 class
  StatefulInstanceCreator       class
  InstanceProxy                 class
  StatefulInstance              class
  MethodProxy                   class
  PortForwarding                class     port=0, protocol='TCP'
# Cross language
- cpp_function                  function  function_name, function_urn
- java_function                 function  class_name, function_name, function_urn
- go_function                   function  function_name, function_urn
- cpp_instance_class            function  class_name, factory_name, function_urn
  java_instance_class           function  class_name, function_urn
  go_instance_class             function  function_name, function_urn
# Named instances
  get_instance                  function  name, namespace='', timeout=60
  list_named_instances          function  all_namespaces=False
  kill_instance                 function  instance_id
- InstanceInfo                  class
- ObjectInfo                    class
- current_instance              function
- current_instance_restarts     function
- list_instances                function
- nodes                         function
- Node                          class
- object_info                   function
# State
  save_state                    function  timeout_sec=30
  load_state                    function  timeout_sec=30
  restore_from_checkpoint       function
  delete_checkpoint             function  checkpoint_id
  list_checkpoints              function  function_type='', namespace=''
  SnapstartInfo                 class     route_address='', port_mappings='', function_proxy_id='', node_id='', namespace=''
  SnapstartResponse             class
# Keys and values
  kv_write                      function  key, value, existence=ExistenceOpt.NONE, write_mode=WriteMode.NONE_L2_CACHE, ttl_second=0, cache_type=CacheType.MEMORY
- kv_write_with_param           function  key, value, set_param
  kv_set                        function  key, value, set_param=SetParam()
  kv_read                       function  key, timeout=300
  kv_get                        function  key, timeout=300
  kv_get_with_param             function  keys, get_params, timeout=300
  kv_del                        function  key
  kv_m_write_tx                 function  keys, values, m_set_param=MSetParam()
  ExistenceOpt                  enum      NONE=0, NX=1
  WriteMode                     enum      NONE_L2_CACHE=0, WRITE_THROUGH_L2_CACHE=1, WRITE_BACK_L2_CACHE=2, NONE_L2_CACHE_EVICT=3
  SetParam                      class     existence=ExistenceOpt.NONE, write_mode=WriteMode.NONE_L2_CACHE, ttl_second=0, cache_type=CacheType.MEMORY
  MSetParam                     class     existence=ExistenceOpt.NX, write_mode=WriteMode.NONE_L2_CACHE, ttl_second=0, cache_type=CacheType.MEMORY
  GetParam                      class     offset=0, size=0
  GetParams                     class     get_params=...
# Streams
  create_stream_producer        function  stream_name, config
  create_stream_consumer        function  stream_name, config
  delete_stream                 function  stream_name
  delete_subscription           function  stream_name, subscription_name
  query_global_producers_num    function  stream_name
  query_global_consumers_num    function  stream_name
  ProducerConfig                class     delay_flush_time=5, page_size=1048576, max_stream_size=1073741824, auto_clean_up=False, encrypt_stream=False, retain_for_num_consumers=0, reserve_size=0, extend_config=...
  SubscriptionConfig            class     subscription_name, subscriptionType=SubscriptionType.STREAM, extend_config=...
  Element                       class     value, ele_id=0
# Scheduling
  Affinity                      class     affinity_kind, affinity_type, label_operators, affinity_scope=None
  AffinityType                  enum      PREFERRED=1, PREFERRED_ANTI=2, REQUIRED=3, REQUIRED_ANTI=4
  AffinityKind                  enum      RESOURCE=10, INSTANCE=20
  AffinityScope                 enum      POD=1, NODE=2
  LabelOperator                 class     operator_type, key, values=None
  OperatorType                  enum      LABEL_IN=1, LABEL_NOT_IN=2, LABEL_EXISTS=3, LABEL_NOT_EXISTS=4
  create_resource_group         function  bundles, name=None, strategy='PACK'
  remove_resource_group         function
  ResourceGroup                 class
- ResourceGroupOptions          class     resource_group_name='', bundle_index=-1
- resources                     function
  get_node_ip_address           function
# Groups
  fcc                           module
  create_function_group         function  wrapper, args, group_size, options
  get_function_group_context    function
  FunctionGroupOptions          class     cpu=None, memory=None, resources=..., scheduling_affinity_type=None, scheduling_affinity_each_bundle_size=None, timeout=None, concurrency=None, recover_retry_times=0
  SchedulingAffinityType        enum      REQUIRED_AFFINITY_IN_EACH_BUNDLE=0
  FunctionGroupContext          class     rank_id=0, world_size=0, server_list=..., device_name=''
  ServerInfo                    class     devices=..., server_id=''
  DeviceInfo                    class     device_id=0, device_ip='', rank_id=0
  FunctionGroupHandler          class
  FunctionGroupMethodProxy      class
  Group                         class     group_name='', group_opts=None
  GroupOptions                  class     timeout=-1, same_lifecycle=True, strategy=''
# Observability
  Gauge                         class     name, description, unit='', labels=...
  UInt64Counter                 class     name, description, unit='', labels=...
  DoubleCounter                 class     name, description, unit='', labels=...
  CustomGauge                   class     name, description, unit=''
  CustomCounter                 class     name, description, unit=''
  Histogram                     class     name, description, unit='', labels=..., buckets=None
  Alarm                         class     name, description
  AlarmInfo                     class     alarm_name='', alarm_severity=AlarmSeverity.OFF, location_info='', cause='', starts_at=-1, ends_at=-1, timeout=-1, custom_options=...
  AlarmSeverity                 enum      OFF=0, INFO=1, MINOR=2, MAJOR=3, CRITICAL=4
  trace                         module
# Function services
  Function                      class     function_name, context_=None
  Context                       class
  SessionService                class
  ManagedSessionObj             class
# Sandbox and debugger
  sandbox                       module
  DebugServer                   class     host='0.0.0.0', port=5555
  set_trace                     function
# Virtual actors, which are yr's own
- actors                        module
# Exceptions
  YRError                       exception
  YRRuntimeError                exception YRError, RuntimeError
  YRTimeoutError                exception YRRuntimeError, TimeoutError
  YRValueError                  exception YRError, ValueError
  YRTypeError                   exception YRError, TypeError
  YRInvokeError                 exception YRRuntimeError
  YRequestError                 exception YRRuntimeError
  CancelError                   exception YRError
  GetTimeoutError               exception YRTimeoutError
# Modules that are exported although they are internal
  cluster_mode_runtime          module
- runtime_holder                module
"""  # noqa: E501  a row is a line

# Names that programs import from a submodule: module, and what it has.
SUBMODULES = """
yr.affinity             Affinity AffinityKind AffinityScope AffinityType LabelOperator OperatorType
yr.apis                 get_node_id get_namespace resource_group_table cpp_instance_class_new
yr.apis                 kv_write kv_write_with_param kv_m_write_tx kv_read kv_set kv_get kv_get_with_param kv_del
yr.apis                 create_stream_producer create_stream_consumer delete_stream query_global_producers_num
yr.common.constants     Metadata
yr.config               ClientInfo DeploymentConfig Device DebugConfig function_group_enabled GroupOptions ResourceGroupOptions
yr.config_manager       ConfigManager
yr.device               DataType DeviceBufferLifetimeType DataInfo DeviceBufferParam g_increase_ref g_decrease_ref
yr.err_type             ErrorCode ModuleCode ErrorInfo
yr.exception            GeneratorFinished YRChannelError YRChannelTimeoutError YRCgraphCapacityExceeded deal_with_yr_error deal_with_error
yr.fnruntime            Producer Consumer SharedBuffer GeneratorEndError write_to_cbuffer
yr.functionsdk          function context stream error_code
yr.functionsdk.function Function InvokeOptions
yr.generator            ObjectRefGenerator
yr.log                  get_logger
yr.npu_object           NpuObject
yr.object_ref           ObjectRef ObjectRefDirect
yr.resource_group_ref   RgObjectRef
yr.runtime_holder       global_runtime
yr.serialization        Serialization register_pack_hook register_unpack_hook
yr.stream               SubscriptionType
"""  # noqa: E501


# What functions, classes, handles and references have: a class, and its members.
MEMBERS = """
yr.FunctionProxy     invoke invoke_direct options set_urn set_function_group_size get_original_func create_opts_wrapper cross_language_info function_descriptor sig
yr.InstanceCreator   invoke options get_instance set_function_group_size get_original_cls user_class_descriptor snapstart list_checkpoints create_from_user_class
yr.InstanceProxy     terminate is_activate instance_id real_id need_order group_name get_function_group_handler snapshot snapstart delete_checkpoint list_checkpoints checkpoint_id snapstart_info
yr.MethodProxy       invoke options invoke_direct
yr.object_ref.ObjectRef  id task_id get wait done is_exception cancel get_future as_future on_complete exception set_data set_exception npu_obj_ids instance_id
"""  # noqa: E501


def rows() -> list:
    found = []
    for line in NAMES.splitlines():
        if line and not line.startswith("#"):
            name, kind, *rest = line[2:].split(None, 2)
            found.append(pytest.param(name, kind, rest[0] if rest else "", line[0] != "-", id=name))
    return found


@pytest.mark.parametrize("name, kind, says, in_star", rows())
def test_a_name_is_what_its_row_says(name, kind, says, in_star):
    found = getattr(yr, name)
    assert inspect.getdoc(found), f"yr.{name} has no documentation"
    assert (name in yr.__all__) == in_star
    if kind == "module":
        assert isinstance(found, types.ModuleType)
    elif kind == "enum":
        assert issubclass(found, enum.Enum)
        assert ", ".join(f"{member.name}={member.value}" for member in found) == says
    elif kind == "exception":
        bases = [getattr(yr, base, None) or getattr(__import__("builtins"), base) for base in says.split(", ") if base]
        assert issubclass(found, (Exception, *bases)) and all(issubclass(found, base) for base in bases)
    else:
        assert inspect.isclass(found) if kind == "class" else inspect.isfunction(found), f"yr.{name} is no {kind}"
        if says:
            wanted = says.split(", ")
            given = parameters(found, keywords=wanted[0] == "*")[: len(wanted)]
            # Where the interface has an empty container for everybody, None may stand for a new one.
            given = [w if w == f"{g[:-4]}..." and g.endswith("=None") else g for g, w in zip(given, wanted)]
            assert given == wanted


def parameters(function, keywords: bool) -> list[str]:
    """The parameters of a function in the words of the rows; those that may be given by name only, after a star."""
    said = ["*"] if keywords else []
    for p in inspect.signature(function).parameters.values():
        if p.kind is p.VAR_KEYWORD or (keywords and p.kind is not p.KEYWORD_ONLY):
            continue
        said.append(p.name if p.default is p.empty else f"{p.name}={default(p.default)}")
    return said


def default(value) -> str:
    """A default; one that every call gets anew, or that may change, is told apart from others by ``...``."""
    if isinstance(value, enum.Enum):
        return f"{type(value).__name__}.{value.name}"
    if value is None or isinstance(value, (str, int, float)):
        return repr(value)
    return f"{type(value).__name__}()" if type(value).__module__.startswith("yr.") else "..."


def test_there_is_nothing_else():
    """A name that is not in the table is one that nobody promised."""
    assert set(yr._LAZY_EXPORTS) == {row.values[0] for row in rows()}


@pytest.mark.parametrize(
    "module, name", [(line.split()[0], name) for line in SUBMODULES.split("\n") if line for name in line.split()[1:]]
)
def test_submodules_have_what_programs_import_from_them(module, name):
    found = importlib.import_module(module)
    try:
        found = getattr(found, name)
    except AttributeError:
        found = importlib.import_module(f"{module}.{name}")
    assert inspect.getdoc(found), f"{module}.{name} has no documentation"


@pytest.mark.parametrize(
    "owner, member", [(line.split()[0], name) for line in MEMBERS.split("\n") if line for name in line.split()[1:]]
)
def test_classes_have_the_members_of_the_interface(owner, member):
    found = yr
    for part in owner.split(".")[1:]:
        found = getattr(found, part)
    assert hasattr(found, member)


def test_a_type_checker_sees_every_name():
    import ast

    tree = ast.parse(Path(yr.__file__).read_text())
    seen = {
        alias.asname
        for block in tree.body
        if isinstance(block, ast.If) and ast.unparse(block.test) == "TYPE_CHECKING"
        for node in ast.walk(block)
        if isinstance(node, ast.ImportFrom)
        for alias in node.names
    }
    assert seen == set(yr._LAZY_EXPORTS)


ROOT = Path(__file__).resolve().parents[4]
# By release: names that also accept that release's arguments, which their signatures cannot show. Each has a test.
SECOND_FORMS = {
    "9f2d69f5": {"yr.ray.util.state.ActorState", "yr.ray.util.state.get_actor"},
    "6a98b5f3": set(),
    "db4bfe20": set(),
}


def ray_names(sdk: Path) -> dict[str, list | None]:
    program = [sys.executable, Path(__file__).with_name("ray_names.py")]
    return json.loads(subprocess.check_output(program, env={**os.environ, "PYTHONPATH": str(sdk)}))


def takes_the_same_calls(old: list, new: list) -> bool:
    """Whether each old parameter keeps its place, name and default, and each added one is optional."""
    places = {name: place for place, (name, _, _) in enumerate(new)}
    for place, (name, kind, value) in enumerate(old):
        if name not in places or ("POSITIONAL" in kind and places[name] != place):
            return False
        _, new_kind, new_value = new[places.pop(name)]
        if new_kind != kind or value not in (None, new_value):
            return False
    return all(value is not None or kind.startswith("VAR_") for name, kind, value in new if name in places)


@pytest.mark.parametrize("release", SECOND_FORMS)
def test_yr_ray_has_the_names_and_signatures_of_its_releases(release: str, tmp_path: Path) -> None:
    archive = subprocess.run(["git", "archive", release, "sdk/python/yr", "VERSION"], cwd=ROOT, capture_output=True)
    if archive.returncode:
        pytest.skip(f"git lacks the release {release}; run `git fetch --unshallow`")
    subprocess.run(["tar", "-xC", tmp_path], input=archive.stdout, check=True)
    old, new = ray_names(tmp_path / "sdk/python"), ray_names(Path(yr.__file__).parents[1])
    assert old["yr.ray.util.queue.Queue.put"] and old.keys() - new.keys() == set()
    changed = {name for name in old if not takes_the_same_calls(old[name] or [], new[name] or [])}
    assert changed == SECOND_FORMS[release]


def test_an_actor_state_takes_the_arguments_of_both_releases() -> None:
    from yr.ray.util.state import ActorState

    short = {"actor_id": "a1", "class_name": "Model", "name": "main", "state": "ALIVE", "node_id": "n1", "pid": 7}
    full = ActorState("a1", "Model", "ALIVE", "", "main", "n1", 7, "", {}, False, 0)
    mixed = ActorState("a1", "Model", "main", "ALIVE", pid=7, node_id="n1")
    assert short.items() <= full.asdict().items()
    assert {ActorState(*short.values()), ActorState(**short), mixed, ActorState(**full.asdict())} == {full}
