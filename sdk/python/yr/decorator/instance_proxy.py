"""``@yr.instance``: a class whose objects live in the cluster, each in a process of its own.

What one writes:

    @yr.instance
    class Counter:
        def __init__(self):
            self.n = 0

        def add(self, amount=1):
            self.n += amount
            return self.n

    counter = Counter.invoke()               # the constructor runs elsewhere
    print(yr.get(counter.add.invoke(2)))     # 2
    counter.terminate()
"""

from __future__ import annotations

import contextlib
import copy
import inspect
import types
from typing import TYPE_CHECKING, Any, NoReturn, overload

from yr import group
from yr._base import edition as _edition, signature as _signature
from yr._base.edition import Rule
from yr._core.encoding.code import Code
from yr._core.encoding.serialization import stored
from yr._core.process.references import nested
from yr._core.services import runtime as core
from yr._core.services.runtime import Runtime
from yr._programs import (
    call_options as _call_options,
    checkpoints as _checkpoints,
    code as _code,
    members as _members,
    named as _named,
)
from yr._programs.reads import Reads
from yr.config import InvokeOptions, function_group_enabled
from yr.decorator import _keywords
from yr.decorator._class_name import ClassName, accept_in_super, own_names
from yr.decorator._counting import edition_decides, new_handle_object, stop_watching, watch
from yr.decorator._descriptor import ClassDescriptor, Method
from yr.decorator._methods import MethodProxy as MethodProxy, method as method
from yr.decorator._snapshots import Snapshots
from yr.decorator.function_proxy import _checked_options
from yr.err_type import ErrorCode
from yr.exception import YRError, YRTimeoutError
from yr.object_ref import ObjectRef
from yr.runtime_holder import global_runtime

if TYPE_CHECKING:
    from yr.decorator._typed import ClassDecorator, TypedClass

READY_TIMEOUT = 30.0  # seconds that real_id waits for the instance to run, and a handle for the claim of its name
KILL_TIMEOUT = 30.0
_BOUND_TIMEOUT = 0.5  # what terminate waits for the constructor of a named instance


class InstanceProxy(Snapshots):
    """A handle of an instance; ``StatefulInstance`` is the same class.

    Every method of the class, inherited, static and class methods too, is an attribute of the
    handle and a ``MethodProxy``. A handle may be passed to functions and other instances.
    ``terminate`` ends the instance. So can dropping the last handle: see ``InvokeOptions.end_with_handles``.
    """

    _handle_object: ObjectRef | None = None  # its references count the handles
    _weak = False  # this handle neither counts nor stops the counting
    # The copy of a counted or watched handle that its methods refer to. A cycle would keep it until a collection.
    _callee: InstanceProxy | None = None

    def __init__(
        self,
        descriptor: ClassDescriptor,
        instance_id: str,
        need_order: bool,
        name: tuple[str, str] | None = None,
        runtime: Runtime | None = None,
        target: int = 0,
        direct: bool = False,
        key: Any = None,
    ) -> None:
        self._descriptor = descriptor
        self._instance_id = instance_id
        self._name = name  # (name, namespace) it was made under; it may turn out to be bound to an older instance
        self._real_id = instance_id if name is None else ""
        self._key = key or (_named.key(*name) if name else instance_id)  # the same in every copy of the handle
        self._need_order = need_order
        self._runtime = runtime
        self._target = target
        self._active = True
        self._direct = direct or global_runtime.bypasses()
        self._group = ""  # the ``yr.Group`` that it was made for
        self._waits = False  # for that group to be invoked
        self._shadow_members()

    def _shadow_members(self) -> None:
        """Let each method win over a member of the handle that has its name."""
        for name in _HANDLE_METHODS.intersection(self._descriptor.methods or ()):
            setattr(self, name, self._method(name))

    def _separate_callee(self) -> None:
        callee = object.__new__(InstanceProxy)
        vars(callee).update((name, value) for name, value in vars(self).items() if name not in _HANDLE_METHODS)
        self._callee = callee
        self._shadow_members()

    def _count(self, handle_object: ObjectRef | None) -> None:
        """Make a new handle a counted one, or with None a weak one."""
        self._handle_object, self._weak = handle_object, handle_object is None
        self._separate_callee()
        runtime = core.current()
        if isinstance(runtime, Runtime):
            runtime._instances.count(self._real_id.encode())

    def __getattr__(self, name: str) -> MethodProxy:
        # Reached once for each method: what it makes is found directly afterwards.
        if name == "_descriptor":  # not initialised
            raise AttributeError(name)
        proxy = self._method(name)
        self.__dict__[name] = proxy
        return proxy

    def __dir__(self) -> list[str]:
        return sorted({*super().__dir__(), *(self._descriptor.methods or ())})

    @property
    def instance_id(self) -> str:
        """The instance's id as this handle knows it: 20 characters, or what it was found under."""
        return self._instance_id

    @property
    def real_id(self) -> str:
        """The id of the instance that runs. Waits up to 30 s for its constructor.

        Differs from ``instance_id`` when a name was already taken and the handle is bound to
        the existing instance.

        Raises:
            Exception: what the constructor raised.
            YRTimeoutError: it does not run in time.
        """
        runtime = self._attached()
        self._real_id = runtime.instance_ready(self._instance_id, READY_TIMEOUT)
        if self._handle_object is not None and self._real_id in runtime._instances.children:
            return self._exported_id()  # Others may reach it by this id after its creator has ended.
        return self._real_id

    @property
    def need_order(self) -> bool:
        """Whether calls of one caller run in the order in which they were sent."""
        return self._need_order

    @property
    def group_name(self) -> str:
        """The ``yr.Group`` that the instance belongs to; empty if it is in none."""
        return self._group

    def existed(self) -> bool:
        """Whether ``invoke`` found the name taken. It does not wait for a constructor.

        The handle then is one of the older instance. If that has another class, its calls fail with code 1004.
        """
        if self._resolved_id() != self._instance_id:
            return True
        return isinstance(self._runtime, Runtime) and self._runtime.name_refused(self._instance_id)

    def get_method(self, name: str) -> MethodProxy:
        """Return a method, also one that a member of the handle hides. Raises ``AttributeError`` if there is none."""
        return self._method(name)

    def is_activate(self) -> bool:
        """False once ``terminate`` was called on this handle; says nothing about the instance."""
        return self._active

    def terminate(self, is_sync: bool = False) -> None:
        """End the instance. Its ``__yr_shutdown__`` runs first, if it has one.

        Args:
            is_sync: return only when the process is gone, so that a name is free again.

        Raises:
            RuntimeError: the cluster refused, or without ``is_sync`` did not answer within 30 s.
        """
        if not self._active:
            return
        runtime = self._attached()
        self._active = (self._callee or self)._active = False
        stop_watching(self._instance_id)
        try:
            runtime.kill(self._ended_id(runtime), wait=bool(is_sync), timeout=KILL_TIMEOUT)
        except YRError as e:
            if e.code not in (ErrorCode.ERR_INSTANCE_NOT_FOUND, ErrorCode.ERR_INSTANCE_EXITED):
                raise

    def get_function_group_handler(self) -> NoReturn:
        """Refuse: this instance belongs to no function group."""
        raise RuntimeError("the instance does not belong to a function group")

    def __repr__(self) -> str:
        return f"<yr instance {self._descriptor.class_name or '?'} {self._instance_id}>"

    def __eq__(self, other: object) -> bool:
        """Whether both are handles of one instance. Of two with the same name it waits for the name's claim."""
        if self is other or not isinstance(other, InstanceProxy):
            return self is other
        return self._key == other._key and (isinstance(self._key, str) or self._identity() == other._identity())

    def __hash__(self) -> int:
        return hash(self._key)

    def __copy__(self) -> InstanceProxy:
        return self

    def __deepcopy__(self, memo: dict[int, Any]) -> InstanceProxy:
        return self

    def __reduce__(self) -> tuple[Any, ...]:
        counted = self._weak or (self._handle_object is not None and nested.ids is not None and not nested.stored)
        id = self._resolved_id() if counted else self._exported_id()
        state = (self._descriptor.to_bytes(), self._descriptor.target_language, id, self._need_order)
        arguments = state if self._key == id else (*state, self._key)
        # Workers of version 0.2.0 accept a state, but no further argument.
        return _handle_from, arguments, {"_handle_object": self._handle_object} if counted else None

    def __setstate__(self, state: dict[str, ObjectRef]) -> None:
        self._count(state["_handle_object"])

    def _resolved_id(self) -> str:
        """Return the id under which other processes find the instance. It does not wait for the constructor."""
        if self._waits or not self._real_id:
            self._real_id, _ = self._attached().name_holder(self._instance_id, READY_TIMEOUT)
        return self._real_id

    def _exported_id(self) -> str:
        """Return the id for a copy of the handle that is not counted."""
        id, runtime = self._resolved_id(), core.current()
        stop_watching(id)
        if isinstance(runtime, Runtime):
            runtime.export_handle(id)
        return id

    def _identity(self) -> str:
        try:
            return self._resolved_id()
        except Exception:  # it does not run: nobody else has that id
            return self._instance_id

    def _method(self, name: str) -> MethodProxy:
        methods = self._descriptor.methods
        if methods is None and not name.startswith("__"):
            return MethodProxy(self._callee or self, Method(name, _signature.Arguments(None)), self._direct)
        if methods is None or name not in methods:
            raise AttributeError(f"{self._descriptor.class_name!r} object has no attribute {name!r}")
        return MethodProxy(self._callee or self, methods[name], self._direct)

    def _bind(self) -> Runtime:
        """The runtime in which this handle has a number; for the calls that may use it."""
        runtime = self._attached()
        if not self._active:
            raise RuntimeError("this instance is terminated")
        return runtime

    def _stopped(self) -> None:
        """Take no calls until the group makes the instance again."""
        self._runtime, self._waits = None, True

    def _started(self, runtime: Runtime, target: int, instance_id: str) -> None:
        """Stand for an instance that its group has made, or made anew."""
        self._runtime, self._target, self._waits = runtime, target, False
        if instance_id != self._instance_id:
            self._instance_id, self._real_id = instance_id, instance_id if self._name is None else ""

    def _attached(self) -> Runtime:
        runtime = global_runtime.runtime_for_invoke()
        if self._waits:
            raise RuntimeError(f"the instances of yr.Group({self._group!r}) do not run; call its invoke() or resume()")
        if runtime is not self._runtime:
            self._target = runtime.bind(self._instance_id)
            self._runtime = runtime
        return runtime

    def _ended_id(self, runtime: Runtime) -> str:
        """The id to kill. Of a handle made under a name only the cluster knows whose it became."""
        if self._real_id or self._name is None:
            return self._real_id
        try:
            return runtime.instance_ready(self._instance_id, _BOUND_TIMEOUT)
        except YRTimeoutError:  # the constructor is still running, here or in the instance it is bound to
            found = runtime.lookup(*self._name)
            return found["instance_id"] if found else self._instance_id
        except Exception:  # it was never made
            return self._instance_id


_HANDLE_METHODS = frozenset(
    name
    for part in (Snapshots, InstanceProxy)
    for name, member in vars(part).items()
    if inspect.isfunction(member) and not name.startswith("_")
)

StatefulInstance = InstanceProxy


def _handle_from(descriptor: bytes, language: str, id: str, need_order: bool, key: Any = None) -> InstanceProxy:
    return InstanceProxy(ClassDescriptor.from_bytes(descriptor, language), id, need_order, key=key)


class _Class(_keywords.ClassOptions):
    """What a creator knows about its class; apart, so that no name of the user's class is taken."""

    def __init__(self, user_class: type, options: InvokeOptions) -> None:
        super().__init__(options)
        self.user_class = user_class
        self.group_size = 0  # above it, what is made is a function group
        self.code: tuple[Runtime, Code, Reads | None] | None = None
        self._descriptor: ClassDescriptor | None = None
        self._constructor: _signature.Arguments | None = None

    # Both are made when first asked for: while a cycle is being unpickled the class is still empty.
    @property
    def descriptor(self) -> ClassDescriptor:
        if self._descriptor is None:
            self._descriptor = ClassDescriptor.of_class(self.user_class)
        return self._descriptor

    @property
    def constructor(self) -> _signature.Arguments:
        if self._constructor is None:
            self._constructor = _signature.of(self.user_class)
        return self._constructor

    def create(self, options: InvokeOptions, args: tuple[Any, ...], kwargs: dict[str, Any]) -> InstanceProxy:
        expected = self.constructor
        if kwargs or not expected.least <= len(args) <= expected.most:
            expected.check(args, kwargs)
        runtime = global_runtime.runtime_for_invoke()
        descriptor = self.descriptor
        wire = global_runtime.options.for_instance(options, descriptor.is_async, global_runtime.namespace)
        if descriptor.method_groups:
            wire["method_groups"] = _call_options.method_groups(descriptor.method_groups, options.concurrency_groups)
        known = self.code
        if known is None or known[0] is not runtime or (known[2] and known[2].changed()):
            reads = global_runtime.code.reads(self.user_class)
            known = self.code = runtime, global_runtime.code.encode(self.user_class, options.skip_serialize), reads
        name = (options.name, options.namespace) if options.name else None
        direct = bool(options.bypass_datasystem) or "rootfs" in options.custom_extensions
        if options.group_name:
            instance_id, start = runtime.prepare(known[1], args, kwargs, descriptor.to_bytes())
            handle = InstanceProxy(descriptor, instance_id, wire["ordered"], name, None, direct=direct)
            group.register(options.group_name, handle, wire, start)
            return handle
        follows_edition = options.end_with_handles is None and edition_decides(runtime, wire)
        if follows_edition and _edition.has(Rule.END_WITH_HANDLES):
            wire["end_with_handles"] = True
        handle_object = new_handle_object(runtime, wire)
        # The arguments of a detached instance go into its record, which cannot depend on objects.
        with stored() if wire.get("detached") else contextlib.nullcontext():
            target, instance_id = runtime.create(known[1], args, kwargs, wire, descriptor.to_bytes())
        handle = InstanceProxy(descriptor, instance_id, wire["ordered"], name, runtime, target, direct)
        if handle_object is None:
            if follows_edition and Rule.END_WITH_HANDLES not in _edition.met:
                handle._separate_callee()
                watch(runtime.job, instance_id, handle._callee)
            return handle
        if name:  # If the name is taken, the handle has to count for the older instance.
            handle._real_id, of_holder = runtime.name_holder(instance_id, READY_TIMEOUT)
            if of_holder and handle._real_id != instance_id:
                handle_object = ObjectRef(of_holder.decode())
        elif not wire.get("end_with_handles"):
            runtime._instances.children[instance_id] = handle_object
        handle._count(handle_object)
        return handle


class InstanceCreator(ClassName):
    """A class decorated with ``@yr.instance``; ``StatefulInstanceCreator`` is the same class.

    The decorated name is an object whose class, ``YRInstance(<Class>)``, derives from this one
    and from the user's class. Other uses of the name get what the class itself gives.
    """

    _yr: _Class

    @classmethod
    def create_from_user_class(cls, user_class: type, invoke_options: InvokeOptions | None = None) -> InstanceCreator:
        """The creator of a class, as ``@yr.instance`` makes it."""
        creator = object.__new__(cls)
        _become(creator, user_class, _checked_options(invoke_options))
        return creator

    def invoke(self, *args: Any, **kwargs: Any) -> InstanceProxy:
        """Start making an instance; return its handle at once.

        What the constructor raises appears when a method's result is read.

        Raises:
            TypeError: the arguments do not fit the constructor, or cannot be pickled.
            RuntimeError: ``yr.init`` was not called.
            YRValueError: (1001) an option is out of range or not supported.
        """
        options = self._yr.options
        _keywords.warn_inherited(self._yr.user_class.__name__, self._yr.kept, options)
        group = options.function_group_options
        if self._yr.group_size and function_group_enabled(group, self._yr.group_size):
            return _members.make(self._yr, tuple(args or ()), self._yr.group_size, group)  # type: ignore[return-value]
        return self._yr.create(options, args, kwargs)

    def with_options(self, **changes: Any) -> _WithOptions:
        """Return the class with other options: ``Model.with_options(gpu=1, name="model").invoke()``.

        The class itself is not changed. The keywords are the fields of ``InvokeOptions``, ``lifetime="detached"``, and
        ``resources`` for ``custom_resources``. They apply on top of the decorator's options.

        Raises:
            TypeError: a keyword is not an option.
            TypeError, ValueError: an option has the wrong type or value.
        """
        return _WithOptions(self, _keywords.applied(self._yr.declared, changes, "class"))

    def options(
        self,
        invoke_options: InvokeOptions | None = None,
        *,
        name: str | None = None,
        namespace: str | None = None,
        lifetime: str | None = None,
        get_if_exists: bool | None = None,
        runtime_env: dict[str, Any] | None = None,
        resources: dict[str, float] | None = None,
        gpu: float | None = None,
        **keywords: Any,
    ) -> _WithOptions:
        """Options for what is made through the result.

        Before edition 0.5 and without an ``InvokeOptions``, the keywords from ``name`` to ``resources`` also change
        the class, and a later instance that inherits one gets a warning. A name is dropped once it was used.

        Args:
            invoke_options: see ``yr.InvokeOptions``.
            name, namespace: names the instance.
            lifetime: ``"detached"``: it outlives this program and must be ended explicitly.
            get_if_exists: return the existing instance of that name.
            runtime_env: the class keeps only its ``env_vars``.
            resources: custom resources.
            gpu: GPUs for what is made through the result; the class keeps its own number.
            keywords: other fields of ``InvokeOptions``, which work like ``gpu``. An unknown keyword gets a warning.

        Raises:
            TypeError, ValueError: an option has the wrong type or value.
        """
        sticky = {}
        for key, value, expected in (
            ("name", name, str),
            ("namespace", namespace, str),
            ("lifetime", lifetime, str),
            ("get_if_exists", get_if_exists, object),
            ("runtime_env", runtime_env, dict),
            ("resources", resources, dict),
        ):
            if value is None:
                continue
            if not isinstance(value, expected):
                raise TypeError(f"invalid type for '{key}', actual: {type(value)}, expect: {expected}")
            if value == "" or (key == "lifetime" and value != "detached"):
                raise ValueError(f"invalid {key}: {value!r}, expect {'detached' if key == 'lifetime' else 'a name'}")
            sticky[key] = value
        if invoke_options is None:
            changes_class = not _edition.has(Rule.OPTIONS_COPY) or _keywords.are_ignored()
            base, inherited = self._yr.declared, self._yr.keep(sticky) if changes_class else {}
        else:
            base, inherited = _checked_options(invoke_options), {}
        if _keywords.are_ignored():
            keywords, sticky = {}, self._yr.kept if invoke_options is None else {}
        options = _keywords.applied_leniently(base, {**inherited, **sticky, **keywords, "gpu": gpu}, "class")
        return _WithOptions(self, options, inherited)

    def get_instance(self, name: str, *args: Any, timeout: float = 30) -> InstanceProxy:
        """A handle of the instance of this class with this name, in the class's namespace.

        Raises:
            YRTimeoutError: there is none that runs, ``timeout`` seconds long.
        """
        return _named.find(name, self._yr.options.namespace, timeout, handle_of)

    def snapstart(self, checkpoint_id: str) -> InstanceProxy:
        """Make an instance from a checkpoint; see ``yr.restore_from_checkpoint``."""
        return _checkpoints.restore(checkpoint_id, InstanceProxy)

    def list_checkpoints(self, namespace: str = "") -> list[str]:
        """The ids of the checkpoints of this class; see ``yr.list_checkpoints``."""
        return _checkpoints.names(_code.name_of(self.get_original_cls()), namespace)

    def set_function_group_size(self, group_size: int) -> InstanceCreator:
        """Have each later ``invoke`` make ``group_size`` instances, as a function group; 0 makes one again.

        The options of the members are ``InvokeOptions.function_group_options``, which must name a bundle size.
        ``invoke`` then returns a ``FunctionGroupHandler``; see ``yr.create_function_group``.
        """
        self._yr.group_size = group_size
        return self

    def get_original_cls(self) -> type:
        """The class that was decorated."""
        return self._yr.user_class

    @property
    def user_class_descriptor(self) -> ClassDescriptor:
        """The methods of the class, as handles see them."""
        return self._yr.descriptor

    @property
    def __user_class__(self) -> type:
        return self._yr.user_class

    @property
    def __invoke_options__(self) -> InvokeOptions:
        return self._yr.options

    def __call__(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Refuse: a decorated class is used with ``.invoke()``."""
        name = self._yr.user_class.__name__
        raise RuntimeError(f"class {name} is decorated with @yr.instance and cannot be called, use {name}.invoke()")

    def __repr__(self) -> str:
        return f"<yr class {_code.name_of(self._yr.user_class)}>"

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        state = self._yr.user_class, self._yr.options
        return _empty_creator, (), state, None, None, _fill_creator


InstanceCreator._own = own_names(InstanceCreator)
StatefulInstanceCreator = InstanceCreator


class _WithOptions:
    """A class together with options: what ``C.options(...)`` returns."""

    def __init__(
        self, creator: InstanceCreator, options: InvokeOptions, inherited: dict[str, Any] | None = None
    ) -> None:
        self._creator = creator
        self._options = options
        self._inherited = inherited or {}  # from earlier calls of C.options

    def with_options(self, **changes: Any) -> _WithOptions:
        """Return a copy with further options; see ``InstanceCreator.with_options``."""
        return _WithOptions(self._creator, _keywords.applied(self._options, changes, "class"), self._inherited)

    def invoke(self, *args: Any, **kwargs: Any) -> InstanceProxy:
        """Start making an instance with these options; see ``InstanceCreator.invoke``."""
        owner = self._creator._yr
        owner.name_used(self._options.name)
        if inherited := getattr(self, "_inherited", None):  # one that version 0.2.0 has pickled lacks the attribute
            _keywords.warn_inherited(owner.user_class.__name__, inherited, self._options)
        return owner.create(self._options, args, kwargs)

    def get_instance(self, name: str, *args: Any, **kwargs: Any) -> InstanceProxy:
        """Make the instance of this name, or bind to it if it exists."""
        options = copy.copy(self._options)
        options.name = name
        return self._creator._yr.create(options, args, kwargs)


def _empty_creator() -> InstanceCreator:
    return object.__new__(InstanceCreator)


def _fill_creator(creator: InstanceCreator, state: tuple[type, InvokeOptions]) -> None:
    _become(creator, *state)


def _become(creator: InstanceCreator, user_class: type, options: InvokeOptions) -> None:
    """Make creator the one of user_class, and if that can be, an object of YRInstance(user_class)."""
    object.__setattr__(creator, "_yr", _Class(user_class, options))
    try:
        derived = types.new_class(
            f"YRInstance({user_class.__name__})",
            (InstanceCreator, user_class),
            exec_body=lambda ns: ns.update(__module__=user_class.__module__, __doc__=user_class.__doc__),
        )
        object.__setattr__(creator, "__class__", derived)
    except Exception:
        return  # it refuses to be derived from, or has another layout: __getattr__ reaches its attributes


def handle_of(found: dict[str, Any], weak: bool = False) -> InstanceProxy:
    """A handle of an instance that ``Runtime.lookup`` found."""
    descriptor = ClassDescriptor.from_bytes(found["descriptor"], found["language"] or "python")
    handle = InstanceProxy(descriptor, found["instance_id"], bool(found["ordered"]), key=found.get("key"))
    if found.get("handle_object"):
        handle._count(None if weak else ObjectRef(found["handle_object"].decode()))
    return handle


@overload
def instance(user_class: type[NoReturn]) -> Any: ...  # a class that the checker does not know
@overload
def instance(user_class: type[TypedClass]) -> type[TypedClass]: ...


@overload
def instance(user_class: type) -> Any: ...


@overload
def instance(*, invoke_options: InvokeOptions | None = None, **keywords: Any) -> ClassDecorator: ...


def instance(user_class: Any = None, *, invoke_options: InvokeOptions | None = None, **keywords: Any) -> Any:
    """Make a class one whose objects live in the cluster: ``@yr.instance`` or ``@yr.instance(...)``.

    May be used before ``yr.init``. Each field of ``yr.InvokeOptions`` is also a keyword.
    An unknown keyword gets a warning.

    Args:
        user_class: the class. A hook ``__yr_shutdown__(self, grace_period_second)`` runs
            before an instance ends.
        invoke_options: resources and limits of its instances, see ``yr.InvokeOptions``.

    Raises:
        RuntimeError: not a class.
    """

    def decorate(target: Any) -> InstanceCreator:
        if not inspect.isclass(target):
            raise RuntimeError("@yr.instance decorator must be applied to a class")
        accept_in_super(target)
        options = _keywords.of_decorator(_checked_options(invoke_options), keywords, "class")
        return InstanceCreator.create_from_user_class(target, options)

    return decorate if user_class is None else decorate(user_class)
