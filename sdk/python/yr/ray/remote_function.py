"""Remote functions, on yr's functions."""

from __future__ import annotations

import copy
import functools
import inspect
import math
from types import GenericAlias
from typing import Any, Callable, NoReturn

import yr
from yr import object_ref
from yr.ray import _invocation, _options, _placement, _session, _streaming, _wrappers
from yr.ray._objects import ObjectRef, converted
from yr.ray._private import reconstructions
from yr.ray._unsupported import message

_DEFAULT_RETRIES = 3
_MAX_VARIANTS = 256  # results of options() that one function caches
_ONE_POLARS_THREAD = {"POLARS_MAX_THREADS": "1"}
_YrObjectRef = object_ref.ObjectRef


class RemoteFunction:
    """A function with ``@ray.remote``, or a variant of one with other options."""

    __class_getitem__ = classmethod(GenericAlias)  # type: ignore[var-annotated]
    _invoke: Callable[..., Any]

    def __init__(self, function: Callable[..., Any], options: dict[str, Any]) -> None:
        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            raise ValueError(f"the task {function.__qualname__} cannot be async; call asyncio.run in a plain function")
        self.__setstate__((function, _options.checked("tasks", options), {}))

    def remote(self, /, *args: Any, **kwargs: Any) -> Any:
        """hot: start a call, and return its reference, a list of references, or a generator."""
        if self._bound_to is not _session.current:
            self._bind()
        result = self._invoke(*args, **kwargs)
        if type(result) is _YrObjectRef:
            result.__class__ = ObjectRef
            return result
        return converted(result)

    def options(self, **options: Any) -> RemoteFunction:
        """Return the function with some options changed. This function keeps its own."""
        key = _options.cache_key(options)
        variant = self._variants.get(key)
        if variant is None:
            if "max_calls" in options:
                raise ValueError("max_calls can only be set in @ray.remote")
            variant = RemoteFunction(self._function, {**self._default_options, **_options.snapshot(options)})
            variant._proxies = self._proxies
            if len(self._variants) >= _MAX_VARIANTS:
                self._variants.clear()
            self._variants[key] = variant
        if "name" not in options or options["name"] == variant._default_options["name"]:
            return variant
        renamed = copy.copy(variant)  # Some programs name each call, which must not cost a conversion of the options.
        renamed._default_options = {**variant._default_options, **_options.checked("tasks", {"name": options["name"]})}
        renamed._proxies, renamed._converter = self._proxies, variant
        return renamed

    def _remote(self, args: Any = None, kwargs: Any = None, **options: Any) -> Any:
        return self.options(**options).remote(*(args or ()), **(kwargs or {}))

    def bind(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Refuse to build a graph."""
        raise NotImplementedError(message("ray.dag"))

    def _bind(self) -> None:
        """Make ``_invoke`` for the current session."""
        session, options = _session.ensure(), self._default_options
        variables = self._variables_set_by_call(session)
        converter = self._converter or self
        if converter._converted[0] is not session:
            converter._converted = session, self._convert({**options, "runtime_env": None} if variables else options)
        invoke = converter._converted[1]
        if options.get("name") or variables:
            invoke = functools.partial(invoke, **{_wrappers.CALL_SETTINGS: (options.get("name"), variables)})
        if labels := options.get("_labels"):
            invoke = reconstructions.labeled(invoke, labels)
        self._invoke = invoke
        self._bound_to: object = session

    def _variables_set_by_call(self, session: _session.Session) -> dict[str, str]:
        """Return the variables that replace the ``runtime_env`` of Ray Data's reducers.

        Data's mappers set the same variable in their shared workers. With an environment of their own, the reducers
        would need a second template, and would replace the mappers' workers at each stage.
        """
        is_of_data = str(self._function.__module__).startswith("ray.data._internal.")
        only_limits_threads = self._default_options.get("runtime_env") == {"env_vars": _ONE_POLARS_THREAD}
        is_inherited = _ONE_POLARS_THREAD.keys() & session.runtime_env.get("env_vars", {})
        return _ONE_POLARS_THREAD if is_of_data and only_limits_threads and not is_inherited else {}

    def _convert(self, options: dict[str, Any]) -> Any:
        """Return the ``invoke`` of yr's function with these options."""
        num_returns = options.get("num_returns")
        retries = _DEFAULT_RETRIES if options.get("max_retries") is None else options["max_retries"]
        streams = _wrappers.is_generator(self._function) and num_returns in (None, "streaming")
        calls = [
            self._proxy()
            .with_options(
                return_nums=num_returns if isinstance(num_returns, int) else 1,
                retry_times=math.inf if retries == -1 else retries,
                retry_on=_options.retry_on(options),
                **(_streaming.item_fields(options) if streams else {}),
                **fields,
            )
            .invoke
            for fields in _placement.alternatives(options, default_cpus=1)
        ]

        def in_turns(*args: Any, **kwargs: Any) -> Any:
            return calls[next(_placement.turns) % len(calls)](*args, **kwargs)

        return calls[0] if len(calls) == 1 else in_turns

    def _proxy(self) -> Any:
        """Return yr's function. Variants share it, so that the code is pickled and loaded once."""
        options, yields = self._default_options, _wrappers.is_generator(self._function)
        num_returns, max_calls = options.get("num_returns"), options.get("max_calls")
        if num_returns == "streaming" and not yields:
            raise ValueError('num_returns="streaming" needs a function that yields')
        if max_calls is None:
            max_calls = 1 if options.get("num_gpus") else 0  # only the end of a process frees all of a GPU's memory
        collects = num_returns == "dynamic" or (yields and isinstance(num_returns, int))
        key = (num_returns, bool(options.get("retry_exceptions"))) if collects else (), max_calls
        if key not in self._proxies:
            self._proxies[key] = yr.invoke(_wrappers.task_function(self._function, *key))
        return self._proxies[key]

    def __call__(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Refuse a direct call."""
        raise TypeError(f"a remote function cannot be called directly; use {self._function.__name__}.remote()")

    def __getstate__(self) -> tuple[Any, ...]:
        return self._function, self._default_options, dict(self._proxies)

    def __setstate__(self, state: tuple[Any, dict[str, Any], dict[tuple[Any, int], Any]]) -> None:
        self._function, self._default_options, self._proxies = state
        self.__name__, self.__doc__ = self._function.__name__, self._function.__doc__
        self._variants: dict[Any, RemoteFunction] = {}
        self._bound_to = False  # the session that _invoke was made for
        self._converted: tuple[Any, Any] = None, None  # a session, and the result of _convert for it
        self._converter: RemoteFunction | None = None  # a variant with another name, whose _converted this one uses
        if decorator := _invocation.of_function(self._function):
            vars(self)["remote"] = _invocation.decorated(self.remote, decorator)
