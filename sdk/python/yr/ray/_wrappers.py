"""The functions and classes that workers run in place of the user's own."""

from __future__ import annotations

import atexit
import inspect
import os
import sys
import types
from typing import Any, Callable, NoReturn

from yr import apis, worker
from yr.ray import _names, _options, _pending, _session, _streaming, cloudpickle
from yr.ray._base_exceptions import is_user_error
from yr.ray._collected import collected
from yr.ray._errors import ConstructorError
from yr.ray._exit_hook import constructed, exits_in_constructor, register_actor, run_exit_hook
from yr.ray._strict import is_strict

METHOD_OPTIONS = "__ray_method_options__"  # the attribute in which @ray.method keeps its keywords
# A handle from get_actor knows only the names of methods, so a method's defaults are kept in companion methods.
# Their names are these prefixes, followed by the method's name.
ADAPTER = "__ray_adapt__"  # __ray_adapt__ with the method's number of results and concurrency group
ADAPTED = "__ray_adapted__"  # the method with its default options, if those need __ray_adapt__
_RETRIES = "__ray_retries__"  # never called; the name ends with "=" and the method's max_task_retries
CALL_SETTINGS = "_yr_settings"  # a further keyword of each task, with the arguments of _Task.prepare

_constructors: list[Any] = []  # the coroutine of an `async def __init__`, until the actor's event loop awaits it


def is_generator(function: Any) -> bool:
    """Return whether a function yields."""
    return inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function)


def _copy_interface(source: Any, wrapper: Any, *keywords: str) -> Any:
    """Give a wrapper the source's name and parameters. Annotations and default values need not be picklable."""
    for name in ("__module__", "__name__", "__qualname__"):
        setattr(wrapper, name, getattr(source, name, None) or getattr(wrapper, name))
    wrapper.__annotations__ = {}
    try:
        parameters = inspect.signature(source, follow_wrapped=False).parameters.values()
    except (TypeError, ValueError, NameError):  # a built-in, or an annotation that cannot be evaluated
        parameters = inspect.signature(lambda *args, **kwargs: None).parameters.values()
    plain = [p.replace(annotation=p.empty, default=p.empty if p.default is p.empty else None) for p in parameters]
    plain += [inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY, default=None) for name in keywords]
    wrapper.__signature__ = inspect.Signature(sorted(plain, key=lambda p: p.kind))
    return wrapper


class _Task:
    """Holds a task's function.

    yr pickles a function again when its globals change, but does not look into an object with a ``__reduce__``.
    So the function keeps the globals of its first call, as in Ray.
    """

    def __init__(self, function: Callable[..., Any], collects: tuple[Any, ...], max_calls: int) -> None:
        self._function, self._collects, self._max_calls = function, collects, max_calls
        self._calls = 0
        self.run = self._run if collects or max_calls else function

    def prepare(self, name: str | None, variables: dict[str, str]) -> None:
        """Give the running call a name, and its process defaults for some environment variables."""
        _names.announce(name)
        for variable, value in variables.items():
            os.environ.setdefault(variable, value)

    def _run(self, /, *args: Any, **kwargs: Any) -> Any:
        self._calls += 1
        if self._calls == self._max_calls:
            worker.retire()
        result = self._function(*args, **kwargs)
        return collected(result, *self._collects) if self._collects else result

    def __reduce__(self) -> tuple[Any, ...]:
        return _Task, (self._function, self._collects, self._max_calls)


def task_function(function: Callable[..., Any], collects: tuple[Any, ...], max_calls: int) -> Any:
    """Wrap a task. A generator streams its items unless ``collects`` has the further arguments of ``collected``."""
    cloudpickle.check_captured(function)
    task = _Task(function, collects, max_calls)

    # These use no globals and no closure, which yr would check for changes at every call.
    def call(*args: Any, _yr_task: _Task = task, _yr_settings: Any = None, **kwargs: Any) -> Any:
        if _yr_settings:
            _yr_task.prepare(*_yr_settings)
        return _yr_task.run(*args, **kwargs)

    def stream(*args: Any, _yr_task: _Task = task, _yr_settings: Any = None, **kwargs: Any) -> Any:
        if _yr_settings:
            _yr_task.prepare(*_yr_settings)
        yield from _yr_task.run(*args, **kwargs)

    return _copy_interface(function, stream if is_generator(function) and not collects else call, CALL_SETTINGS)


def exit_actor() -> NoReturn:
    """End the actor that calls this, without a restart. Its unfinished calls fail with ``ActorDiedError``."""
    if not _session.ensure().is_actor:
        raise TypeError("exit_actor was called outside of an actor; a task ends by returning")
    atexit.register(run_exit_hook)
    if is_strict():
        worker.exit_after_call()
    if is_strict() and not constructed.is_set():
        exits_in_constructor.set()
    else:
        apis.exit()
    sys.exit(0)


class _ActorMethods:
    """The methods that every actor has."""

    __slots__ = ()

    def __ray_ready__(self) -> bool:
        return True

    def __ray_call__(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        return function(self, *args, **kwargs)

    def __ray_terminate__(self) -> None:
        exit_actor()

    def __yr_shutdown__(self, grace_seconds: int) -> None:
        run_exit_hook()

    def __yr_async_init__(self) -> Any:  # `async def` would make every actor an async one
        return _await_constructor(self)

    def __ray_adapt__(self, name: str, options: dict[str, Any], /, *args: Any, **kwargs: Any) -> Any:
        """Call a method with options that yr's methods lack: a name, retries after exceptions, and collected items."""
        method = inspect.getattr_static(type(self), name)  # an attribute of the actor may hide it
        if hasattr(method, "__get__"):
            method = method.__get__(self, type(self))
        options = {**getattr(method, METHOD_OPTIONS, {}), **options}
        _names.announce(options.get("name"), name)
        if inspect.iscoroutinefunction(method):
            return _retry_coroutine(lambda: method(*args, **kwargs), options)
        retries = 0
        while True:
            retried = _retried_errors(options, retries)
            try:
                return collected(method(*args, **kwargs), options.get("num_returns"), bool(retried))
            except retried:
                retries += 1


async def _retry_coroutine(start: Callable[[], Any], options: dict[str, Any]) -> Any:
    retries = 0
    while True:
        try:
            return await start()
        except _retried_errors(options, retries):
            retries += 1


def _retried_errors(options: dict[str, Any], retries: int) -> tuple[type[Exception], ...]:
    limit = options.get("max_task_retries", _session.ensure().max_task_retries)
    return _options.retry_on(options) if options.get("retry_exceptions") and retries != limit else ()


def needs_adapter(generator: bool, options: dict[str, Any]) -> bool:
    """Return whether a method with these options must be called through ``__ray_adapt__``."""
    num_returns = options.get("num_returns")
    if generator and num_returns in (None, "streaming"):
        return False
    if num_returns == "streaming":
        raise ValueError('num_returns="streaming" needs a method that yields')
    return generator or num_returns == "dynamic" or bool(options.get("retry_exceptions"))


def method_fields(options: dict[str, Any]) -> dict[str, Any]:
    """Return the keywords of ``yr.method`` for the options of a method."""
    fields = {"return_nums": options["num_returns"]} if isinstance(options.get("num_returns"), int) else {}
    if "concurrency_group" in options:
        fields["concurrency_group"] = options["concurrency_group"]
    return fields


def actor_class(user_class: Any, max_pending_calls: int, groups: tuple[str, ...]) -> type:
    """Return the subclass whose instances are the actors of a class. ``groups`` have their own event loops."""
    cloudpickle.check_captured(user_class)

    def construct(self: Any, /, *args: Any, **kwargs: Any) -> None:
        try:
            started = user_class.__init__(self, *args, **kwargs)
            if started is not None and worker.is_async():
                _defer_constructor(started)
                return
            if started is not None:
                _run_on_new_loop(started)
        except BaseException as e:
            if not is_user_error(e):
                raise
            raise ConstructorError(e) from e
        register_actor(self)

    constructor = (lambda self: None) if user_class.__init__ is object.__init__ else user_class.__init__
    members = {name: getattr(user_class, name) for name in ("__module__", "__qualname__", "__doc__")}
    members.update(__init__=_copy_interface(constructor, construct))
    members.update(dict.fromkeys(_pending.declaring_names(max_pending_calls), _ActorMethods.__ray_ready__))
    members.update(_group_adapters("", {}, groups))
    for name in dir(user_class):
        method = inspect.getattr_static(user_class, name, None)
        options = vars(method).get(METHOD_OPTIONS) if inspect.isfunction(method) else None
        if is_generator(function := getattr(method, "__func__", method)):
            members.update(_streaming_companions(name, function))
        if options:
            with_defaults = apis.method(**method_fields(options))
            members[ADAPTER + name] = with_defaults(_adapter())
            members.update(_group_adapters(name, options, groups))
            if "max_task_retries" in options:
                members[f"{_RETRIES}{name}={options['max_task_retries']}"] = _ActorMethods.__ray_ready__
            if needs_adapter(is_generator(method), options):
                members[ADAPTED + name] = with_defaults(_copy_interface(method, _adapter(name, {})))
    return types.new_class(user_class.__name__, (user_class, _ActorMethods), exec_body=lambda ns: ns.update(members))


def _group_adapters(name: str, options: dict[str, Any], groups: tuple[str, ...]) -> dict[str, Any]:
    """Return an adapter in each concurrency group, because a worker chooses the event loop by the method's name."""
    return {
        f"{ADAPTER}{name}@{group}": apis.method(**method_fields({**options, "concurrency_group": group}))(_adapter())
        for group in groups
    }


def _streaming_companions(name: str, method: Any) -> dict[str, Any]:
    defaults = getattr(method, METHOD_OPTIONS, {})
    retrying = _streaming.retrying(name, method, lambda given, n: _retried_errors({**defaults, **given}, n))
    companions = dict.fromkeys(_streaming.declaring_names(name, defaults), _ActorMethods.__ray_ready__)
    return {**companions, _streaming.RETRYING + name: apis.method(**method_fields(defaults))(retrying)}


def declared_retries(method_names: list[str], name: str) -> dict[str, int]:
    """Return the option ``max_task_retries`` of a method's decorator, given the names of all the actor's methods."""
    for companion in method_names:
        if companion.startswith(f"{_RETRIES}{name}="):
            return {"max_task_retries": int(companion.rpartition("=")[2])}
    return {}


def _defer_constructor(constructor: Any) -> None:
    """Keep a constructor for the event loop. The caller is pickled by value, and would get a copy of the list."""
    _constructors.append(constructor)


async def _await_constructor(actor: Any) -> None:
    if _constructors:
        try:
            await _constructors.pop()
        except BaseException as e:
            if not is_user_error(e):
                raise
            raise ConstructorError(e) from e
        register_actor(actor)


def _run_on_new_loop(constructor: Any) -> None:
    """Run the ``async def __init__`` of an actor that has no other async method. Its methods may use the loop again."""
    import asyncio

    loop = asyncio.new_event_loop()
    asyncio.set_event_loop(loop)
    loop.run_until_complete(constructor)


def _adapter(*first: Any) -> Callable[..., Any]:
    def call(self: _ActorMethods, /, *args: Any, **kwargs: Any) -> Any:
        return self.__ray_adapt__(*first, *args, **kwargs)

    return call
