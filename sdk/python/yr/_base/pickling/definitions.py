"""Pickles the program's own functions and classes by value. Stored pickles refer to the names in this module.

cloudpickle writes them. This module makes them behave in another process as they do in the first:

* A class is created once in each process, without running its definition again: it already has the effects of its
  metaclass, decorators and ``__init_subclass__``. The defining process's class is never overwritten.
* Functions that share a closure variable still share it.
* Locks and other per-process objects are created anew if they are globals or class attributes.
"""

from __future__ import annotations

import abc
import contextvars
import copyreg
import dataclasses
import enum
import functools
import importlib
import operator
import os
import sys
import threading
import types
import typing
import weakref
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Callable

from cloudpickle import Pickler, cloudpickle  # type: ignore[import-untyped]

from yr._base import deferred, lazy_imports
from yr._base.pickling.class_hash import UNSURE, hash_attributes
from yr._base.switching import RLock

_reduced = Pickler.reducer_override
_ids = cloudpickle._DYNAMIC_CLASS_TRACKER_BY_CLASS  # class that travelled by value -> its identity in every process
_classes = cloudpickle._DYNAMIC_CLASS_TRACKER_BY_ID

_making = RLock()
# The classes that another process defined, each with the hash of the attributes that it last arrived with.
_arrived: weakref.WeakKeyDictionary[type, int] = weakref.WeakKeyDictionary()

_HOOK = "__init_subclass__"
_EMPTY = types.CellType()
_PLAIN = (type, abc.ABCMeta)  # metaclasses that take a class as it is


def reducer_override(self: Any, obj: Any) -> Any:
    """Reduce ``obj`` for a cloudpickle pickler."""
    look_at(obj)
    if deferred.ACTIVE and isinstance(obj, types.FunctionType):
        if cloudpickle._should_pickle_by_reference(obj):
            return NotImplemented
        lazy_imports.resolve(obj.__globals__, cloudpickle._extract_code_globals(obj.__code__))
        lazy_imports.resolve_submodules(obj.__code__.co_names)
        obj = deferred.evaluated(obj)
    reduced = _reduced(self, obj)
    if type(reduced) is not tuple or len(reduced) != 6:
        return reduced  # not a definition, or pickled by reference
    return (_function if isinstance(obj, types.FunctionType) else _class)(obj, reduced, _Placeholders.of(self))


# --- modules that only this process has -------------------------------------------------------

_looked_at = {"__main__"}


def look_at(definition: Any) -> None:
    """Pickle a definition's whole module by value, if workers could not import that module by name.

    pytest's ``--import-mode=importlib`` creates such modules, and so does importing a file by its path.
    """
    name = getattr(definition, "__module__", None) or getattr(definition, "__name__", None)
    if type(name) is not str or name in _looked_at:
        return
    module = sys.modules.get(name)
    file = getattr(module, "__file__", None)
    if type(file) is str and file.endswith(".py"):
        package = name.partition(".")[0]
        everywhere = package in ("yr", "cloudpickle")
        if not everywhere and not any(_finds(finder, package) for finder in sys.meta_path):
            cloudpickle.register_pickle_by_value(module)
    _looked_at.add(name)  # not before: a signal handler may have raised in between


def _finds(finder: Any, name: str) -> bool:
    try:
        return finder.find_spec(name, None) is not None
    except (AttributeError, ImportError, LookupError, TypeError, ValueError):  # it does not expect this
        return False


# --- what every process has for itself --------------------------------------------------------


def _anew(make: Callable[[], Any]) -> Callable[[Any], tuple[Any, ...]]:
    return lambda obj: (make, ())


def _variable(variable: contextvars.ContextVar[Any]) -> tuple[Any, ...]:
    try:
        return _make_variable, (variable.name, contextvars.Context().run(variable.get))
    except LookupError:
        return _make_variable, (variable.name,)


def _make_variable(name: str, *default: Any) -> contextvars.ContextVar[Any]:
    return contextvars.ContextVar(name, default=default[0]) if default else contextvars.ContextVar(name)


OF_A_PROCESS: dict[type, Callable[[Any], tuple[Any, ...]]] = {
    type(threading.Lock()): _anew(threading.Lock),
    type(threading.RLock()): _anew(threading.RLock),
    threading.local: _anew(threading.local),
    weakref.WeakKeyDictionary: _anew(weakref.WeakKeyDictionary),
    weakref.WeakValueDictionary: _anew(weakref.WeakValueDictionary),
    contextvars.ContextVar: _variable,
    type(os.environ): lambda environ: (getattr, (os, "environ")) if environ is os.environ else environ.__reduce_ex__(4),
}


_BOUND = frozenset((types.BuiltinMethodType, types.MethodType))
_REPLACED = _BOUND.union(OF_A_PROCESS)


class _Placeholder:
    """Pickles as the result of a call."""

    __slots__ = ("_call", "_kept")

    def __init__(self, call: tuple[Any, ...], kept: Any) -> None:
        self._call = call
        self._kept = kept  # keeps the original alive, so that its id is not reused

    def __reduce__(self) -> tuple[Any, ...]:
        return self._call


class _Placeholders(dict[int, _Placeholder]):
    """The placeholders of one pickle. Each object has one placeholder, so shared objects stay shared."""

    @classmethod
    def of(cls, pickler: Any) -> _Placeholders:
        try:
            return pickler._placeholders  # type: ignore[no-any-return]
        except AttributeError:
            pickler._placeholders = cls()
            return pickler._placeholders  # type: ignore[no-any-return]

    def cell(self, cell: types.CellType) -> _Placeholder:
        """An empty cell."""
        return self._intern(cell, (types.CellType, ()))

    def each(self, values: dict[str, Any]) -> dict[str, Any]:
        """Return the values, with placeholders for per-process objects."""
        if _REPLACED.isdisjoint(map(type, values.values())):
            return values
        return {name: self.value(value) for name, value in values.items()}

    def value(self, value: Any) -> Any:
        """Return ``value`` or its placeholder."""
        if type(value) in _BOUND:
            owner = self.value(value.__self__)
            return value if owner is value.__self__ else self._intern(value, (getattr, (owner, value.__name__)))
        reduce = OF_A_PROCESS.get(type(value))
        return value if reduce is None else self._intern(value, reduce(value))

    def _intern(self, thing: Any, call: tuple[Any, ...]) -> _Placeholder:
        return self.setdefault(id(thing), _Placeholder(call, thing))


# --- functions ---------------------------------------------------------------------------------


def _function(function: types.FunctionType, reduced: tuple[Any, ...], placeholders: _Placeholders) -> tuple[Any, ...]:
    make, made_of, (attributes, slots), _, _, fill = reduced
    cells = function.__closure__ or ()
    variables = None
    slots["__globals__"] = placeholders.each(slots["__globals__"])
    if cells:
        slots["__closure__"] = None
        made_of = (*made_of[:4], tuple(map(placeholders.cell, cells)))
        variables = {k: placeholders.value(cell.cell_contents) for k, cell in enumerate(cells) if cell != _EMPTY}
    return make, made_of, (fill, (placeholders.each(attributes), slots), variables), None, None, _fill_function


def _fill_function(function: types.FunctionType, state: Any) -> None:
    fill, own, variables = state
    fill(function, own)
    for k, value in (variables or {}).items():
        function.__closure__[k].cell_contents = value  # type: ignore[index]


# --- classes -----------------------------------------------------------------------------------


def _class(cls: type, reduced: tuple[Any, ...], placeholders: _Placeholders) -> tuple[Any, ...]:
    _, _, (attributes, slots), _, _, fill = reduced
    kind, own = type(cls), vars(cls)
    body = {"__module__": cls.__module__, "__qualname__": cls.__qualname__}
    body.update((name, own[name]) for name in ("__orig_bases__", "__slots__") if name in own and kind in _PLAIN)
    bases = cls.__bases__ if kind in _PLAIN else own.get("__orig_bases__", cls.__bases__)
    members: dict[str, Any] = {}
    if isinstance(cls, enum.EnumMeta):
        every: dict[str, Any] = dict(cls.__members__)
        members = {name: member.value for name, member in every.items()}
        attributes = {name: value for name, value in attributes.items() if name not in members}
        slots = {name: vars(member) for name, member in every.items()}
    else:
        for name, value in own.items():  # cloudpickle leaves out what a base has too
            if name in ("__dict__", "__weakref__"):  # copied from a base; every class gets these when it is created
                continue
            if name not in attributes and any(vars(base).get(name, _class) is value for base in cls.__mro__[1:]):
                attributes[name] = value
    attributes = deferred.with_annotations(cls, attributes)
    id = cloudpickle._get_or_create_tracker_id(cls)
    described = id, _import_path(cls), kind, cls.__name__, bases, body, members
    return _known, described, (fill, placeholders.each(attributes), slots), None, None, _fill_class


def _import_path(cls: type) -> tuple[str, str] | None:
    """Return the module and name of an importable decorated class. That name is bound to the class's wrapper."""
    module = sys.modules.get(cls.__module__)
    if module is None or cls.__module__ == "__main__" or cloudpickle._is_registered_pickle_by_value(module):
        return None
    where = cls.__module__, cls.__qualname__
    return where if _at(module, cls.__qualname__) is cls else None


def _at(module: types.ModuleType, name: str) -> Any:
    try:
        return operator.attrgetter(name)(module).__user_class__
    except AttributeError:
        return None


def _known(id: str, import_path: tuple[str, str] | None, *described: Any) -> type:
    """Return the class with this ID. A class that is new to this process is imported, or else created empty."""
    cls = _classes.get(id)
    if cls is not None:
        return cls  # type: ignore[no-any-return]
    cls = _imported(*import_path) if import_path else None
    with _making:
        own = cls in _ids
        cls = cloudpickle._lookup_class_or_track(id, cls or _make(*described))
        if not own:
            _arrived.setdefault(cls, UNSURE)
    return cls  # type: ignore[no-any-return]


def _imported(module: str, name: str) -> Any:
    try:
        return _at(importlib.import_module(module), name)
    except Exception:  # workers have another version of it, or none
        return None


def _make(metaclass: Any, name: str, bases: tuple[Any, ...], body: dict[str, Any], members: dict[str, Any]) -> type:
    real = types.resolve_bases(bases)
    if real is not bases:
        body["__orig_bases__"] = bases
    for every in (False, True):  # first try with the hooks of imported bases, which may register subclasses
        try:
            with _without_hooks(real, every):
                if members or issubclass(metaclass, enum.EnumMeta):
                    return _make_enum(metaclass, name, real, body, members)
                if metaclass in _ids:  # its own __new__ and __init__ have run
                    imported = next(base for base in metaclass.__mro__ if base not in _ids)
                    return imported.__new__(metaclass, name, real, body)  # type: ignore[no-any-return]
                return types.new_class(name, real, {"metaclass": metaclass}, lambda space: space.update(body))
        except Exception:
            if every:
                raise
    raise AssertionError


def _make_enum(
    metaclass: Any, name: str, bases: tuple[Any, ...], body: dict[str, Any], members: dict[str, Any]
) -> type:
    space = metaclass.__prepare__(name, bases)
    for key, value in (*body.items(), *members.items()):
        space[key] = value
    return metaclass.__new__(metaclass, name, bases, space)  # type: ignore[no-any-return]


@contextmanager
def _without_hooks(bases: tuple[type, ...], every: bool) -> Iterator[None]:
    """Disable ``__init_subclass__`` in the bases that were pickled by value, or in ``every`` mutable base."""
    above = {base: None for one in bases for base in one.__mro__ if every or base in _ids}
    hooks = {base: vars(base)[_HOOK] for base in above if _HOOK in vars(base)}
    taken = []
    try:
        for base in hooks:
            try:
                type.__delattr__(base, _HOOK)
            except TypeError:  # built in
                continue
            taken.append(base)
        yield
    finally:
        for base in taken:
            type.__setattr__(base, _HOOK, hooks[base])


def _fill_class(cls: type, state: Any) -> None:
    fill, attributes, slots = state
    had = _arrived.get(cls)
    if had is None:  # it was defined here
        return
    digest = hash_attributes(attributes)
    if digest == had != UNSURE:  # the same attributes again: keep this process's own changes
        return
    if isinstance(cls, enum.EnumMeta):
        for name, values in slots.items():
            cls.__members__[name].__dict__.update(values)
        slots = {}
    fill(cls, (attributes, slots))
    _arrived[cls] = digest


# --- other definitions -------------------------------------------------------------------------


def _cached_property(func: Callable[..., Any], name: str | None) -> functools.cached_property[Any]:
    made = functools.cached_property(func)
    made.attrname = name
    return made


if sys.version_info < (3, 12):  # it had a lock, with which no class that has one could travel
    copyreg.pickle(functools.cached_property, lambda p: (_cached_property, (p.func, p.attrname)))


_Cached = type(functools.lru_cache(len))


def _reduce_cached(function: Any) -> Any:
    """A cached function travels by its name if workers can import that, else anew, with an empty cache."""
    if function.__module__ != "__main__" and _found(function) is function:
        return function.__reduce__()
    attributes = deferred.with_annotations(function, function.__dict__)
    return _cached, (function.__wrapped__, *function.cache_parameters().values()), attributes


def _found(function: Any) -> Any:
    try:
        return operator.attrgetter(function.__qualname__)(sys.modules[function.__module__])
    except (AttributeError, KeyError):
        return None


def _cached(function: Callable[..., Any], maxsize: int | None, typed: bool) -> Any:
    return functools.lru_cache(maxsize, typed)(function)


copyreg.pickle(_Cached, _reduce_cached)


def _named(make: Callable[..., Any], *fields: str) -> Callable[[Any], Any]:
    """Return a reducer for a named ``typing`` object: by reference if it is importable, or else by its fields."""

    def reduce(obj: Any) -> Any:
        where = cloudpickle._lookup_module_and_qualname(obj, name=obj.__name__)
        if where is not None:
            return getattr, where
        return _make_named, (make, obj.__module__, *(getattr(obj, field) for field in fields))

    return reduce


def _make_named(make: Callable[..., Any], module: str, *fields: Any) -> Any:
    made = make(*fields)
    try:
        made.__module__ = module
    except AttributeError:
        pass  # read-only
    return made


def _method_that_dispatches(dispatcher: Any, function: Any) -> Any:
    made = functools.singledispatchmethod(function)
    made.dispatcher = dispatcher
    return made


def _of_dataclasses(name: str, _: Any) -> tuple[Any, ...]:
    return getattr, (dataclasses, name)


_sentinels: dict[tuple[str, str, int], Any] = {}  # those that cannot be imported, by module, name and number


def _reduce_sentinel(value: Any) -> tuple[Any, ...]:
    """A sentinel is compared by identity, so each process has one object for it."""
    if where := cloudpickle._lookup_module_and_qualname(value, name=value.__name__):
        return getattr, where
    number = 0  # it tells sentinels of one name apart
    while _sentinels.setdefault((value.__module__, value.__name__, number), value) is not value:
        number += 1
    return _sentinel, (type(value), value.__module__, value.__name__, number, repr(value))


def _sentinel(make: Callable[..., Any], module: str, name: str, number: int, shown: str) -> Any:
    made = make(name, repr=shown)
    made.__module__ = module
    return _sentinels.setdefault((module, name, number), made)


_TYPING = {
    "NewType": ("__name__", "__supertype__"),
    "ParamSpec": ("__name__",),
    "TypeVarTuple": ("__name__",),
    "TypeAliasType": ("__name__", "__value__"),
}

TABLE: dict[type, Callable[[Any], Any]] = {
    kind: _named(kind, *fields)
    for name, fields in _TYPING.items()
    if isinstance(kind := getattr(typing, name, None), type)
}
TABLE.update(deferred.REDUCERS)
for _name in ("MISSING", "KW_ONLY", "_HAS_DEFAULT_FACTORY"):  # data classes compare them by identity
    if hasattr(dataclasses, _name):
        TABLE[type(getattr(dataclasses, _name))] = functools.partial(_of_dataclasses, _name)
TABLE[dataclasses._FIELD_BASE] = lambda kind: _of_dataclasses(kind.name, kind)  # type: ignore[attr-defined]
TABLE[functools.singledispatchmethod] = lambda method: (_method_that_dispatches, (method.dispatcher, method.func))
if sys.version_info >= (3, 14):  # it can no longer be made without its function
    TABLE[functools.partialmethod] = lambda method: (functools.partialmethod, (method.func,), vars(method))
if sys.version_info >= (3, 15):  # this replaces the entries of MISSING and KW_ONLY, which are sentinels too
    TABLE[sentinel] = _reduce_sentinel  # noqa: F821
