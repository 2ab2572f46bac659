"""The methods of instances: the decorator ``@yr.method``, and the proxy that calls a method through a handle."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Literal, NoReturn, overload

from yr._core.protocol.wire import MAX_METHOD, TAG_GROUP, TAG_MAX_ATTEMPTS, TAG_RETRY_ITEMS, U32
from yr._core.services import runtime as core
from yr._programs import call_options as _call_options, options as _options
from yr.config import InvokeOptions
from yr.decorator import _keywords
from yr.decorator._descriptor import CONCURRENCY_GROUP, RETURN_NUMS, Method
from yr.decorator.function_proxy import _checked_options, check_return_nums

if TYPE_CHECKING:
    from typing import Protocol

    from yr.decorator._descriptor import ClassDescriptor
    from yr.decorator._typed import ManyResultsDecorator, MethodDecorator

    class _Handle(Protocol):
        """What a method needs of its instance's handle."""

        _descriptor: ClassDescriptor
        _runtime: core.Runtime | None
        _target: int
        _active: bool

        def _bind(self) -> core.Runtime: ...


class MethodProxy:
    """A method of an instance; ``handle.name`` gives one."""

    _tail: dict[int, Any] | None = None  # what with_options has chosen, as fields of a CALL

    def __init__(self, handle: _Handle, method: Method, direct: bool = False) -> None:
        self._handle = handle
        self._method = method
        self._name = method.name.encode()
        if len(self._name) > MAX_METHOD:
            raise ValueError(f"the name of method {method.name:.40}... has more than {MAX_METHOD} bytes; shorten it")
        self._arguments = method.arguments
        self._return_nums = method.return_nums
        self._direct = direct
        self.__name__, self.__doc__ = method.name, handle._descriptor.docstrings.get(method.name)
        # It is not Runtime.invoke that calls it.
        self._special = direct or method.generator or handle._descriptor.target_language != "python"

    # hot: adds less than a microsecond to Runtime.invoke
    def invoke(self, *args: Any, **kwargs: Any) -> Any:
        """Call the method; return at once.

        Returns:
            An ``ObjectRef``; a list of them when the method's ``return_nums`` is above 1; None
            when it is 0. Of a generator method an ``ObjectRefGenerator``.

        Raises:
            TypeError: the arguments do not fit the signature, or cannot be pickled.
            RuntimeError: the handle was terminated, or ``yr.init`` was not called.
        """
        handle = self._handle
        expected = self._arguments
        if kwargs or not expected.least <= len(args) <= expected.most:
            expected.check(args, kwargs)
        runtime = core.current()
        if runtime is None or runtime is not handle._runtime or not handle._active or self._special:
            runtime = self._handle._bind()
            if self._special:
                if handle._descriptor.target_language != "python":
                    return runtime.invoke_portable(handle._target, args, kwargs, self._return_nums, self._name)
                call = handle._target, args, kwargs, self._return_nums, self._name
                if self._method.generator:
                    return runtime.generate(*call, self._tail)
                return runtime.invoke_with_tail(self._tail, self._direct, *call)
        return runtime.invoke(handle._target, args, kwargs, self._return_nums, self._name)

    def options(self, invoke_options: InvokeOptions | None = None, **changes: Any) -> MethodProxy:
        """Like :meth:`with_options`. Of an ``InvokeOptions`` only ``bypass_datasystem`` has an effect."""
        if invoke_options is not None:
            _keywords.check_for_method(_checked_options(invoke_options))
            changes.setdefault("bypass_datasystem", invoke_options.bypass_datasystem)
        return self.with_options(**changes)

    def with_options(
        self,
        *,
        return_nums: int | None = None,
        concurrency_group: str | None = None,
        method_retry_times: float | None = None,
        retry_items: bool | None = None,
        max_items_ahead: float | None = None,
        bypass_datasystem: bool = False,
    ) -> MethodProxy:
        """Return a copy of the method with other options. An instance's resources are fixed when it is created.

        Args:
            return_nums: how many values a call gives.
            concurrency_group: one of the instance's ``concurrency_groups``, instead of the method's own.
            method_retry_times: repeats after a crash, instead of the instance's number; ``math.inf`` has no limit.
            retry_items: repeat a generator even after it has yielded; see ``InvokeOptions``.
            max_items_ahead: the window of a generator; see ``InvokeOptions``.
            bypass_datasystem: make the calls direct ones.
        """
        other = MethodProxy(self._handle, self._method, self._direct or bool(bypass_datasystem))
        other._return_nums = self._return_nums if return_nums is None else check_return_nums(return_nums)
        other._tail = dict(self._tail or {})
        if concurrency_group is not None:
            _call_options.check_group_name(concurrency_group)
            other._tail[TAG_GROUP] = concurrency_group.encode()
        if method_retry_times is not None:
            other._tail[TAG_MAX_ATTEMPTS] = U32.pack(_options.method_attempts(method_retry_times, _options.CALL))
        if retry_items is False:
            other._tail.pop(TAG_RETRY_ITEMS, None)
        other._tail.update(_call_options.item_tail(self._method.generator, retry_items, max_items_ahead))
        if other._tail and self._handle._descriptor.target_language != "python":
            raise TypeError("a call's method_retry_times or concurrency_group is only for methods of Python classes")
        other._special |= bool(other._tail)
        return other

    @property
    def is_generator(self) -> bool:
        """Whether ``invoke`` returns an ``ObjectRefGenerator``."""
        return self._method.generator

    def invoke_direct(self, *args: Any, **kwargs: Any) -> Any:
        """Call the method like :meth:`invoke`, as a direct call; see ``FunctionProxy.invoke_direct``."""
        return self.with_options(bypass_datasystem=True).invoke(*args, **kwargs)

    def __call__(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Refuse: a method of a handle is called with ``.invoke()``."""
        raise RuntimeError(f"method {self._method.name} cannot be called directly, use .{self._method.name}.invoke()")

    def __repr__(self) -> str:
        return f"<yr method {self._method.name} of {self._handle!r}>"


@overload
def method(  # type: ignore[overload-overlap]
    *,
    return_nums: Literal[1] = 1,
    tensor_transport_target: str | None = None,
    enable_tensor_transport: bool | None = None,
    concurrency_group: Any = None,
) -> MethodDecorator: ...
@overload
def method(
    *,
    return_nums: int,
    tensor_transport_target: str | None = None,
    enable_tensor_transport: bool | None = None,
    concurrency_group: Any = None,
) -> ManyResultsDecorator: ...
def method(
    *,
    return_nums: int = 1,
    tensor_transport_target: str | None = None,
    enable_tensor_transport: bool | None = None,
    concurrency_group: Any = None,
) -> Any:
    """Say something about a method of a class decorated with ``@yr.instance``. Needs its parentheses.

    Args:
        return_nums: how many values a call gives, 0 to 10 000.
        tensor_transport_target: ``"npu"`` or None. Tensors travel by value.
        enable_tensor_transport: a bool or None. Tensors travel by value.
        concurrency_group: the one of the class's ``concurrency_groups`` in which the method's calls run.

    Raises:
        TypeError: an argument has the wrong type.

    Example:
        @yr.instance
        class Splitter:
            @yr.method(return_nums=2)
            def halves(self, items):
                return items[::2], items[1::2]
    """
    if not isinstance(return_nums, int):
        check_return_nums(return_nums)
    if tensor_transport_target not in (None, "npu"):
        raise TypeError(f"invalid tensor_transport_target: {tensor_transport_target!r}, expect 'npu' or None")
    if enable_tensor_transport is not None and not isinstance(enable_tensor_transport, bool):
        raise TypeError(f"invalid enable_tensor_transport, actual: {type(enable_tensor_transport)}, expect: {bool}")

    def mark(function: Any) -> Any:
        setattr(getattr(function, "__func__", function), RETURN_NUMS, return_nums)
        if concurrency_group is not None:
            setattr(getattr(function, "__func__", function), CONCURRENCY_GROUP, concurrency_group)
        return function

    return mark


# Pickles name the public module, which older releases have too.
MethodProxy.__module__ = method.__module__ = "yr.decorator.instance_proxy"
