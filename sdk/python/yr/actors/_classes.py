"""Declares classes of actors, and registers them with the cluster."""

from __future__ import annotations

import base64
import contextlib
import inspect
import json
import sys
import typing
from collections.abc import Mapping
from datetime import timedelta
from typing import Any, Callable, ClassVar, Generic, TypeVar, cast

from yr._base import context as _context, units as _units
from yr._base.booleans import variable_is_on
from yr._core.encoding.code import Code
from yr._programs import (
    code as _code,
    job as _job,
    options as _options,
    runtime_env as _runtime_env,
    settings as _settings,
)
from yr._workloads import needs as _needs
from yr._workloads.tasks.steps import variables
from yr.config import Config

from . import _encoding, _hints, _node
from ._calls import Reference

Seconds = typing.Union[float, timedelta]
State = TypeVar("State")
Self = TypeVar("Self", bound="Actor[Any]")
Function = TypeVar("Function", bound=Callable[..., Any])

_DEFAULTS = {"processes": 1, "cpu": 300, "memory": 128}


class Actor(Generic[State]):
    """The base of a class of actors. ``Actor[X]`` begins with the state ``X()``; plain ``Actor`` with ``{}``.

    Every public method can be called. Only ``state`` lasts from one call to the next, and a method
    that raises leaves it as it was.

    A state may not hold classes other than those that the manual lists, or attributes that are not fields. Also refused
    are a value that its annotation would convert (a tuple in a ``list[int]``), keys that are equal in JSON (``1`` and
    ``"1"``), and records that their constructor or validators would change again. In plain JSON, keys are text and NaN
    is ``"NaN"``. An unknown field in an argument of plain JSON is an error.

    Attributes:
        snapshot_after: seconds that a change may stay unsaved; 0 saves it before the caller is answered.
        deactivate_after: seconds without a call after which the actor leaves its node's memory.
        message_attempts: how often a stored message is tried before it is a dead letter; 0 leaves it to the node (10).
    """

    snapshot_after: ClassVar[Seconds] = 0.0
    deactivate_after: ClassVar[Seconds] = 60.0
    message_attempts: ClassVar[int] = 0

    state: State
    _address: tuple[str, str]
    _checkpoint = False
    _yr_options: ClassVar[dict[str, Any]] = {}

    @classmethod
    def named(cls: type[Self], name: str) -> Self:
        """Return a reference to the actor of this name, without any request. It can be passed to functions."""
        return cast(Self, Reference(_node.qualified(cls.__name__), name, cls))

    @classmethod
    def migrate(cls, stored: Any) -> Any:
        """Override this to convert a state that an earlier class stored, and that no longer fits the annotations.

        It also gets a state with unknown fields, unless a class with the same ``migrate`` stored it. Return such a
        state unchanged to keep those fields. A migrated state is stored even if the method only reads.
        """
        return stored

    @property
    def name(self) -> str:
        """This actor's name."""
        return self._address[1]

    def checkpoint(self) -> None:
        """Have the state saved before this call is answered, whatever ``snapshot_after`` says."""
        self._checkpoint = True


def timer(*, every: Seconds) -> Callable[[Function], Function]:
    """Have a method called every so many seconds, from an actor's first call until it is deleted."""

    def mark(function: Function) -> Function:
        vars(function)["_yr_every"] = float(_units.seconds(every))
        return function

    return mark


def topic(name: str) -> Callable[[Function], Function]:
    """Have a method called with each value that is published, from an actor's first call until it is deleted."""
    if not isinstance(name, str):
        raise TypeError('a topic has a name: write @actors.topic("name")')

    def mark(function: Function) -> Function:
        vars(function).setdefault("_yr_topics", []).append(name)
        return function

    return mark


def options(
    *,
    cpu: float | None = None,
    memory: float | str | None = None,
    gpu: float | None = None,
    image: str | None = None,
    env: Mapping[str, str] | None = None,
    processes: int | None = None,
) -> Callable[[type[Self]], type[Self]]:
    """Give a class the options of ``register``. They also apply in an application, which registers nothing itself."""
    given = _checked_options(_needs.of(cpu, memory, gpu, image), env, processes)

    def mark(cls: type[Self]) -> type[Self]:
        cls._yr_options = {**options_of(cls), **given}
        return cls

    return mark


def options_of(cls: type[Actor[Any]]) -> dict[str, Any]:
    """Return what ``options`` has given a class or its bases."""
    return cls._yr_options


def _checked_options(given: dict[str, Any], env: Mapping[str, str] | None, processes: int | None) -> dict[str, Any]:
    if env is not None:
        given["env"] = _needs.variables(env)
    if processes is not None:
        given["processes"] = processes
    full = {**_DEFAULTS, **given}
    if not (1 <= full["processes"] <= 256 and 300 <= full["cpu"] <= 16000 and full["memory"] >= 128):
        raise ValueError("processes is 1 to 256, cpu 300 to 16000, and memory at least 128")
    return given


def state_of(cls: type) -> Any:
    """The ``X`` of ``Actor[X]``."""
    for ancestor in cls.__mro__:
        for base in vars(ancestor).get("__orig_bases__", ()):
            origin, arguments = typing.get_origin(base), typing.get_args(base)
            if origin is not None and issubclass(origin, Actor) and not isinstance(arguments[0], TypeVar):
                return arguments[0]
    return dict


def first_state(hint: Any) -> Any:
    """Return the state of a new actor."""
    return (typing.get_origin(hint) or hint)()


def methods(cls: type) -> dict[str, Any]:
    """Return the callable methods, by name."""
    found = {name: inspect.getattr_static(cls, name) for name in dir(cls) if not hasattr(Actor, name)}
    return {
        name: f
        for name, f in found.items()
        if inspect.isfunction(f) and (name[0] != "_" or hasattr(f, "_yr_every") or hasattr(f, "_yr_topics"))
    }


def register(
    *classes: type[Actor[Any]],
    runtime_env: dict[str, Any] | None = None,
    processes: int | None = None,
    cpu: float | None = None,
    memory: float | str | None = None,
    gpu: float | None = None,
    image: str | None = None,
    env: Mapping[str, str] | None = None,
) -> None:
    """Register classes with the cluster, replacing classes of the same names. Existing states are kept.

    A worker loads the classes first. In an application this does nothing, because the release has registered them.

    Args:
        classes: they share their processes.
        runtime_env: of these processes, as in ``yr.InvokeOptions``.
        processes: on each node, at most; by default 1. Each runs many actors, in threads.
        cpu: millicores of each; by default 300.
        memory: MB of each, or a size such as ``"2GiB"``; by default 128.
        gpu: GPUs of each.
        image: the image of the containers in which they run.
        env: their environment variables, which are stored encrypted.

    Raises:
        TypeError: a class cannot be one of actors.
        ValueError: a number is out of its range.
        ActorError: the cluster has refused, or the classes cannot be loaded there.
    """
    given = _checked_options(_needs.of(cpu, memory, gpu, image), env, processes)
    records: list[type] = []
    described = [describe(cls, records) for cls in classes]
    if _node.local:
        _node.local.register(classes, described)
        return
    if _context.application() or not classes:
        return
    needs, *others = [{**_DEFAULTS, **options_of(cls), **given} for cls in classes]
    if any(other != needs for other in others):
        raise ValueError("classes with different options cannot share their processes; register each by itself")
    if env := needs.pop("env", None):
        runtime_env = {**(runtime_env or {}), "env_vars": {**(runtime_env or {}).get("env_vars", {}), **env}}
    needs["env"] = variables.of_edition((runtime_env or {}).get("env_vars") or {})
    if image := needs.pop("image", None):
        runtime_env = {**(runtime_env or {}), "image": image}
    pickled = _pickle(classes, records)
    uploaded = _node.runtime().with_uploads(
        pickled, {"runtime_env": _job.runtime_env(_runtime_env.on_wire(runtime_env))}
    )
    _options.check_containers(set(runtime_env or ()))
    code = {
        "pickle": base64.b64encode(pickled.blob).decode(),
        "python": _job.interpreter(),
        "runtime": "python{}.{}".format(*sys.version_info),
        "runtime_env": json.loads(uploaded["runtime_env"] or "{}"),
        "paths": _job.code_paths(_settings.code_paths(Config())),
        "tenant": _node.runtime().tenant,
        **needs,
    }
    query = {} if variable_is_on("YR_SKIP_CODE_CHECK") else {"check": 1}
    _node.actor_request("PUT", (), _encoding.as_json({"code": code, "classes": described}), **query)


def describe(cls: Any, records: list[type]) -> dict[str, Any]:
    """Describe a class for the node. The dataclasses and models in its annotations are added to ``records``."""
    if not (isinstance(cls, type) and issubclass(cls, Actor)):
        raise TypeError(f"{cls!r:.80} is no class that derives from actors.Actor")
    if cls.__init__ is not Actor.__init__:
        raise TypeError(f"{cls.__name__} has an __init__, but an actor keeps only its state; give that its defaults")
    found, topics = methods(cls), dict[str, list[str]]()
    try:
        _hints.reachable(state_of(cls), records)
        _encoding.dump(state_of(cls), first_state(state_of(cls)), "state")
        for name, function in found.items():
            for hint in _hints.hints(function).values():
                _hints.reachable(hint, records)
            for subscribed in getattr(function, "_yr_topics", ()):
                topics.setdefault(subscribed, []).append(name)
    except (TypeError, NameError, ValueError) as e:
        text = "its state needs a default for every field, and its annotations must name what its module has"
        raise TypeError(f"{cls.__name__} cannot be registered ({e}): {text}") from None
    return {
        "name": cls.__name__,
        "actions": list(found),
        "timers": {name: f._yr_every for name, f in found.items() if hasattr(f, "_yr_every")},
        "topics": topics,
        "snapshot": _units.seconds(cls.snapshot_after),
        "idle": _units.seconds(cls.deactivate_after),
        "attempts": int(cls.message_attempts),
    }


def _pickle(classes: tuple[type, ...], records: list[type]) -> Code:
    """Pickle the classes and what they use of their modules by value, since other machines may lack the modules."""
    import cloudpickle

    def load() -> tuple[type, ...]:
        return classes

    vars(load)["records"] = records  # so that the host also gets subclasses that no method names

    with contextlib.ExitStack() as undo:
        for name in {cls.__module__ for cls in classes} - cloudpickle.list_registry_pickle_by_value():
            if name in sys.modules:
                cloudpickle.register_pickle_by_value(sys.modules[name])
                undo.callback(cloudpickle.unregister_pickle_by_value, sys.modules[name])
        return _code.encode(load)
