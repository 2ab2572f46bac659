"""The functions of ``import yr``: life of a connection, objects, named instances.

They follow openYuanrong's Python interface, texts of errors included. Everything here may be
called from any thread, in drivers and in workers.
"""

from __future__ import annotations

import functools
import operator
import sys
from typing import TYPE_CHECKING, Any, Literal, cast, overload

from yr._base import edition as _edition, units as _units
from yr._base.edition import Rule
from yr._base.ending import at_exit
from yr._base.generics import T
from yr._core.services import runtime as core
from yr._core.services.values import Values
from yr._programs import forked as _forked, named as _named, options as _options, pools as _pools, second_init
from yr._programs.foreign import (
    cpp_function,
    cpp_instance_class,
    cpp_instance_class_new,
    go_function,
    go_instance_class,
    java_function,
    java_instance_class,
)
from yr._programs.nodes import resources
from yr.config import MAX_INT32, ClientInfo, Config, CreateParam
from yr.decorator.function_proxy import invoke
from yr.decorator.instance_proxy import InstanceProxy, handle_of, instance, method
from yr.err_type import ErrorCode
from yr.exception import YRRuntimeError, YRTimeoutError, YRTypeError, YRValueError, direct_timeout, info_of
from yr.generator import ObjectRefGenerator
from yr.log import init_logger
from yr.object_ref import DEFAULT_GET_TIMEOUT, ObjectRef, ObjectRefDirect, limit, notice_timeout
from yr.resource_group import create_resource_group, remove_resource_group, resource_group_table
from yr.resource_group_ref import RgObjectRef
from yr.runtime_holder import global_runtime

if TYPE_CHECKING:
    from datetime import timedelta

__all__ = [
    "cancel",
    "cpp_function",
    "cpp_instance_class",
    "cpp_instance_class_new",
    "create_resource_group",
    "exit",
    "finalize",
    "get",
    "get_instance",
    "get_job_id",
    "get_namespace",
    "get_node_id",
    "get_node_ip_address",
    "go_function",
    "go_instance_class",
    "init",
    "instance",
    "invoke",
    "is_initialized",
    "java_function",
    "java_instance_class",
    "kill_instance",
    "list_named_instances",
    "method",
    "put",
    "remove_resource_group",
    "resource_group_table",
    "resources",
    "wait",
]

_DEFAULT_CREATE_PARAM = CreateParam()
_id_of = operator.attrgetter("_id")


# --- life ----------------------------------------------------------------------------------


def init(conf: Config | None = None, *, edition: str = "") -> ClientInfo:
    """Connect this program to a cluster; call it once before anything else.

    Joins the cluster that ``conf`` or the environment names, else the one of this machine,
    else starts a temporary cluster that ends with this program. ``yr.finalize`` is
    registered to run at exit. In a worker, which is connected already, only the log level
    is taken over; in the handler of a service also ``function_id``.

    Args:
        conf: settings; unset fields are filled from the environment, in the object itself.
        edition: which defaults the program gets, in place of ``Config.edition``. A worker keeps its program's.

    Returns:
        A ``ClientInfo`` with the id of this program's job.

    Raises:
        RuntimeError: called twice. From edition 0.6 on, a second call with equal options does nothing.
        ValueError, TypeError: a setting is malformed.
        YRValueError: (4002) no connection; the text says why and what to do.

    Example:
        yr.init(edition="0.6")
        yr.init(yr.Config(num_cpus=4, log_level="INFO"))
    """
    conf = Config() if conf is None else conf
    if not isinstance(conf, Config):
        raise TypeError(f"invalid type for 'conf', actual: {type(conf)}, expect: {Config}")
    with global_runtime.lock:
        runtime = core.current()
        if runtime is not None:
            if runtime.role != core.ROLE_WORKER:
                second_init.check(runtime.job, second_init.options_of(conf), edition or conf.edition)
                return ClientInfo(runtime.job)
            if conf.log_level != "":
                init_logger(conf.log_level, conf.logger)
            if conf.function_id and _options.inherited:
                _options.inherited["function"] = conf.function_id
            return ClientInfo(runtime.job)

        given = second_init.options_of(conf)
        runtime = global_runtime.begin(conf, edition)
        second_init.remember(runtime.job, given, second_init.options_of(conf))
        at_exit(finalize)
    return ClientInfo(runtime.job)


def finalize() -> None:
    """Disconnect: instances of this job end, but for detached ones, and its objects go.

    Does nothing when not initialised, and in a worker. ``yr.init`` may be called again.
    It waits up to 10 s for the workers to end.
    """
    with global_runtime.lock:
        runtime = core.current()
        if runtime is None or runtime.role == core.ROLE_WORKER:
            return
        global_runtime.end()


def is_initialized() -> bool:
    """Whether this process is connected: after ``yr.init``, and in every worker."""
    return core.current() is not None


def exit() -> None:  # noqa: A001  the interface's name
    """End the instance that this code runs in.

    Raises:
        YRRuntimeError: not initialised, or not in an instance.
    """
    runtime = global_runtime.get_runtime()
    own = (runtime.assignment or {}).get("instance_id")
    if not own:
        raise YRRuntimeError(
            code=ErrorCode.ERR_INCORRECT_KILL_USAGE,
            message="yr.exit ends an instance and was called outside of one; a function ends by returning",
        )
    runtime.kill(own.decode(), wait=False)


# --- objects -------------------------------------------------------------------------------


def put(obj: T, create_param: CreateParam = _DEFAULT_CREATE_PARAM, *, exact: bool | None = None) -> ObjectRef[T]:
    """Store a value in the cluster's shared memory.

    A slice of a tensor or of an Arrow table costs only its own size. Tensors that overlap only in part arrive as
    separate tensors, and polars frames arrive in chunks. Of numpy's arrays, only those of times are writable for a
    reader.

    Args:
        obj: anything picklable. References inside a container live as long as it does.
        create_param: hints, see ``yr.CreateParam``.
        exact: accept None and empty bytes, and keep the types ``bytes`` and ``bytearray``, which readers then copy.
            That is the default from edition 0.5 on. With False, readers get a ``memoryview`` of shared memory.

    Returns:
        A reference, to be passed to functions or to ``yr.get``.

    Raises:
        YRValueError: None, or bytes of length zero, without ``exact``.
        YRTypeError: ``obj`` is itself an ``ObjectRef``.
        YRRuntimeError: (4202) the store is full, or not initialised.

    Example:
        matrix = yr.put(numpy.zeros((1000, 1000)))
        yr.get(total.invoke(matrix))
    """
    runtime = global_runtime.get_runtime()
    if exact and not isinstance(obj, ObjectRef):
        return runtime.put(obj, True)
    if type(obj) is bytes and obj and create_param is _DEFAULT_CREATE_PARAM and exact is None:
        return runtime.put(obj)
    is_empty = obj is None or (isinstance(obj, (bytes, bytearray, memoryview)) and not memoryview(obj).nbytes)
    if is_empty and not (exact is None and _edition.has(Rule.EXACT_VALUES)):
        if exact is None:
            _edition.notice(Rule.EXACT_VALUES, "`put` has refused None or empty bytes")
        raise YRValueError("value is None or has zero length")
    if isinstance(obj, ObjectRef):
        raise YRTypeError("obj is an ObjectRef already; put it into a list to store the reference itself")
    if not isinstance(create_param, CreateParam):
        raise TypeError(f"invalid type for 'create_param', actual: {type(create_param)}, expect: {CreateParam}")
    wants_view = exact is not None and type(obj) in (bytes, bytearray) and isinstance(runtime, Values)
    if wants_view:
        return runtime.put(memoryview(cast(bytes, obj)))
    return runtime.put(obj)


@overload
def get(
    obj_refs: ObjectRef[T], timeout: float | timedelta = ..., allow_partial: bool = ..., *, fail_fast: bool = ...
) -> T: ...
@overload
def get(
    obj_refs: list[ObjectRef[T]],
    timeout: float | timedelta = ...,
    allow_partial: Literal[False] = ...,
    *,
    fail_fast: bool = ...,
) -> list[T]: ...
@overload
def get(
    obj_refs: list[ObjectRef[T]], timeout: float | timedelta = ..., allow_partial: bool = ..., *, fail_fast: bool = ...
) -> list[T | None]: ...
@overload
def get(
    obj_refs: Any, timeout: float | timedelta = ..., allow_partial: bool = ..., *, fail_fast: bool = ...
) -> Any: ...
def get(
    obj_refs: Any,
    timeout: float | timedelta = DEFAULT_GET_TIMEOUT,
    allow_partial: bool = False,
    *,
    fail_fast: bool = False,
) -> Any:
    """Wait for values and return them.

    Args:
        obj_refs: one reference, or a list of them. ``RgObjectRef``, alone or in a list of its kind,
            waits for its resource group.
        timeout: seconds, above 0; -1 waits for ever, which is the default from edition 0.5 on. The older default
            of 300 does not run while a pool starts a machine.
        allow_partial: give None for what is not ready in time, unless nothing is ready.
        fail_fast: raise a failed call's error without waiting for the rest of the list. Local mode and forked
            children still wait.

    Returns:
        The value, or a list of values in the same order. A ``memoryview`` (before edition 0.5 also
        bytes) and numpy arrays come back as read-only views of shared memory. Torch tensors are not copied
        either, and may be written to: that changes nothing but them.

    Raises:
        TypeError: not a reference and not a list of references; a tuple is not a list.
        ValueError: the timeout is 0, or negative and not -1.
        YRTimeoutError: (4005) not ready in time; also a ``TimeoutError``.
        YRInvokeError: the call raised; also an instance of what it raised, see ``yr.exception``.
        YRRuntimeError: the call failed for another reason, or was cancelled.

    Example:
        yr.get(f.invoke(1))
        yr.get([f.invoke(n) for n in range(10)], timeout=5)
    """
    read = _forked.get if core.forked_from else global_runtime.get_runtime().get
    seconds = limit(timeout)
    if isinstance(obj_refs, ObjectRef) and type(obj_refs) is not ObjectRefDirect:
        try:
            return read([obj_refs], seconds, allow_partial)[0]
        except YRTimeoutError as e:
            return _pools.outlast_boot(timeout, e, read, [obj_refs], allow_partial)[0]
    if obj_refs == () and isinstance(obj_refs, tuple):
        return []
    if isinstance(obj_refs, RgObjectRef):
        return obj_refs.get(seconds)
    if isinstance(obj_refs, (list, tuple)) and obj_refs and all(isinstance(r, RgObjectRef) for r in obj_refs):
        return [ref.get(seconds) for ref in obj_refs]
    single = isinstance(obj_refs, ObjectRef)
    refs = [obj_refs] if single else _checked_refs(obj_refs)
    runtime = core.current()
    if fail_fast and isinstance(runtime, Values) and not core.forked_from:
        read = functools.partial(runtime.get, fail_fast=True)
    try:
        values = read(refs, seconds, allow_partial)
    except YRTimeoutError as e:
        if any(isinstance(ref, ObjectRefDirect) for ref in refs):
            notice_timeout(timeout, e)
            raise direct_timeout(e) from None
        values = _pools.outlast_boot(timeout, e, read, refs, allow_partial)
    return values[0] if single else values


def wait(
    obj_refs: list[T] | ObjectRef | ObjectRefGenerator,
    wait_num: int | None = None,
    timeout: float | timedelta | None = None,
) -> tuple[list[T], list[T]]:
    """Wait until some of the references are ready; calls that failed are ready too.

    Args:
        obj_refs: one reference or generator, or a list of different ones. A generator is ready when its next item
            has arrived, or when it has ended.
        wait_num: how many to wait for; all unless given.
        timeout: seconds; None or -1 waits for ever. 0 reports what is ready now.

    Returns:
        ``(ready, unready)`` in the order given; ``ready`` has at most ``wait_num`` entries.

    Raises:
        TypeError: not references.
        YRTypeError: ``wait_num`` is not an int, or ``timeout`` is not a number.
        YRValueError: they are out of range, or a reference stands twice.

    Example:
        ready, unready = yr.wait(refs, wait_num=1)
    """
    runtime = global_runtime.get_runtime()
    last = runtime.take_wait_list(obj_refs) if isinstance(runtime, Values) else None
    refs: Any
    refs, has_generators = (obj_refs, False) if last else _refs_and_generators(obj_refs)
    if not last and len(set(map(_id_of, refs))) != len(refs):
        raise YRValueError("obj_refs value error: duplicate obj_ref exists in the list")
    if wait_num is None:
        wait_num = len(refs)
    if not isinstance(wait_num, int):
        raise YRTypeError(f"invalid wait_num type, actual: {type(wait_num)}, expect: {int}")
    if not 0 <= wait_num <= len(refs):
        raise YRValueError(f"invalid wait_num value, actual: {wait_num}, expect: [0, {len(refs)}]")
    timeout = -1 if timeout is None else _units.seconds(timeout)
    if not isinstance(timeout, (int, float)):
        raise YRTypeError(f"invalid timeout type, actual: {type(timeout)}, expect: a number of seconds")
    if timeout != -1 and not 0 <= timeout <= MAX_INT32:
        raise YRValueError(f"invalid timeout value, actual: {timeout}, expect: -1 or [0, {MAX_INT32:#x}]")
    if wait_num == 0:
        return [], list(refs)
    request = refs, wait_num, None if timeout == -1 else timeout
    if has_generators:
        positions = runtime.wait_mixed(*request)
    else:
        positions = runtime.wait_in(last, *request) if isinstance(runtime, Values) else runtime.wait(*request)
    ready = [refs[k] for k in positions]
    unready = refs.copy()
    for k in reversed(positions):
        del unready[k]
    return ready, unready


def cancel(obj_refs: Any, allow_force: bool = True, allow_recursive: bool = False, *, interrupt: bool = False) -> None:
    """Cancel calls; ``yr.get`` of their results then raises ``the obj has been cancelled``.

    A call that has not started is dropped. A running function is stopped by ending its
    worker, if ``allow_force`` and if the worker runs nothing else. A running coroutine
    method gets ``asyncio.CancelledError``, and a generator stops at its next ``yield``.
    Other running methods, and calls that have ended, are left alone.

    A call that catches ``KeyboardInterrupt`` or ``CancelledError`` and returns succeeds. An interrupt waits until
    native code returns to Python. With a ``concurrency`` above 1, a running function is neither killed nor interrupted,
    and its result is dropped. A method in another language runs once it was sent to its worker. ``allow_recursive``
    misses the calls that were made while their worker ran several calls at once.

    Args:
        obj_refs: one reference or generator, or a list of them.
        allow_force: whether a running function may be stopped. An instance is never ended.
        allow_recursive: cancel what the calls have called as well.
        interrupt: raise ``KeyboardInterrupt`` in a running Python function, so that its ``finally`` blocks run.
            ``allow_force`` then applies only to functions that cannot be interrupted.

    Raises:
        TypeError: not references, or a flag is not a bool.
    """
    runtime = global_runtime.get_runtime()
    refs, _ = _refs_and_generators(obj_refs)
    for name, value in (("allow_force", allow_force), ("allow_recursive", allow_recursive), ("interrupt", interrupt)):
        if not isinstance(value, bool):
            raise TypeError(f"invalid type for '{name}', actual: {type(value)}, expect: {bool}")
    if interrupt:
        runtime.require_call_control("interrupt")
        runtime.cancel(refs, allow_force, allow_recursive, raises=True)
    else:
        runtime.cancel(refs, allow_force, allow_recursive)


def _refs_and_generators(given: Any) -> tuple[list[Any], bool]:
    """Return a checked list, and whether it has a generator."""
    items = given if isinstance(given, list) else [given]
    if all(issubclass(kind, ObjectRef) for kind in set(map(type, items))):
        return items, False
    _checked_refs([item for item in items if not isinstance(item, ObjectRefGenerator)])
    return items, True


def _checked_refs(obj_refs: Any) -> list[ObjectRef]:
    if not isinstance(obj_refs, list):
        wrong = [obj_refs]
    elif all(issubclass(kind, ObjectRef) for kind in set(map(type, obj_refs))):  # hot: a set of one, mostly
        wrong = []
    else:
        wrong = [r for r in obj_refs if not isinstance(r, ObjectRef)]
    if wrong:
        raise TypeError(f"obj_refs type error, actual: [{type(wrong[0])}], element expect: <class 'ObjectRef'>")
    refs: list[ObjectRef] = obj_refs
    return refs


# --- named instances and nodes -------------------------------------------------------------


def get_instance(
    name: str, namespace: str = "", timeout: float = 60, *, ready: bool = True, weak: bool = False
) -> InstanceProxy:
    """A handle of the running instance of this name, from any program of the tenant.

    The class need not be defined here; its methods are known from the instance.

    Args:
        name: as given in ``InvokeOptions.name``.
        namespace: empty is the job's own.
        timeout: seconds to look for it; 0 looks once.
        ready: False also finds an instance that waits for resources or is being constructed, and the caller itself.
        weak: this handle and its copies do not keep an instance alive that ends with its handles.

    Raises:
        TypeError: a name is no str, or the timeout is negative.
        YRTimeoutError: there is no such instance, or its constructor still runs.
        RuntimeError: not initialised, or the cluster could not be asked.

    Example:
        counter = yr.get_instance("counter")
    """
    return _named.find(name, namespace, timeout, lambda found: handle_of(found, weak), ready)


def list_named_instances(all_namespaces: bool = False) -> list[Any]:
    """The names of instances, of all jobs of the tenant.

    Args:
        all_namespaces: those of every namespace, not only of the job's own.

    Returns:
        Names; with ``all_namespaces`` dicts with ``name`` and ``namespace``.

    Raises:
        TypeError: ``all_namespaces`` is no bool.
        YRRuntimeError: not initialised, or the cluster could not be asked.

    Example:
        yr.list_named_instances(all_namespaces=True)    # [{"name": "counter", "namespace": "shop"}]
    """
    return _named.names(all_namespaces)


def kill_instance(instance_id: str | InstanceProxy, *, force: bool = False, restart: bool = False) -> None:
    """End an instance and wait until it is gone.

    Args:
        instance_id: its physical id (``real_id``), or a handle.
        force: kill its process. Running calls fail, and the shutdown hook does not run.
        restart: like ``force``, but it counts as a crash: an instance with restarts left gets a new process.

    Raises:
        TypeError: the id is no str.
        YRRuntimeError: not initialised, or the cluster refused.
    """
    runtime = global_runtime.get_runtime()
    if isinstance(instance_id, InstanceProxy):
        instance_id = instance_id._resolved_id()
    how = {"force": True, "restart": restart} if force or restart else {}
    if how:
        _options.require_new_node("a forced kill", "failed to kill instance")
    if not isinstance(instance_id, str):
        raise TypeError(f"invalid type for 'instance_id', actual: {type(instance_id)}, expect: {str}")
    try:
        runtime.kill(instance_id, wait=True, **how)
    except YRRuntimeError as e:
        raise YRRuntimeError.from_error_info(info_of(e), "failed to kill instance sync", e) from None


def get_node_ip_address() -> str:
    """The address of the node that this process runs on."""
    return global_runtime.get_runtime().node_ip


def get_job_id() -> str:
    """The ID of the program that this process works for."""
    return global_runtime.get_runtime().job


def get_node_id() -> str:
    """The name of the node that this process runs on."""
    return global_runtime.get_runtime().node


def get_namespace() -> str:
    """The namespace of named instances that give none."""
    runtime = global_runtime.get_runtime()
    assigned = (runtime.assignment or {}).get("namespace")
    return assigned or global_runtime.namespace or _options.DEFAULT_NAMESPACE


def __getattr__(name: str) -> Any:
    """Import the names of keys and streams, which openYuanrong has in this module, at their first use."""
    package = sys.modules["yr"]
    module, _ = package._LAZY_EXPORTS.get(name, ("", ""))
    if module not in ("yr.kv", "yr.stream"):
        raise AttributeError(f"module 'yr.apis' has no attribute '{name}'")
    return getattr(package, name)
