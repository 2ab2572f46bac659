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
import types
from dataclasses import dataclass, fields
from typing import Any, Callable, NamedTuple, overload

from yr import _code, _members, _options, _signature
from yr._core import deferred, runtime as core
from yr._core.code import Code
from yr._core.runtime import Runtime
from yr._reads import Reads
from yr.config import InvokeOptions, function_group_enabled
from yr.err_type import ErrorCode
from yr.exception import YRRuntimeError
from yr.runtime_holder import global_runtime

MAX_RETURNS = 100
_NOT_GIVEN: Any = object()  # None is taken: it stands for the default options
_OPTION_NAMES = frozenset(field.name for field in fields(InvokeOptions))
_COMMON_KEYWORDS = ("cpu", "memory", "gpu", "image", "env")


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


class FunctionProxy:
    """A function decorated with ``@yr.invoke``; ``StatelessFunction`` is the same class.

    Attributes:
        invoke_options: the options of every call through this proxy.
        return_nums: how many values a call gives.
        sig: the function's signature.
        function_descriptor: where the function was defined.
        cross_language_info: None; the function is Python.
    """

    cross_language_info = None
    __original_func__: Callable[..., Any]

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

    def invoke(self, *args: Any, **kwargs: Any) -> Any:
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
        return self.__dict__["invoke"](*args, **kwargs)

    def invoke_direct(self, *args: Any, **kwargs: Any) -> Any:
        """Call the function like :meth:`invoke`, as a direct call.

        Serialised arguments, and results, may have 100 MiB in all; more is refused with code 1001.

        Returns:
            What :meth:`invoke` returns, with an ``ObjectRefDirect`` in the place of each ``ObjectRef``.
        """
        self._expected().check(args, kwargs)
        binding = self._bind()
        return binding.runtime.invoke_direct(binding.target, args, kwargs, self.return_nums)

    def options(self, invoke_options: InvokeOptions = _NOT_GIVEN, **changes: Any) -> FunctionProxy:
        """The function with other options.

        With keywords, which are the fields of ``InvokeOptions``, the result is a copy, and this function
        keeps its options: ``train.options(gpu=1, memory=4096).invoke(data)``. The copy begins with
        ``invoke_options`` if those are given, and otherwise with this function's options.

        An ``InvokeOptions`` alone sets the options of this and every later call of the function, for all callers.

        Raises:
            TypeError: a keyword is not an option.
            TypeError, ValueError: see ``InvokeOptions.check_options_valid`` and ``check_options_range``.
        """
        if changes or invoke_options is _NOT_GIVEN:
            base = self.invoke_options if invoke_options is _NOT_GIVEN else _checked_options(invoke_options)
            other = self.create_opts_wrapper(_changed_options(base, changes))
            other.urn = self.urn
            return other
        checked = _checked_options(invoke_options)
        checked.check_options_range()
        if checked is self.invoke_options and _options.placement(checked) != self._placement:
            self._binding = _UNBOUND
        self.invoke_options = checked
        return self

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
        self._code: tuple[Runtime, Code, Reads | None] | None = None
        self._arguments: _signature.Arguments | None = None
        # While a cycle is being unpickled the function has no name yet; its own attributes come later.
        self.__dict__["invoke"] = _make_invoke(self, function)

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
        known = self._code
        if known is None or known[0] is not runtime or (known[2] and known[2].changed()):
            reads = global_runtime.code.reads(function)
            known = self._code = runtime, global_runtime.code.encode(function, options.skip_serialize), reads
        call = runtime.invoke
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            call = runtime.generate
        elif options.bypass_datasystem or global_runtime.bypasses():
            call = runtime.invoke_direct
        elif options.trace_id:
            call = functools.partial(runtime.invoke_traced, options.trace_id.encode())
        changed = known[2].changed if known[2] else None
        self._binding = _Binding(runtime, runtime.define(known[1], wire), options, edition, contents, call, changed)
        return self._binding


StatelessFunction = FunctionProxy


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
def invoke(function: Callable[..., Any]) -> FunctionProxy: ...


@overload
def invoke(
    *,
    invoke_options: InvokeOptions | None = None,
    return_nums: int | None = None,
    initializer: Callable[[], Any] | None = None,
    **keywords: Any,
) -> Callable[[Callable[..., Any]], FunctionProxy]: ...


def invoke(
    function: Any = None,
    *,
    invoke_options: InvokeOptions | None = None,
    return_nums: int | None = None,
    initializer: Callable[[], Any] | None = None,
    **keywords: Any,
) -> Any:
    """Make a function one that runs in the cluster: ``@yr.invoke`` or ``@yr.invoke(...)``.

    May be used before ``yr.init``. The keywords ``cpu``, ``memory``, ``gpu``, ``image`` and ``env`` set those fields
    of ``yr.InvokeOptions``. Other keywords are ignored, as openYuanrong ignores them.

    Args:
        function: a function, or what calls one: a cached or partial function, a method, an object with ``__call__``.
        invoke_options: resources and limits of its calls, see ``yr.InvokeOptions``.
        return_nums: how many values a call gives, 0 to 100; 1 unless given.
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
        options = with_common_keywords(invoke_options, keywords)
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
        RuntimeError: outside 0 to 100.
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


def _changed_options(base: InvokeOptions, changes: dict[str, Any]) -> InvokeOptions:
    """A checked copy of options with some fields replaced."""
    options = copy.deepcopy(base)
    for name, value in changes.items():
        if name not in _OPTION_NAMES:
            import difflib  # only a mistake pays for the import

            similar = difflib.get_close_matches(name.removeprefix("num_"), _OPTION_NAMES, n=1)
            advice = f"did you mean {similar[0]!r}?" if similar else "help(yr.InvokeOptions) lists them"
            raise TypeError(f"{name!r} is not an option; {advice}")
        setattr(options, name, value)
    options.check_options_valid()
    options.check_options_range()
    return options


def with_common_keywords(options: InvokeOptions | None, keywords: dict[str, Any]) -> InvokeOptions:
    """Apply the keywords that every kind of work takes to a copy of the options. Without any, nothing is copied."""
    given = {name: keywords[name] for name in _COMMON_KEYWORDS if keywords.get(name) is not None}
    return _changed_options(_checked_options(options), given) if given else _checked_options(options)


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
