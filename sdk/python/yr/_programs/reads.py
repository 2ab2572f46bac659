"""What a function reads besides its arguments, and whether the program has changed it since.

Code travels once, with the values that its globals and closures had. People who work in a notebook run a cell
again, and expect the next call to use what the program has now: a global bound anew, a helper or a class defined
again, a module reloaded, a setting changed in a dict. So whoever keeps code asks here, at every call, whether it
still holds.
"""

from __future__ import annotations

import builtins
import collections
import functools
import importlib
import operator
import sys
import types
from collections.abc import Iterable
from typing import Any, Callable

from yr._base import lazy_imports
from yr._base.pickling.definitions import look_at
from yr.decorator._class_name import class_of

MOST_ITEMS = 100  # of lists, dicts, sets and objects, in all, that are looked into at every call
MOST_BYTES = 4096  # of each array, likewise

_is = operator.is_
reloads: dict[str, int] = {}  # module -> how often this process has loaded it again; the last ones last

_ATOMS = frozenset((int, float, complex, str, bytes, bool, type(None), types.BuiltinFunctionType))
_CONTAINERS = (list, dict, set, collections.deque)
_modules: dict[str, types.ModuleType] = {}  # those that code was seen to use


class Reads:
    """What ``target``, which travels by value, found when it was pickled."""

    __slots__ = ("_globals", "_items", "_reloads", "_room", "_seen", "complete")

    def __init__(self, target: Any) -> None:
        _count_reloads()
        self._items: list[tuple[Callable[[], Iterable[Any]], tuple[Any, ...]]] = []
        self._room = MOST_ITEMS
        self.complete = True  # whether changed() would notice every change in place
        self._seen: dict[int, Any] = {}
        spaces: dict[int, _Globals] = {}
        self._follow(target, spaces)
        self._seen = {}
        self._globals = [space.reading() for space in spaces.values() if space.names]
        self._reloads = sum(reloads.values())

    def changed(self) -> bool:
        """hot: whether any of it is another object now."""
        if reloads and sum(reloads.values()) != self._reloads:
            return True
        try:
            for space, get, before, missing in self._globals:
                if not all(map(_is, get(space), before)) or (missing and not space.keys().isdisjoint(missing)):
                    return True
            for read, before in self._items:
                now = tuple(read())
                if len(now) != len(before) or not all(map(_is, now, before)):
                    return True
        except (KeyError, RuntimeError, ValueError):  # a variable was deleted, or another thread changes it right now
            return True
        return False

    def __bool__(self) -> bool:
        """Whether there is anything that could change."""
        return bool(self._globals or self._items)

    def _follow(self, root: Any, spaces: dict[int, _Globals]) -> None:
        pending = [root]
        while pending:
            value = class_of(pending.pop())
            if type(value) in _ATOMS or id(value) in self._seen:
                continue
            self._seen[id(value)] = value
            if isinstance(value, types.ModuleType):
                _use(value)
            elif isinstance(value, (types.FunctionType, type)):
                if value is not root and _by_name(value):
                    _use(sys.modules.get(value.__module__))
                elif isinstance(value, type):
                    pending += self._watch(value.__dict__.values)
                    pending += value.__bases__
                else:
                    space = spaces.setdefault(id(value.__globals__), _Globals(value.__globals__))
                    pending += space.read_by(value.__code__)
                    pending += self._variables(value)
                    if value.__dict__:
                        pending += self._watch(value.__dict__.values)
            elif isinstance(value, (tuple, frozenset)):
                pending += value
            else:
                pending += self._contents(value)

    def _watch(self, read: Callable[[], Iterable[Any]]) -> tuple[Any, ...]:
        now = tuple(read())
        self._items.append((read, now))
        return now

    def _variables(self, function: types.FunctionType) -> Iterable[Any]:
        """What a function has besides globals."""
        cells = [cell for cell in function.__closure__ or () if cell != types.CellType()]
        closed = self._watch(functools.partial(map, operator.attrgetter("cell_contents"), cells)) if cells else ()
        return (*closed, *(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values())

    def _contents(self, value: Any) -> Iterable[Any]:
        """What a container or a plain object holds, as long as there is room to look into it at every call."""
        if isinstance(value, types.MethodType):
            return (value.__func__, value.__self__)
        if isinstance(value, functools.partial):
            return (value.func, *value.args, *value.keywords.values())
        if isinstance(value, (staticmethod, classmethod)):
            return (value.__func__,)
        if isinstance(value, property):
            return (value.fget, value.fset, value.fdel)
        items: tuple[Any, ...] = ()
        for kind in _CONTAINERS:
            if issubclass(type(value), kind):
                items = self._inside(kind, value)
                if type(value) is kind:
                    return items
        decorated = getattr(value, "__dict__", {}).get("__original_func__")
        if decorated is not None:
            return (decorated,)
        says = type(value).__reduce__ is not object.__reduce__  # itself what is pickled of it
        if says and not items and not isinstance(value, types.SimpleNamespace) and not hasattr(value, "__wrapped__"):
            if _Bytes.fits(value):
                return self._watch(_Bytes(value))
            self.complete &= _pickles_alike(value)
            return ()
        attributes = getattr(value, "__dict__", None)
        self.complete &= type(attributes) is dict or _pickles_alike(value)
        return (*items, *(self._inside(dict, attributes) if type(attributes) is dict else ()))

    def _inside(self, kind: Any, value: Any) -> tuple[Any, ...]:
        """The items of a container of this kind; those of a class of the program are read without its code."""
        size = kind.__len__(value)
        if size > self._room:
            self.complete = False
            return ()
        self._room -= size
        if kind is dict:
            return self._watch(lambda: (*dict.keys(value), *dict.values(value)))
        return self._watch(functools.partial(kind.__iter__, value))


def _pickles_alike(value: Any) -> bool:
    """Return whether a value that cannot be looked into is of a common kind whose pickle never changes."""
    module = type(value).__module__
    unchanging = module.partition(".")[0] in ("datetime", "decimal", "logging", "pathlib", "re", "typing")
    return unchanging or module == "yr.object_ref" or isinstance(value, (range, types.GetSetDescriptorType))


class _Bytes:
    """Reads the bytes of an array: the same object as long as they are the same."""

    def __init__(self, array: Any) -> None:
        self._array = array
        self._last = b""

    def __call__(self) -> tuple[bytes, ...]:
        now = memoryview(self._array).tobytes()
        if now != self._last:
            self._last = now
        return (self._last,)

    @staticmethod
    def fits(value: Any) -> bool:
        """Whether it is an array, and small enough to be looked at in every call."""
        try:
            return memoryview(value).nbytes <= MOST_BYTES
        except (TypeError, ValueError, BufferError):
            return False


class _Globals:
    """The globals of a module, and which of them are read."""

    def __init__(self, space: dict[str, Any]) -> None:
        self._space = space
        self.names: dict[str, None] = {}

    def read_by(self, code: types.CodeType) -> list[Any]:
        """Add the names that some code says; return what they stand for."""
        names = [name for name in _names(code) if name not in self.names]
        self.names.update(dict.fromkeys(names))
        lazy_imports.resolve(self._space, names)
        return [self._space[name] for name in names if name in self._space]

    def reading(self) -> tuple[dict[str, Any], Callable[[Any], Any], tuple[Any, ...], frozenset[str]]:
        """Return the globals, what gets those that were read, their values, and the names that had none."""
        there = [name for name in self.names if name in self._space]
        missing = frozenset(name for name in self.names if name not in self._space and not hasattr(builtins, name))
        get = operator.itemgetter(*there, *there[:1]) if there else _nothing  # of one name it would give no tuple
        return self._space, get, get(self._space), missing


def _nothing(space: dict[str, Any]) -> tuple[Any, ...]:
    return ()


def _names(code: types.CodeType) -> Iterable[str]:
    from cloudpickle import cloudpickle  # type: ignore[import-untyped]

    return cloudpickle._extract_code_globals(code)  # type: ignore[no-any-return]


def _by_name(value: Any) -> bool:
    from cloudpickle import cloudpickle  # type: ignore[import-untyped]

    look_at(value)
    return bool(cloudpickle._should_pickle_by_reference(value))


def _use(module: types.ModuleType | None) -> None:
    """Note a module that workers import by its name; another one under that name was loaded again."""
    if module is not None and _modules.setdefault(module.__name__, module) is not module:
        _modules[module.__name__] = module
        _count(module.__name__)


def _count(name: str) -> None:
    if name.partition(".")[0] != "yr":
        reloads[name] = reloads.pop(name, 0) + 1


class _Reloads:
    """Finds no module, but sees on ``sys.meta_path`` that ``importlib.reload`` looks for one."""

    def find_spec(self, name: str, path: Any = None, target: types.ModuleType | None = None) -> None:
        if target is not None:
            _count(name)


@functools.cache
def _count_reloads() -> None:
    sys.meta_path.insert(0, _Reloads())  # type: ignore[arg-type]


def repeat(counts: dict[str, int]) -> None:
    """In a worker: load again what the program has, if it is here in an earlier form."""
    for name, count in counts.items():
        if reloads.get(name, 0) < count:
            reloads[name] = count
            if name in sys.modules:
                importlib.reload(sys.modules[name])
