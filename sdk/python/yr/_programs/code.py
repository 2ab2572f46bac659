"""The identity of code is its content.

A function or class travels as cloudpickle bytes; the first 20 bytes of their SHA-256
are its id. Two definitions under one name are two codes, one definition imported twice
is one. Decorated functions and classes travel by value even from importable modules,
because their module holds the proxy under that name.
"""

from __future__ import annotations

import functools
import hashlib
import importlib
import io
import os
import pickle
import sys
import types
from typing import Any

from yr._base import context as _context
from yr._base.pickling.definitions import OF_A_PROCESS, TABLE
from yr._base.pickling.unpicklable import add_location
from yr._core.encoding.code import Code
from yr._core.encoding.serialization import noted, reducer_override, stored
from yr._core.services.runtime import ROLE_WORKER, current
from yr._programs.reads import Reads, reloads, repeat

_ID_BYTES = 20
_NO_FILE = "<dynamic-code>"  # what cloudpickle 3.1.3 and newer put in the place of a file

# In a worker: what was loaded from a Code, so that it travels on as the same Code.
# Pickled anew it might give other bytes, and recursion would need a new kind of worker at every level.
_loaded: dict[int, tuple[Any, Code]] = {}


def encode(target: Any, by_name: bool = False) -> Code:
    """The code of a function or class.

    Args:
        target: the original, not the proxy.
        by_name: send module and name only; the worker imports it (``skip_serialize``).

    Raises:
        Exception: whatever pickling raises, when something in a closure cannot be pickled.
    """
    known = _loaded.get(id(target))
    if known is not None and known[0] is target:
        return known[1]
    captured: tuple[bytes, ...] = ()
    imports: set[str] = set()
    if by_name or _is_importable(target):
        blob = import_of(target.__module__, target.__qualname__)
    else:
        try:
            blob, captured = _dumps(target, imports)
        except Exception as e:
            add_location(e, [(target.__qualname__, target)], _dumps)
            raise
    if reloads:
        blob = pickle.dumps(_AfterReloads(blob), protocol=5)
    return Code(hashlib.sha256(blob).digest()[:_ID_BYTES], name_of(target), blob, captured, frozenset(imports))


class _AfterReloads:
    """Pickles as what ``blob`` holds, for workers that may have imported an earlier form of some modules."""

    def __init__(self, blob: bytes) -> None:
        self._parts = (dict(reloads), blob)

    def __reduce__(self) -> tuple[Any, ...]:
        return _load_after, self._parts


def _load_after(counts: dict[str, int], blob: bytes) -> Any:
    repeat(counts)
    return pickle.loads(blob)


def import_of(module: str, qualname: str) -> bytes:
    """The bytes of what a worker imports; this process need not have it."""
    return pickle.dumps(_ByName(module, qualname), protocol=5)


def reads(target: Any) -> Reads | None:
    """What ``target`` reads besides its arguments; None in a worker, where code stays as it came."""
    runtime = current()
    return None if runtime is None or runtime.role == ROLE_WORKER else Reads(target)


def _dumps(
    target: Any, imports: set[str] | None = None, classes: list[type] | None = None
) -> tuple[bytes, tuple[bytes, ...]]:
    """The bytes of ``target`` and the references that its closure or globals hold. Adds to the two collections."""
    file = io.BytesIO()
    with noted() as ids:
        pickler = _pickler()(file, protocol=5)
        pickler.imports = set() if imports is None else imports
        pickler.classes = classes
        pickler.dump(target)
    return file.getvalue(), tuple(dict.fromkeys(ids))


@functools.cache
def _pickler() -> type:
    """cloudpickle's pickler, but code says which file it is from: else a traceback shows no line of it."""
    import cloudpickle  # type: ignore[import-untyped]

    table = cloudpickle.Pickler.dispatch_table
    reduce = table[types.CodeType]

    def with_file(code: types.CodeType) -> tuple[Any, ...]:
        make, arguments, *rest = reduce(code)
        return make, tuple(code.co_filename if a == _NO_FILE else a for a in arguments), *rest

    class Pickler(cloudpickle.Pickler):
        dispatch_table = table.new_child({types.CodeType: with_file, **TABLE, **OF_A_PROCESS})
        classes: list[type] | None = None

        def reducer_override(self, obj: Any) -> Any:
            if self.classes is not None and isinstance(obj, type):
                self.classes.append(obj)
            reduced = reducer_override(self, obj)
            if reduced is NotImplemented:
                if isinstance(obj, (type, types.FunctionType)):
                    self.imports.add(str(obj.__module__))
                elif isinstance(obj, types.ModuleType):
                    self.imports.add(getattr(obj, "__name__", ""))
            return reduced

    return Pickler


def encode_initializer(initializer: Any, function: Any) -> bytes:
    """An initializer as it travels: with its function, because they share the globals of their module."""
    if _is_importable(function):
        function = _ByName(function.__module__, function.__qualname__)
    with stored():
        return _dumps((initializer, function))[0]


def adopt(target: Any, code: Code) -> None:
    """Remember, in a worker, which code ``target`` was loaded from."""
    _loaded[id(target)] = (target, code)


def forget() -> None:
    """Let go of everything that was adopted."""
    _loaded.clear()


def name_of(target: Any) -> str:
    """``module.qualname`` for people; ``__main__`` becomes the name of its file."""
    module = target.__module__
    if module == "__main__":
        path = getattr(sys.modules.get("__main__"), "__file__", None)
        if path:
            module = os.path.splitext(os.path.basename(path))[0]
    return f"{module}.{target.__qualname__}"


class _ByName:
    """Pickles as the object that a module holds under a name, without its decorator."""

    def __init__(self, module: str, qualname: str) -> None:
        self._where = (module, qualname)

    def __reduce__(self) -> tuple[Any, ...]:
        return _import, self._where


def find(module: str, qualname: str) -> Any:
    """Import what a module holds under a name, without its decorator; it travels on by that name."""
    target = _import(module, qualname)
    adopt(target, encode(target, by_name=True))
    return target


def _import(module: str, qualname: str) -> Any:
    if _context.in_release():
        from yr._programs import release as _release

        _release.load(module)  # sets Django up first
    found: Any = importlib.import_module(module)
    for part in qualname.split("."):
        found = getattr(found, part)
    for original in ("__original_func__", "__user_class__"):
        found = getattr(found, original, found)
    return found


def _is_importable(target: Any) -> bool:
    """Return whether the other workers of this release find a function or class under its name."""
    module = getattr(target, "__module__", "__main__")
    if not _context.in_release() or module == "__main__":
        return False
    found: Any = sys.modules.get(module)
    for part in getattr(target, "__qualname__", "").split("."):
        found = getattr(found, part, None)
    return any(getattr(found, original, found) is target for original in ("__original_func__", "__user_class__"))
