"""``@yr.invoke``: a function that runs somewhere in the cluster.

What one writes:

    @yr.invoke
    def add(a, b):
        return a + b

    ref = add.invoke(1, add.invoke(1, 1))   # references are replaced by their values
    print(yr.get(ref))                      # 3
"""

from __future__ import annotations

import copy
import functools
import inspect
import operator
import types
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Callable, Literal, NamedTuple, NoReturn, Protocol, overload

from yr._base import deferred, edition as _edition, signature as _signature
from yr._base.edition import Rule
from yr._base.generics import Generic, P, T, T_co
from yr._core.encoding.code import Code
from yr._core.protocol.wire import MAX_RETURNS
from yr._core.services import runtime as core
from yr._core.services.runtime import Runtime
from yr._programs import call_options as _call_options, code as _code, members as _members, options as _options
from yr._programs.reads import Reads
from yr.config import InvokeOptions, function_group_enabled
from yr.decorator import _keywords
from yr.err_type import ErrorCode
from yr.exception import YRRuntimeError
from yr.runtime_holder import global_runtime

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator

    from yr.generator import ObjectRefGenerator
    from yr.object_ref import ObjectRef

    # The first overload takes functions that return Any, which would otherwise pass for generators.
    class _Decorator(Protocol):
        @overload
        def __call__(self, function: Callable[P, NoReturn], /) -> FunctionProxy[P, Any]: ...
        @overload
        def __call__(  # type: ignore[overload-overlap]
            self, function: Callable[P, Iterator[T] | AsyncIterator[T]], /
        ) -> FunctionProxy[P, ObjectRefGenerator[T]]: ...
        @overload
        def __call__(self, function: Callable[P, T], /) -> FunctionProxy[P, ObjectRef[T]]: ...


MAX_VARIANTS = 256  # sets of keywords for which a function remembers its copies
_NOT_GIVEN: Any = object()  # None is taken: it stands for the default options
_NAMING = ("__name__", "__qualname__", "__doc__", "__module__")
# hot: all that can change in options. An assignment changes the edition; the other values can change in place.
_state_of = operator.attrgetter(
    "_edition", "env_vars", "env", "custom_resources", "custom_extensions", "labels", "runtime_env",
    "schedule_affinities", "affinity", "port_forwardings", "pod_labels", "debug.__dict__",
    "resource_group_options.__dict__",
)  # fmt: skip


@dataclass(frozen=True)
class FunctionDescriptor:
    """Where a function was defined."""

    module_name: str
    function_name: str
    target_language: str = "python"


class _Binding(NamedTuple):
    """What a function with these options is called in one runtime, and how to see that it no longer holds."""

    runtime: Runtime
    target: int
    options: InvokeOptions
    edition: int
    contents: tuple[Any, ...]
    call: Callable[..., Any] | None  # the runtime's way to call it
    changed: Callable[[], bool] | None = None  # whether what the function reads is another thing now


_UNBOUND = _Binding(None, 0, None, 0, (), None)  # type: ignore[arg-type]  # no runtime is this one's


class FunctionProxy(Generic[P, T_co]):
    """A function decorated with ``@yr.invoke``; ``StatelessFunction`` is the same class.

    Attributes:
        invoke_options: the options of every call through this proxy.
        return_nums: how many values a call gives.
        sig: the function's signature.
        function_descriptor: where the function was defined.
        cross_language_info: None; the function is Python.
    """

    cross_language_info = None
    _group_size = 0
    __name__: str
    __original_func__: Callable[..., Any]
    _reads: Reads | None  # as of the latest call of options

    def __init__(
        self,
        function: Callable[..., Any],
        invoke_options: InvokeOptions | None = None,
        return_nums: int | None = None,
        initializer: Callable[[], Any] | None = None,
    ) -> None:
        self.__setstate__(
            {
                "function": function,
                "invoke_options": _checked_options(invoke_options),
                "return_nums": check_return_nums(return_nums),
                "initializer": _checked_initializer(initializer),
            }
        )

    def invoke(self, *args: P.args, **kwargs: P.kwargs) -> T_co:
        """Call the function; return at once.

        Arguments are checked against the signature and serialised here. An ``ObjectRef``
        among them is replaced by its value before the function starts.

        Returns:
            An ``ObjectRef``; a list of them when ``return_nums`` is above 1; None when it is 0.
            Of a generator function an ``ObjectRefGenerator``, which gives references while it runs.

        Raises:
            TypeError: the arguments do not fit the signature, or cannot be pickled.
            RuntimeError: ``yr.init`` was not called.
            YRValueError: (1001) an option is out of range or not supported.
        """
        # Each proxy has its own, made by _make_invoke, which callers find first; this one documents it.
        return self.__dict__["invoke"](*args, **kwargs)  # type: ignore[no-any-return]

    def invoke_direct(self, *args: P.args, **kwargs: P.kwargs) -> T_co:
        """Call the function like :meth:`invoke`, as a direct call.

        Serialised arguments, and results, may have 100 MiB in all; more is refused with code 1001.

        Returns:
            What :meth:`invoke` returns, with an ``ObjectRefDirect`` in the place of each ``ObjectRef``.
        """
        self._expected().check(args, kwargs)
        binding = self._bind()
        return binding.runtime.invoke_direct(binding.target, args, kwargs, self.return_nums)  # type: ignore[no-any-return]

    def options(self, invoke_options: InvokeOptions = _NOT_GIVEN, **changes: Any) -> FunctionProxy[P, T_co]:
        """The function with other options.

        With keywords it is :meth:`with_options`; the copy begins with ``invoke_options`` if those are given.
        If the function reads a large global, each copy serializes it again.

        Before edition 0.5, an ``InvokeOptions`` alone sets the options of this and every later call, for all callers.

        Raises:
            TypeError: a keyword is not an option.
            TypeError, ValueError: see ``InvokeOptions.check_options_valid`` and ``check_options_range``.
        """
        if changes or invoke_options is _NOT_GIVEN:
            base = self.invoke_options if invoke_options is _NOT_GIVEN else invoke_options
            if type(base) is not InvokeOptions:
                base = _checked_options(base)
            if self._reads is None or self._reads.changed():
                self._reads = global_runtime.code.reads(self.__original_func__)
            if core.current() is not None and (self._reads is None or self._reads.complete):
                return self._variant(base, changes)
            other: FunctionProxy[Any, Any] = self._copy(base, changes)
            other._codes = {}  # Released programs rely on each copy seeing the current contents of large globals.
            return other
        if _edition.has(Rule.OPTIONS_COPY):
            copied = self._variant(_checked_options(invoke_options), {})
            if self._group_size:
                copied.set_function_group_size(self._group_size)
            return copied
        if invoke_options is self.invoke_options and self._is_bound_to(invoke_options):
            return self
        checked = _checked_options(invoke_options)
        checked.check_options_range()
        if checked is self.invoke_options and _options.placement(checked) != self._placement:
            self._binding = _UNBOUND
        if Rule.OPTIONS_COPY not in _edition.met and checked != self.invoke_options:
            name = getattr(self, "__name__", "function")
            _edition.notice(Rule.OPTIONS_COPY, f"{name}.options(...) has changed the function for all later calls")
        self.invoke_options = checked
        return self

    def _is_bound_to(self, options: InvokeOptions) -> bool:
        binding = self._binding
        same = binding.options is options and binding.edition == options._edition
        return same and _options.placement(options) == self._placement

    @overload
    def with_options(self, *, return_nums: int, **changes: Any) -> FunctionProxy[P, Any]: ...
    @overload
    def with_options(self, **changes: Any) -> FunctionProxy[P, T_co]: ...
    def with_options(self, **changes: Any) -> FunctionProxy:
        """Return a copy of the function with other options: ``train.with_options(gpu=1).invoke(data)``.

        The keywords are the fields of ``InvokeOptions``, and ``return_nums``. Repeating them in a loop is cheap.

        Raises:
            TypeError: a keyword is not an option.
            TypeError, ValueError: an option has the wrong type or value.
        """
        return self._variant(self.invoke_options, changes)

    def _variant(self, base: InvokeOptions, changes: dict[str, Any]) -> FunctionProxy[Any, Any]:
        """hot: return a copy that shares the checks, the code and the definition of earlier equal copies."""
        variants = self._variants
        key: Any = tuple(changes.items())
        try:
            known = variants.get(key)
        except TypeError:  # a value is not hashable
            key = repr(key)
            known = variants.get(key)
        try:
            state = changes, self.urn, self.return_nums, _state_of(base)
        except AttributeError:  # one of the nested options is None
            return self._copy(base, changes)
        if known is None or known[0] is not base or known[1] != state:
            shared = self._copy(base, changes)
            if len(variants) >= MAX_VARIANTS:
                variants.clear()
            attributes = {name: value for name, value in vars(shared).items() if name in _LazyCopy.SHARED}
            known = variants[key] = base, copy.deepcopy(state), {**attributes, "_shared": shared}
        lazy = object.__new__(_LazyCopy)
        _set_attributes(lazy, known[2])
        return lazy

    def _copy(self, base: InvokeOptions, changes: dict[str, Any]) -> FunctionProxy:
        changes = dict(changes)
        return_nums = check_return_nums(changes.pop("return_nums", self.return_nums))
        other = self.create_opts_wrapper(_keywords.applied(base, changes, "function"))
        other.urn, other.return_nums, other._codes = self.urn, return_nums, self._codes
        return other

    def create_opts_wrapper(self, invoke_options: InvokeOptions) -> FunctionProxy:
        """A proxy of the same function with options of its own; this one keeps its."""
        return FunctionProxy(
            self.__original_func__, _checked_options(invoke_options), self.return_nums, self._initializer
        )

    def set_urn(self, urn: str) -> FunctionProxy:
        """Name the registered function whose code path and environment the workers of this one have.

        Raises:
            ValueError: not seven parts with colons between them.
        """
        if len(urn.split(":")) != 7:
            raise ValueError(f"invalid function id {urn}")
        self.urn = urn
        self._binding = _UNBOUND
        return self

    def set_function_group_size(self, group_size: int) -> FunctionProxy:
        """Have each later ``invoke`` call the function ``group_size`` times, as a function group.

        The options of the members are ``InvokeOptions.function_group_options``; as long as those name no bundle size,
        and with 0, the function is called once. See ``yr.create_function_group``.
        """
        single = _make_invoke(self, self.__original_func__)

        @functools.wraps(single)
        def invoke(*args: Any, **kwargs: Any) -> Any:
            options = self.invoke_options.function_group_options
            if not function_group_enabled(options, group_size):
                return single(*args, **kwargs)
            return _members.call(self, tuple(args or ()), group_size, options)

        self._group_size = group_size
        self.__dict__["invoke"] = invoke if group_size else single
        return self

    def get_original_func(self) -> Callable[..., Any]:
        """The function that was decorated."""
        return self.__original_func__

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        """Refuse: a decorated function is called with ``.invoke()``."""
        raise RuntimeError("invoke function cannot be called directly")

    def __repr__(self) -> str:
        return f"<yr function {_code.name_of(self.__original_func__)}>"

    # Pickled as an empty proxy plus state, so that a function which refers to its own proxy can be pickled.
    def __reduce__(self) -> tuple[Any, ...]:
        state = {
            "function": self.__original_func__,
            "invoke_options": self.invoke_options,
            "return_nums": self.return_nums,
            "initializer": self._initializer,
            "urn": self.urn,
        }
        return FunctionProxy.__new__, (FunctionProxy,), state

    def __setstate__(self, state: dict[str, Any]) -> None:
        function = state["function"]
        self.__original_func__ = function
        self.invoke_options = state["invoke_options"]
        self.return_nums = state["return_nums"]
        self.urn = state.get("urn", "")
        self._initializer = state["initializer"]
        self._binding = _UNBOUND
        self._placement: tuple[Any, ...] = ()  # what the options of the binding say about it
        self._codes: dict[bool, tuple[Runtime, Code, Reads | None]] = {}  # by skip_serialize; shared with copies
        self._reads = None
        # keywords -> the options that they were applied to, the state of both, and the attributes of a _LazyCopy
        self._variants: dict[Any, tuple[InvokeOptions, Any, dict[str, Any]]] = {}
        self._arguments: _signature.Arguments | None = None
        # While a cycle is being unpickled the function has no name yet; its own attributes come later.
        self.__dict__["invoke"] = _make_invoke(self, function)
        self.__dict__.update({name: getattr(function, name) for name in _NAMING if hasattr(function, name)})

    @property
    def sig(self) -> inspect.Signature | None:
        """The function's signature, as ``inspect`` shows it."""
        try:
            return deferred.signature(self.__original_func__)
        except (TypeError, ValueError):
            return None

    @property
    def function_descriptor(self) -> FunctionDescriptor:
        """Where the function was defined."""
        function = self.__original_func__
        return FunctionDescriptor(function.__module__, function.__qualname__)

    def _expected(self) -> _signature.Arguments:
        if self._arguments is None:
            self._arguments = _signature.of(self.__original_func__)
        return self._arguments

    def _bind(self) -> _Binding:
        """Make this function known to the runtime of this round."""
        runtime = global_runtime.runtime_for_invoke()
        function, options = self.__original_func__, self.invoke_options
        _refuse_coroutines(function)
        edition, contents = _options.reading(options)
        self._placement = copy.deepcopy(_options.placement(options))
        wire = global_runtime.options.for_function(options)
        if self.urn:
            wire["function"] = self.urn
        if self._initializer is not None:
            wire["initializer"] = global_runtime.code.encode_initializer(self._initializer, function)
        known = self._codes.get(options.skip_serialize)
        if known is None or known[0] is not runtime or (known[2] and known[2].changed()):
            reads = global_runtime.code.reads(function)
            code = global_runtime.code.encode(function, options.skip_serialize)
            known = self._codes[options.skip_serialize] = runtime, code, reads
        call = runtime.invoke
        yields = inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function)
        tail = _call_options.item_tail(yields, options.retry_items, options.max_items_ahead)
        if yields:
            call = functools.partial(runtime.generate, tail=tail)
        elif options.bypass_datasystem or global_runtime.bypasses():
            call = runtime.invoke_direct
        elif options.trace_id:
            call = functools.partial(runtime.invoke_traced, options.trace_id.encode())
        changed = known[2].changed if known[2] else None
        self._binding = _Binding(runtime, runtime.define(known[1], wire), options, edition, contents, call, changed)
        return self._binding


StatelessFunction = FunctionProxy
_set_attributes = vars(FunctionProxy)["__dict__"].__set__  # replaces the dict without calling __setattr__


class _LazyCopy(FunctionProxy):
    """A result of ``with_options``, which calls through a proxy that all equal copies share, as they do its dict.

    A program may change a copy without affecting the others. So any other use turns it into a proxy of its own.
    """

    SHARED = frozenset(("invoke", "__original_func__", *_NAMING))
    _shared: FunctionProxy

    def _separate(self) -> None:
        shared = self._shared
        _set_attributes(self, {**vars(self), **vars(shared._copy(shared.invoke_options, {}))})
        self.__dict__["invoke"] = _make_invoke(self, self.__original_func__)
        object.__setattr__(self, "__class__", FunctionProxy)

    def __getattr__(self, name: str) -> Any:
        _LazyCopy._separate(self)
        return getattr(self, name)

    def __setattr__(self, name: str, value: Any) -> None:
        _LazyCopy._separate(self)
        setattr(self, name, value)

    def set_function_group_size(self, group_size: int) -> FunctionProxy:
        _LazyCopy._separate(self)
        return self.set_function_group_size(group_size)


def _make_invoke(proxy: FunctionProxy, function: Callable[..., Any]) -> Callable[..., Any]:
    current, contents_of = core.current, _options.contents
    least = most = -1  # unknown until the first call; then the bounds of a call that needs no binding

    # hot: adds less than a microsecond to Runtime.invoke
    @functools.wraps(function)
    def invoke(*args: Any, **kwargs: Any) -> Any:
        nonlocal least, most
        if kwargs or not least <= len(args) <= most:
            expected = proxy._expected()
            least, most = expected.least, expected.most
            if kwargs or not least <= len(args) <= most:
                expected.check(args, kwargs)
        runtime, target, options, edition, contents, call, changed = proxy._binding
        if (
            current() is not runtime
            or proxy.invoke_options is not options
            or options._edition != edition
            or contents_of(options) != contents
            or (changed is not None and changed())
        ):
            _, target, *_, call, _ = proxy._bind()
        return call(target, args, kwargs, proxy.return_nums)

    return invoke


@overload
def invoke(function: Callable[P, NoReturn]) -> FunctionProxy[P, Any]: ...
@overload
def invoke(  # type: ignore[overload-overlap]
    function: Callable[P, Iterator[T] | AsyncIterator[T]],
) -> FunctionProxy[P, ObjectRefGenerator[T]]: ...
@overload
def invoke(function: Callable[P, T]) -> FunctionProxy[P, ObjectRef[T]]: ...


@overload
def invoke(
    *,
    invoke_options: InvokeOptions | None = None,
    return_nums: Literal[1] | None = None,
    initializer: Callable[[], Any] | None = None,
    **keywords: Any,
) -> _Decorator: ...


@overload
def invoke(
    *,
    invoke_options: InvokeOptions | None = None,
    return_nums: int | None = None,
    initializer: Callable[[], Any] | None = None,
    **keywords: Any,
) -> Callable[[Callable[P, Any]], FunctionProxy[P, Any]]: ...


def invoke(
    function: Any = None,
    *,
    invoke_options: InvokeOptions | None = None,
    return_nums: int | None = None,
    initializer: Callable[[], Any] | None = None,
    **keywords: Any,
) -> Any:
    """Make a function one that runs in the cluster: ``@yr.invoke`` or ``@yr.invoke(...)``.

    May be used before ``yr.init``. Each field of ``yr.InvokeOptions`` is also a keyword.
    An unknown keyword gets a warning.

    Args:
        function: a function, or what calls one: a cached or partial function, a method, an object with ``__call__``.
        invoke_options: resources and limits of its calls, see ``yr.InvokeOptions``.
        return_nums: how many values a call gives, 0 to 10 000; 1 unless given.
        initializer: called without arguments, once in each new worker, before the first call.

    Raises:
        RuntimeError: not a function, or ``return_nums`` out of range.
        TypeError: ``return_nums`` is not an int.

    Example:
        @yr.invoke(return_nums=2)
        def divide(a, b):
            return a // b, a % b

        quotient, remainder = yr.get(divide.invoke(7, 2))
    """

    def decorate(target: Any) -> FunctionProxy:
        options = _keywords.of_decorator(_checked_options(invoke_options), keywords, "function")
        return FunctionProxy(_function_of(target), options, return_nums, initializer)

    return decorate if function is None else decorate(function)


def _function_of(target: Any) -> Callable[..., Any]:
    if inspect.isfunction(target):
        return target  # type: ignore[no-any-return]
    kinds = functools.partial, types.MethodType, functools._lru_cache_wrapper
    if not isinstance(target, kinds) and not _has_call(target):
        raise RuntimeError("@yr.invoke decorator must be applied to a function")

    def call(*args: Any, **kwargs: Any) -> Any:
        return target(*args, **kwargs)

    named = target.func if isinstance(target, functools.partial) else target
    functools.update_wrapper(call, named if hasattr(named, "__name__") else type(named), updated=())
    call.__signature__ = _signature.of(target).signature  # type: ignore[attr-defined]
    return call


def _has_call(target: Any) -> bool:
    """Whether it is an object of a class whose author made its objects callable."""
    call = inspect.getattr_static(type(target), "__call__", None)
    return inspect.isfunction(call) and not isinstance(target, (type, FunctionProxy))


def check_return_nums(value: Any) -> int:
    """The number of values of a call; None is 1.

    Raises:
        TypeError: not an int.
        RuntimeError: outside 0 to 10 000.
    """
    if value is None:
        return 1
    if not isinstance(value, int):
        raise TypeError(f"invalid return_nums type, actual: {type(value)}, expect: {int}")
    if not 0 <= value <= MAX_RETURNS:
        raise RuntimeError(f"invalid return_nums: {value}, should be an integer between 0 and {MAX_RETURNS}")
    return value


def _checked_options(options: Any) -> InvokeOptions:
    if options is None:
        return InvokeOptions()
    if not isinstance(options, InvokeOptions):
        raise TypeError(f"invalid type for 'invoke_options', actual: {type(options)}, expect: {InvokeOptions}")
    options.check_options_valid()
    return options


def _checked_initializer(initializer: Any) -> Any:
    if initializer is not None and not callable(initializer):
        raise TypeError(f"invalid initializer, actual: {type(initializer)}, expect: a callable")
    return initializer


def _refuse_coroutines(function: Callable[..., Any]) -> None:
    if inspect.iscoroutinefunction(function):
        raise YRRuntimeError(
            code=ErrorCode.ERR_INCORRECT_FUNCTION_USAGE,
            message=f"{function.__qualname__} is a coroutine function; only methods of instances may be. "
            "Call asyncio.run inside a plain function",
        )
