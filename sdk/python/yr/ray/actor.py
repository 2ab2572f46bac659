"""Actors, on yr's instances."""

from __future__ import annotations

import contextlib
import functools
import inspect
import math
from types import FunctionType, GenericAlias
from typing import Any, Callable, NoReturn

import yr
from yr import apis, object_ref
from yr.ray import _invocation, _options, _pending, _placement, _session, _streaming, _strict, _wrappers
from yr.ray._errors import note_actor, translate
from yr.ray._ids import ActorID
from yr.ray._objects import ObjectRef, converted
from yr.ray._private import reconstructions
from yr.ray._private.mixins import HandleMethods
from yr.ray._unsupported import message
from yr.ray._wrappers import exit_actor as exit_actor
from yr.ray.exceptions import ActorAlreadyExistsError, ActorDiedError
from yr.worker import variable_is_on

_MAX_CONCURRENCY = 1000  # of yr's instances
_REPLACED_BY_SERVE = ("SERVE_REPLICA::", "SERVE_PROXY_ACTOR")  # the names of actors that should not wait for a node
_EXPENDABLE = "YR_WORKER_EXPENDABLE"
_COMMON_METHODS = ("__init__", "__ray_call__", "__ray_ready__", "__ray_terminate__")
_YrObjectRef = object_ref.ObjectRef


class ActorClassInheritanceException(TypeError):
    """An actor class was used as a base class."""


class ActorMethod:
    """A method of an actor. It keeps the actor alive, as a handle does."""

    _last_variant: tuple[Any, ActorMethod | None] = None, None  # the last result of options(), after its key

    def __init__(
        self, instance: yr.InstanceProxy, name: str, options: dict[str, Any], labels: dict[str, str] | None = None
    ) -> None:
        self._instance, self._method_name, self._options, self._actor_labels = instance, name, options, labels
        self._invoke = _invoker(instance, name, options)
        if all_labels := {**(labels or {}), **options.get("_labels", {})}:
            self._invoke = reconstructions.labeled(self._invoke, all_labels)
        if _find_method(instance, _pending.MARK):
            self._invoke = _pending.limited(instance, self._invoke)
        if decorator := options.get(_invocation.DECORATOR):
            vars(self)["remote"] = _invocation.decorated(self._invoke, decorator)

    def remote(self, /, *args: Any, **kwargs: Any) -> Any:
        """hot: start a call, and return its reference, a list of references, or a generator."""
        result = self._invoke(*args, **kwargs)
        if type(result) is _YrObjectRef:
            result.__class__ = ObjectRef
            return result
        return converted(result)

    def options(self, **options: Any) -> ActorMethod:
        """hot: return the method with some options changed. Serve asks for the same ones at each request."""
        key = _options.cache_key(options), options.get("name")
        last_key, variant = self._last_variant
        if variant is None or key != last_key:
            changed = {**self._options, **_options.snapshot(_method_options(options))}
            variant = ActorMethod(self._instance, self._method_name, changed, self._actor_labels)
            self._last_variant = key, variant
        return variant

    def _remote(self, args: Any = None, kwargs: Any = None, **options: Any) -> Any:
        return self.options(**options).remote(*(args or ()), **(kwargs or {}))

    def bind(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Refuse to build a graph."""
        raise NotImplementedError(message("ray.dag"))

    def __call__(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Refuse a direct call."""
        raise TypeError(f"an actor's method cannot be called directly; use {self._method_name}.remote()")

    def __reduce__(self) -> tuple[Any, ...]:
        return ActorMethod, (self._instance, self._method_name, self._options)


def _invoker(instance: yr.InstanceProxy, name: str, options: dict[str, Any]) -> Any:
    """Return the function that starts a call of a method with some options."""
    own = yr.InstanceProxy.get_method(instance, name)
    target = _find_method(instance, _wrappers.ADAPTED + name) or own
    own_adapter = _find_method(instance, _wrappers.ADAPTER + name)
    if own_adapter:
        options = {**_wrappers.declared_retries(dir(instance), name), **options}
    if not options and not target.is_generator:
        return target.invoke
    fields = _wrappers.method_fields(options)
    if (retries := options.get("max_task_retries")) is not None:
        fields["method_retry_times"] = math.inf if retries == -1 else retries
    adapter = own_adapter or _find_method(instance, _wrappers.ADAPTER)
    streams = own.is_generator and options.get("num_returns") in (None, "streaming")
    if adapter and "concurrency_group" in options and not streams:
        in_group = _find_method(instance, f"{adapter.__name__}@{options['concurrency_group']}")
        if in_group:
            return _streaming.through_companion(own, in_group.with_options(**fields), name, options)
    adapted_by_default = target is not own and options.get("num_returns") != "streaming"
    carries_name = adapter and options.get("name") and not own.is_generator
    if adapted_by_default or _wrappers.needs_adapter(own.is_generator, options) or carries_name:
        return _streaming.through_companion(own, adapter.with_options(**fields), name, options)
    if own.is_generator:
        return _streaming.method_invoker(instance, name, options, fields)
    return own.with_options(**fields).invoke


def _find_method(instance: yr.InstanceProxy, name: str) -> Any:
    try:
        return yr.InstanceProxy.get_method(instance, name)
    except AttributeError:
        return None


class ActorHandle(HandleMethods):
    """A handle of an actor, whose attributes are the actor's methods."""

    __class_getitem__ = classmethod(GenericAlias)  # type: ignore[var-annotated]

    def __init__(
        self, instance: yr.InstanceProxy, labels: dict[str, str] | None = None, decorators: dict[str, Any] | None = None
    ) -> None:
        self._yr_instance = instance
        self._yr_labels = labels  # the option _labels, which only the creator's handle knows
        self._yr_decorators = decorators or {}  # by method; see _invocation

    def __getattr__(self, name: str) -> ActorMethod:
        if name in ("_yr_instance", "_yr_decorators"):
            raise AttributeError(name)
        options = {_invocation.DECORATOR: self._yr_decorators[name]} if name in self._yr_decorators else {}
        found = vars(self)[name] = ActorMethod(self._yr_instance, name, options, self._yr_labels)
        return found

    def __dir__(self) -> list[str]:
        names = (name for name in dir(self._yr_instance) if not name.startswith(("__ray_", "__yr_")))
        return sorted({*_COMMON_METHODS, *(name for name in names if _find_method(self._yr_instance, name))})

    @property
    def _actor_id(self) -> ActorID:
        return ActorID.of(self._yr_instance.instance_id)

    _ray_actor_id = _actor_id

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ActorHandle) and other._yr_instance.instance_id == self._yr_instance.instance_id

    def __hash__(self) -> int:
        return hash(self._yr_instance.instance_id)

    def __repr__(self) -> str:
        return f"Actor({self._yr_instance!r}, {self._actor_id.hex()})"

    def __deepcopy__(self, memo: dict[int, Any]) -> ActorHandle:
        return self

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        if self._yr_decorators:
            return ActorHandle, (self._yr_instance, None, self._yr_decorators)
        return ActorHandle, (self._yr_instance,)


ActorProxy = ActorHandle


class ActorClass:
    """A class with ``@ray.remote``, or a variant of one with other options. Other attributes are the class's own."""

    __class_getitem__ = classmethod(GenericAlias)  # type: ignore[var-annotated]

    def __init__(self, user_class: type, options: dict[str, Any]) -> None:
        self.__setstate__((user_class, _options.checked("actors", options)))

    def remote(self, /, *args: Any, **kwargs: Any) -> ActorHandle:
        """Start an actor, and return its handle at once.

        Raises:
            ActorAlreadyExistsError: its name is taken, and ``get_if_exists`` is not set.
        """
        options = self._default_options
        name, namespace = options.get("name"), options.get("namespace")
        if name == "" or namespace == "":
            raise ValueError("the name and the namespace of an actor cannot be empty")
        if options.get("get_if_exists"):
            if name is None:
                raise ValueError("get_if_exists needs a name")
            with contextlib.suppress(ValueError):
                return get_actor(name, namespace)
        if options.get("allow_out_of_order_execution") is False and inspect.getmembers(
            self.__ray_actor_class__, inspect.iscoroutinefunction
        ):
            _strict.reject(ValueError("an async actor cannot have allow_out_of_order_execution=False; leave it out"))
        fields = _instance_fields(options)
        groups = tuple(fields.get("concurrency_groups", ()))
        if not groups and (named := _groups_of_methods(self.__ray_actor_class__)):
            _strict.reject(ValueError(f"methods name the concurrency groups {named}; declare them in @ray.remote"))
        if groups and "YR_WORKER_LOOP_PER_GROUP" not in fields["env"]:
            _strict.follows_ray("the concurrency groups of an actor share their threads or their event loop")
            groups = ()
        yr_class = self._yr_class(max(0, options.get("max_pending_calls") or 0), groups)
        instance = yr_class.with_options(**fields).invoke(*args, **kwargs)
        if name is None or not yr.InstanceProxy.existed(instance):
            if name:
                note_actor(name, ActorID.of(instance.instance_id))
            return ActorHandle(instance, options.get("_labels"), _invocation.of_methods(self.__ray_actor_class__))
        del instance  # a traceback must not keep the other actor alive
        if options.get("get_if_exists"):
            return get_actor(name, namespace)
        raise ActorAlreadyExistsError(f"the name {name!r} is already taken; use another, or ray.get_actor({name!r})")

    def options(self, **options: Any) -> ActorClass:
        """Return the class with some options changed. This class keeps its own."""
        if "concurrency_groups" in options:
            _strict.reject(ValueError("concurrency_groups can only be set in @ray.remote"))
        variant = ActorClass(self.__ray_actor_class__, {**self._default_options, **options})
        if options.get("get_if_exists") and not variant._default_options.get("name"):
            _strict.reject(ValueError("get_if_exists needs a name"))
        variant._yr_class = self._yr_class
        return variant

    def _remote(self, args: Any = None, kwargs: Any = None, **options: Any) -> ActorHandle:
        return self.options(**options).remote(*(args or ()), **(kwargs or {}))

    def bind(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Refuse to build a graph."""
        raise NotImplementedError(message("ray.dag"))

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__") and name not in ("__name__", "__qualname__"):
            raise AttributeError(name)
        member = getattr(self.__ray_actor_class__, name)
        # The class is pickled by value. A method that pickle found here would be imported, and belong to another class.
        return functools.wraps(member)(functools.partial(member)) if isinstance(member, FunctionType) else member

    def __dir__(self) -> list[str]:
        return sorted({*super().__dir__(), *(name for name in dir(self.__ray_actor_class__) if name[:2] != "__")})

    def __call__(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Refuse a direct call."""
        raise TypeError(f"an actor class cannot be instantiated directly; use {self.__name__}.remote()")

    def __mro_entries__(self, bases: tuple[Any, ...]) -> NoReturn:
        raise ActorClassInheritanceException(f"{self.__name__} is an actor class; derive from a plain class instead")

    def __reduce__(self) -> tuple[Any, ...]:
        return object.__new__, (ActorClass,), (self.__ray_actor_class__, self._default_options)

    def __setstate__(self, state: tuple[type, dict[str, Any]]) -> None:
        self.__ray_actor_class__, self._default_options = state
        # This waits for the first actor, because a class is still empty while a cycle through it is unpickled.
        self._yr_class: Callable[[int, tuple[str, ...]], Any] = functools.cache(
            lambda max_pending_calls, groups: apis.instance(_wrappers.actor_class(state[0], max_pending_calls, groups))
        )


def _groups_of_methods(user_class: type) -> list[str]:
    members = {name: member for base in reversed(user_class.__mro__) for name, member in vars(base).items()}
    declared = (
        vars(member).get(_wrappers.METHOD_OPTIONS, {}) for member in members.values() if inspect.isfunction(member)
    )
    return sorted({options["concurrency_group"] for options in declared if "concurrency_group" in options})


def _instance_fields(options: dict[str, Any]) -> dict[str, Any]:
    """Return the keywords of yr's ``with_options`` for the options of an actor."""
    restarts, retries = options.get("max_restarts") or 0, options.get("max_task_retries") or 0
    # An actor reserves no CPU by default, but one CPU if it asks for any other resource.
    asks = any(options.get(name) is not None for name in ("num_gpus", "resources", "accelerator_type"))
    session = {"is_actor": True, "actor_name": options.get("name"), "max_task_retries": retries}
    choices = _placement.alternatives(options, default_cpus=int(asks), **session)
    fields = choices[next(_placement.turns) % len(choices)] if len(choices) > 1 else choices[0]
    fields.update({name: options[name] for name in ("name", "namespace", "concurrency_groups") if options.get(name)})
    fields.update(
        recover_retry_times=math.inf if restarts == -1 else restarts,
        method_retry_times=math.inf if retries == -1 else retries,
        custom_extensions={"RECOVER_RETRY_TIMEOUT": "0"},
    )
    if (options.get("lifetime") or _session.ensure().default_lifetime) == "detached":
        fields["lifetime"] = "detached"
        is_expendable = (options.get("name") or "").startswith(_REPLACED_BY_SERVE)
    else:
        fields["end_with_handles"] = True
        is_expendable = variable_is_on(_EXPENDABLE)  # like its creator
    if is_expendable and _strict.is_strict():
        fields["env"][_EXPENDABLE] = "1"
    if options.get("max_concurrency"):
        fields["concurrency"] = min(options["max_concurrency"], _MAX_CONCURRENCY)
    if options.get("allow_out_of_order_execution") is not None:
        fields["need_order"] = not options["allow_out_of_order_execution"]
    return fields


def _method_options(options: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in _options.checked("methods", options).items() if value is not None}


def method(function: Any = None, /, **options: Any) -> Any:
    """Set the default options of an actor's method, as in ``@ray.method(num_returns=2)``."""
    options = _method_options(options)
    for name in options.keys() & {"name", "_labels"}:
        _strict.reject(ValueError(f"@ray.method does not take {name}; give it to the method's options()"))

    def decorate(target: Any) -> Any:
        plain = getattr(target, "__func__", target)
        _options.check_num_returns(options, _wrappers.is_generator(plain))
        setattr(plain, _wrappers.METHOD_OPTIONS, options)
        return apis.method(**_wrappers.method_fields(options))(target)

    return decorate if function is None else decorate(function)


def get_actor(name: str, namespace: str | None = None) -> ActorHandle:
    """Return a handle of a named actor, or raise ``ValueError``. The default namespace is the program's."""
    _session.check_namespace(namespace)
    if not name or namespace == "":
        raise ValueError("the name and the namespace of an actor cannot be empty")
    _session.ensure()
    try:
        handle = ActorHandle(apis.get_instance(name, namespace or "", timeout=0, ready=False, weak=_strict.is_strict()))
    except yr.YRTimeoutError:
        where = namespace or apis.get_namespace()
        raise ValueError(
            f"Failed to look up actor {name!r}: no live actor in namespace {where!r} has that name"
        ) from None
    note_actor(name, handle._actor_id)
    return handle


def kill(actor: ActorHandle, *, no_restart: bool = True) -> None:
    """Kill an actor's process. With ``no_restart=False``, an actor with restarts left gets a new one."""
    if not isinstance(actor, ActorHandle):
        raise ValueError(f"ray.kill takes an actor's handle, but got {type(actor)}; ray.cancel stops a task")
    _session.ensure()
    try:
        apis.kill_instance(actor._yr_instance, force=True, restart=not no_restart)
    except yr.YRError as e:
        if not isinstance(error := translate(e), ActorDiedError):
            raise error from None
