"""yr runs Python code in parallel and in the background, on one machine or on a cluster.

    import yr

    @yr.invoke
    def square(n):
        return n * n

    yr.init(edition="0.6")                      # joins a cluster, or starts a temporary one
    print(yr.get([square.invoke(n) for n in range(5)]))

Where to begin, for example with ``help(yr.task)``:

    yr.init                     connect to a cluster
    yr.invoke                   functions that run in parallel
    yr.instance                 objects that live in a worker process
    yr.get, yr.wait, yr.put     results and shared values
    yr.task, yr.step, yr.tasks  durable tasks, which survive crashes, and their schedules
    yr.actors                   virtual actors, whose state is stored
    yr.testing                  tests of tasks and actors without a cluster
    yr.batch                    one call of a model for many requests
    yr.kv_write, yr.kv_read     keys in shared memory
    yr.create_stream_producer   streams
    yr.sandbox                  commands in a sandbox

In a shell, ``yr new app shop`` writes a project, ``yr deploy shop`` releases it, and ``yr ray program.py``
runs a program that was written for Ray. The manual is in the folder docs of yr's repository.

Importing this package does no work: every name is resolved when it is first used.
"""

from __future__ import annotations

import importlib
import importlib.machinery  # for yr._moved, which must not be the first to import a module
import os
import sys

TYPE_CHECKING = False  # importing typing would take longer than the rest of this file

# name -> (module, attribute; None is the module itself)
_LAZY_EXPORTS: dict[str, tuple[str, str | None]] = {
    # Lifecycle
    "init": ("yr.apis", "init"),
    "finalize": ("yr.apis", "finalize"),
    "is_initialized": ("yr.apis", "is_initialized"),
    "exit": ("yr.apis", "exit"),
    "Config": ("yr.config", "Config"),
    "UserTLSConfig": ("yr.config", "UserTLSConfig"),
    # Objects
    "put": ("yr.apis", "put"),
    "get": ("yr.apis", "get"),
    "wait": ("yr.apis", "wait"),
    "cancel": ("yr.apis", "cancel"),
    "CreateParam": ("yr.config", "CreateParam"),
    "ConsistencyType": ("yr.config", "ConsistencyType"),
    "CacheType": ("yr.config", "CacheType"),
    # Functions and instances
    "invoke": ("yr.apis", "invoke"),
    "instance": ("yr.apis", "instance"),
    "method": ("yr.apis", "method"),
    "InvokeOptions": ("yr.config", "InvokeOptions"),
    "FunctionProxy": ("yr.decorator.function_proxy", "FunctionProxy"),
    "StatelessFunction": ("yr.decorator.function_proxy", "StatelessFunction"),
    "InstanceCreator": ("yr.decorator.instance_proxy", "InstanceCreator"),
    "StatefulInstanceCreator": ("yr.decorator.instance_proxy", "StatefulInstanceCreator"),
    "InstanceProxy": ("yr.decorator.instance_proxy", "InstanceProxy"),
    "StatefulInstance": ("yr.decorator.instance_proxy", "StatefulInstance"),
    "TypedInstance": ("yr.decorator._typed", "TypedInstance"),
    "MethodProxy": ("yr.decorator.instance_proxy", "MethodProxy"),
    "PortForwarding": ("yr.config", "PortForwarding"),
    # Functions and classes in other languages
    "cpp_function": ("yr.apis", "cpp_function"),
    "java_function": ("yr.apis", "java_function"),
    "go_function": ("yr.apis", "go_function"),
    "cpp_instance_class": ("yr.apis", "cpp_instance_class"),
    "java_instance_class": ("yr.apis", "java_instance_class"),
    "go_instance_class": ("yr.apis", "go_instance_class"),
    # Streams
    "create_stream_producer": ("yr.stream", "create_stream_producer"),
    "create_stream_consumer": ("yr.stream", "create_stream_consumer"),
    "delete_stream": ("yr.stream", "delete_stream"),
    "delete_subscription": ("yr.stream", "delete_subscription"),
    "query_global_producers_num": ("yr.stream", "query_global_producers_num"),
    "query_global_consumers_num": ("yr.stream", "query_global_consumers_num"),
    "ProducerConfig": ("yr.stream", "ProducerConfig"),
    "SubscriptionConfig": ("yr.stream", "SubscriptionConfig"),
    "Element": ("yr.stream", "Element"),
    # Named instances and nodes
    "get_instance": ("yr.apis", "get_instance"),
    "list_named_instances": ("yr.apis", "list_named_instances"),
    "kill_instance": ("yr.apis", "kill_instance"),
    "InstanceInfo": ("yr._inspection", "InstanceInfo"),
    "ObjectInfo": ("yr._inspection", "ObjectInfo"),
    "current_instance": ("yr._inspection", "current_instance"),
    "current_instance_restarts": ("yr._inspection", "current_instance_restarts"),
    "list_instances": ("yr._inspection", "list_instances"),
    "object_info": ("yr._inspection", "object_info"),
    "get_node_ip_address": ("yr.apis", "get_node_ip_address"),
    # Keys and values
    "kv_write": ("yr.kv", "kv_write"),
    "kv_write_with_param": ("yr.kv", "kv_write_with_param"),
    "kv_set": ("yr.kv", "kv_set"),
    "kv_read": ("yr.kv", "kv_read"),
    "kv_get": ("yr.kv", "kv_get"),
    "kv_get_with_param": ("yr.kv", "kv_get_with_param"),
    "kv_del": ("yr.kv", "kv_del"),
    "kv_m_write_tx": ("yr.kv", "kv_m_write_tx"),
    "ExistenceOpt": ("yr.kv", "ExistenceOpt"),
    "WriteMode": ("yr.kv", "WriteMode"),
    "SetParam": ("yr.kv", "SetParam"),
    "MSetParam": ("yr.kv", "MSetParam"),
    "GetParam": ("yr.kv", "GetParam"),
    "GetParams": ("yr.kv", "GetParams"),
    # Placement
    "Affinity": ("yr.affinity", "Affinity"),
    "AffinityType": ("yr.affinity", "AffinityType"),
    "AffinityKind": ("yr.affinity", "AffinityKind"),
    "AffinityScope": ("yr.affinity", "AffinityScope"),
    "LabelOperator": ("yr.affinity", "LabelOperator"),
    "OperatorType": ("yr.affinity", "OperatorType"),
    "ResourceGroupOptions": ("yr.config", "ResourceGroupOptions"),
    "create_resource_group": ("yr.apis", "create_resource_group"),
    "remove_resource_group": ("yr.apis", "remove_resource_group"),
    "ResourceGroup": ("yr.resource_group", "ResourceGroup"),
    "resources": ("yr.apis", "resources"),
    "nodes": ("yr._nodes", "nodes"),
    "Node": ("yr._nodes", "Node"),
    # Groups
    "FunctionGroupOptions": ("yr.config", "FunctionGroupOptions"),
    "SchedulingAffinityType": ("yr.config", "SchedulingAffinityType"),
    "FunctionGroupContext": ("yr.config", "FunctionGroupContext"),
    "ServerInfo": ("yr.config", "ServerInfo"),
    "DeviceInfo": ("yr.config", "DeviceInfo"),
    "GroupOptions": ("yr.config", "GroupOptions"),
    "Group": ("yr.group", "Group"),
    "fcc": ("yr.fcc", None),
    "create_function_group": ("yr.fcc", "create_function_group"),
    "get_function_group_context": ("yr.fcc", "get_function_group_context"),
    "FunctionGroupHandler": ("yr.fcc", "FunctionGroupHandler"),
    "FunctionGroupMethodProxy": ("yr.fcc", "FunctionGroupMethodProxy"),
    # State
    "save_state": ("yr.state", "save_state"),
    "load_state": ("yr.state", "load_state"),
    "restore_from_checkpoint": ("yr.checkpoint", "restore_from_checkpoint"),
    "delete_checkpoint": ("yr.checkpoint", "delete_checkpoint"),
    "list_checkpoints": ("yr.checkpoint", "list_checkpoints"),
    "SnapstartInfo": ("yr.checkpoint", "SnapstartInfo"),
    "SnapstartResponse": ("yr.checkpoint", "SnapstartResponse"),
    # Handlers of function services
    "Function": ("yr.functionsdk.function", "Function"),
    "Context": ("yr.functionsdk.context", "Context"),
    "SessionService": ("yr.session_service", "SessionService"),
    "ManagedSessionObj": ("yr.session_service", "ManagedSessionObj"),
    # Metrics and alarms
    "Gauge": ("yr.metrics", "Gauge"),
    "UInt64Counter": ("yr.metrics", "UInt64Counter"),
    "DoubleCounter": ("yr.metrics", "DoubleCounter"),
    "CustomGauge": ("yr.metrics", "CustomGauge"),
    "CustomCounter": ("yr.metrics", "CustomCounter"),
    "Histogram": ("yr.metrics", "Histogram"),
    "Alarm": ("yr.metrics", "Alarm"),
    "AlarmInfo": ("yr.metrics", "AlarmInfo"),
    "AlarmSeverity": ("yr.metrics", "AlarmSeverity"),
    "trace": ("yr.trace", None),
    # Request batching
    "batch": ("yr.batching", "batch"),
    # Durable tasks
    "tasks": ("yr.tasks", None),
    "task": ("yr.tasks", "task"),
    "step": ("yr.tasks", "step"),
    "testing": ("yr.testing", None),
    # Sandbox and debugger
    "sandbox": ("yr.sandbox", None),
    "DebugServer": ("yr.debugger", "DebugServer"),
    "set_trace": ("yr.debugger", "set_trace"),
    # Virtual actors
    "actors": ("yr.actors", None),
    # Exceptions
    "YRError": ("yr.exception", "YRError"),
    "YRRuntimeError": ("yr.exception", "YRRuntimeError"),
    "YRTimeoutError": ("yr.exception", "YRTimeoutError"),
    "YRValueError": ("yr.exception", "YRValueError"),
    "YRTypeError": ("yr.exception", "YRTypeError"),
    "YRInvokeError": ("yr.exception", "YRInvokeError"),
    "YRequestError": ("yr.exception", "YRequestError"),
    "CancelError": ("yr.exception", "CancelError"),
    "GetTimeoutError": ("yr.exception", "GetTimeoutError"),
    # Modules that are exported although they are internal
    "cluster_mode_runtime": ("yr.cluster_mode_runtime", None),
    "runtime_holder": ("yr.runtime_holder", None),
}

# `from yr import *` leaves out what openYuanrong's leaves out.
_NOT_IN_STAR = {
    "batch",
    "tasks",
    "task",
    "testing",
    "step",
    "actors",
    "cpp_function",
    "java_function",
    "go_function",
    "cpp_instance_class",
    "kv_write_with_param",
    "InstanceInfo",
    "ObjectInfo",
    "current_instance",
    "current_instance_restarts",
    "list_instances",
    "object_info",
    "ResourceGroupOptions",
    "resources",
    "nodes",
    "Node",
    "runtime_holder",
}
__all__ = [name for name in _LAZY_EXPORTS if name not in _NOT_IN_STAR]


def __getattr__(name: str) -> typing.Any:
    try:
        module, attribute = _LAZY_EXPORTS[name]
    except KeyError:
        raise AttributeError(f"module 'yr' has no attribute '{name}'") from None
    # The import system's own lock makes concurrent first uses yield one object.
    value = importlib.import_module(module)
    if attribute is not None:
        value = getattr(value, attribute)
    globals()[name] = value
    return value


def __dir__() -> list[str]:
    return sorted({*globals(), *_LAZY_EXPORTS})


class _MovedModuleFinder:
    """Keeps the released names of private modules, which pickles and nodes use. ``yr._moved`` has the table."""

    @classmethod
    def find_spec(cls, name: str, path: object = None, target: object = None) -> typing.Any:
        if not name.startswith("yr._") or name == "yr._moved":
            return None
        spec = importlib.import_module("yr._moved").find_spec(name)
        if spec and sys.meta_path[0] is not cls:  # an earlier finder could load the file again, under its other name
            sys.meta_path.insert(0, cls)
        return spec


sys.meta_path.insert(0, _MovedModuleFinder)
if sys.version_info >= (3, 15):
    importlib.import_module("yr._moved").load_empty_packages()

# pip lays the files of that distribution over ours without a word, and nothing of ours is left in there to say so.
if os.path.exists(f"{__path__[0]}/datasystem/lib/libds_client_py.so"):
    importlib.import_module("warnings").warn(
        "yr.datasystem has been overwritten by openyuanrong-datasystem, whose clients cannot reach a yr node. Run "
        "`pip uninstall openyuanrong-datasystem`, then `pip install --force-reinstall` with yr's wheel and the empty "
        "openyuanrong_datasystem wheel beside it",
        RuntimeWarning,
        stacklevel=2,
    )


if TYPE_CHECKING:
    import typing

    from yr import (
        actors as actors,
        cluster_mode_runtime as cluster_mode_runtime,
        fcc as fcc,
        runtime_holder as runtime_holder,
        sandbox as sandbox,
        tasks as tasks,
        testing as testing,
        trace as trace,
    )
    from yr._programs.inspection import (
        InstanceInfo as InstanceInfo,
        ObjectInfo as ObjectInfo,
        current_instance as current_instance,
        current_instance_restarts as current_instance_restarts,
        list_instances as list_instances,
        object_info as object_info,
    )
    from yr._programs.nodes import Node as Node, nodes as nodes
    from yr.affinity import (
        Affinity as Affinity,
        AffinityKind as AffinityKind,
        AffinityScope as AffinityScope,
        AffinityType as AffinityType,
        LabelOperator as LabelOperator,
        OperatorType as OperatorType,
    )
    from yr.apis import (
        cancel as cancel,
        cpp_function as cpp_function,
        cpp_instance_class as cpp_instance_class,
        create_resource_group as create_resource_group,
        exit as exit,  # noqa: A004
        finalize as finalize,
        get as get,
        get_instance as get_instance,
        get_node_ip_address as get_node_ip_address,
        go_function as go_function,
        go_instance_class as go_instance_class,
        init as init,
        instance as instance,
        invoke as invoke,
        is_initialized as is_initialized,
        java_function as java_function,
        java_instance_class as java_instance_class,
        kill_instance as kill_instance,
        list_named_instances as list_named_instances,
        method as method,
        put as put,
        remove_resource_group as remove_resource_group,
        resources as resources,
        wait as wait,
    )
    from yr.batching import batch as batch
    from yr.checkpoint import (
        SnapstartInfo as SnapstartInfo,
        SnapstartResponse as SnapstartResponse,
        delete_checkpoint as delete_checkpoint,
        list_checkpoints as list_checkpoints,
        restore_from_checkpoint as restore_from_checkpoint,
    )
    from yr.config import (
        CacheType as CacheType,
        Config as Config,
        ConsistencyType as ConsistencyType,
        CreateParam as CreateParam,
        DeviceInfo as DeviceInfo,
        FunctionGroupContext as FunctionGroupContext,
        FunctionGroupOptions as FunctionGroupOptions,
        GroupOptions as GroupOptions,
        InvokeOptions as InvokeOptions,
        PortForwarding as PortForwarding,
        ResourceGroupOptions as ResourceGroupOptions,
        SchedulingAffinityType as SchedulingAffinityType,
        ServerInfo as ServerInfo,
        UserTLSConfig as UserTLSConfig,
    )
    from yr.debugger import DebugServer as DebugServer, set_trace as set_trace
    from yr.decorator._typed import TypedInstance as TypedInstance
    from yr.decorator.function_proxy import FunctionProxy as FunctionProxy, StatelessFunction as StatelessFunction
    from yr.decorator.instance_proxy import (
        InstanceCreator as InstanceCreator,
        InstanceProxy as InstanceProxy,
        MethodProxy as MethodProxy,
        StatefulInstance as StatefulInstance,
        StatefulInstanceCreator as StatefulInstanceCreator,
    )
    from yr.exception import (
        CancelError as CancelError,
        GetTimeoutError as GetTimeoutError,
        YRequestError as YRequestError,
        YRError as YRError,
        YRInvokeError as YRInvokeError,
        YRRuntimeError as YRRuntimeError,
        YRTimeoutError as YRTimeoutError,
        YRTypeError as YRTypeError,
        YRValueError as YRValueError,
    )
    from yr.fcc import (
        FunctionGroupHandler as FunctionGroupHandler,
        FunctionGroupMethodProxy as FunctionGroupMethodProxy,
        create_function_group as create_function_group,
        get_function_group_context as get_function_group_context,
    )
    from yr.functionsdk.context import Context as Context
    from yr.functionsdk.function import Function as Function
    from yr.group import Group as Group
    from yr.kv import (
        ExistenceOpt as ExistenceOpt,
        GetParam as GetParam,
        GetParams as GetParams,
        MSetParam as MSetParam,
        SetParam as SetParam,
        WriteMode as WriteMode,
        kv_del as kv_del,
        kv_get as kv_get,
        kv_get_with_param as kv_get_with_param,
        kv_m_write_tx as kv_m_write_tx,
        kv_read as kv_read,
        kv_set as kv_set,
        kv_write as kv_write,
        kv_write_with_param as kv_write_with_param,
    )
    from yr.metrics import (
        Alarm as Alarm,
        AlarmInfo as AlarmInfo,
        AlarmSeverity as AlarmSeverity,
        CustomCounter as CustomCounter,
        CustomGauge as CustomGauge,
        DoubleCounter as DoubleCounter,
        Gauge as Gauge,
        Histogram as Histogram,
        UInt64Counter as UInt64Counter,
    )
    from yr.resource_group import ResourceGroup as ResourceGroup
    from yr.session_service import ManagedSessionObj as ManagedSessionObj, SessionService as SessionService
    from yr.state import load_state as load_state, save_state as save_state
    from yr.stream import (
        Element as Element,
        ProducerConfig as ProducerConfig,
        SubscriptionConfig as SubscriptionConfig,
        create_stream_consumer as create_stream_consumer,
        create_stream_producer as create_stream_producer,
        delete_stream as delete_stream,
        delete_subscription as delete_subscription,
        query_global_consumers_num as query_global_consumers_num,
        query_global_producers_num as query_global_producers_num,
    )
    from yr.tasks import step as step, task as task
