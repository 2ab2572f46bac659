"""Bundles the user's modules with a task's version. The bundle follows the function's pickle, which ignores it."""

from __future__ import annotations

import collections
import contextlib
import functools
import importlib.machinery
import importlib.util
import linecache
import math
import os
import re
import site
import sys
import sysconfig
import zlib
from collections.abc import Iterator
from typing import Any

import msgpack

_END = b"yr modules"  # ends the bundle, after its bytes and its length
_imports = re.compile(
    rb"""(?m)(?:^|[:;])[ \t]*(?:from +(\w+)[\w.]* +import\b|import +([\w., ]+))|import_module\(\s*["'](\w+)"""
)
_SDK = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))

installed = b""  # in a worker: the bundle of its version


def pack(elsewhere: str) -> bytes:
    """Bundle the user's modules that this program has imported or names in an import, with their packages.

    Args:
        elsewhere: a folder that the cluster keeps already; empty: none.
    """
    sources = own_sources(elsewhere)
    django = sys.modules.get("django.apps")
    settings = sys.modules["django.conf"].settings.SETTINGS_MODULE if django and django.apps.ready else None
    if not sources and not settings:
        return b""
    bundle = {"sources": dict(sorted(sources.items())), "django": settings}
    data = zlib.compress(msgpack.packb(bundle, unicode_errors="surrogateescape"), 1)
    return data + len(data).to_bytes(8, "big") + _END


def own_sources(elsewhere: str, max_entries: float = math.inf) -> dict[str, tuple[str, bytes]]:
    """Return the paths and texts for :func:`pack`, by module. Packages with more directory entries are left out."""
    roots = _installed_roots() + ((os.path.join(os.path.abspath(elsewhere), ""),) if elsewhere else ())
    sources: dict[str, tuple[str, bytes]] = {}
    left = collections.deque(dict.fromkeys([name.partition(".")[0] for name in list(sys.modules)]))
    with contextlib.suppress(AttributeError, TypeError, OSError):
        left += _imported(_read(sys.modules["__main__"].__file__))
    seen = {"__main__", "__mp_main__", "yr"}
    while left:
        if (top := left.popleft()) not in seen:
            seen.add(top)
            for name, path in _files(top, roots, max_entries):
                with contextlib.suppress(OSError):
                    sources[name] = path, _read(path)
                    left += _imported(sources[name][1])
    return sources


@functools.cache
def _installed_roots() -> tuple[str, ...]:
    paths = sysconfig.get_paths()
    roots = (paths["stdlib"], paths["platstdlib"], site.getusersitepackages(), _SDK)
    return tuple(os.path.join(os.path.abspath(root), "") for root in roots if root)


@functools.lru_cache(maxsize=1024)
def is_own(path: str) -> bool:
    """Return whether a source file is the user's: not of Python, of an installed package or of this SDK."""
    return not (is_builtin(path) or {"site-packages", "dist-packages"} & set(path.split(os.sep)))


def is_builtin(path: str) -> bool:
    """Return whether a source file is part of Python or of this SDK."""
    is_package = {"site-packages", "dist-packages"} & set(path.split(os.sep))
    standard = path.startswith(("<frozen", os.path.dirname(os.__file__) + os.sep)) and not is_package
    return standard or path.startswith(_SDK + os.sep)


def is_own_class(cls: type) -> bool:
    """Return whether a class is the user's. One that came by value may have no module here."""
    module = sys.modules.get(cls.__module__)
    return module is None or cls.__module__ == "__main__" or is_own(getattr(module, "__file__", None) or "<frozen")


def _read(path: Any) -> bytes:
    with open(path, "rb") as file:
        return file.read()


@functools.lru_cache(maxsize=256)
def _imported(source: bytes) -> tuple[str, ...]:
    """Return a superset of the top-level modules that a source file imports, including imports inside functions."""
    parts = (part for found in _imports.finditer(source) for part in found[found.lastindex or 0].decode().split(","))
    return tuple(name for part in parts for name in part.replace(".", " ").split()[:1])


def _files(top: str, foreign: tuple[str, ...], max_entries: float) -> Iterator[tuple[str, str]]:
    """Names and paths of a module or package, if it is the user's."""
    try:
        module = sys.modules.get(top)
        spec = vars(module).get("__spec__") if module else importlib.machinery.PathFinder.find_spec(top)
        origin = (spec and spec.origin) or ""
        if origin.startswith(foreign) and "/../" not in origin:  # most modules; normalizing their paths is slow
            return
        folders = list(spec.submodule_search_locations or ()) if spec else []
    except Exception:  # sys.modules may hold anything
        return
    for path in map(os.path.abspath, folders or ([spec.origin] if spec and spec.has_location and spec.origin else [])):
        if os.path.join(path, "").startswith(foreign) or {"site-packages", "dist-packages"} & set(path.split(os.sep)):
            continue
        if path.endswith(".py"):
            yield top, path
        found, entries = [], 0
        for folder, below, files in os.walk(path):
            entries += len(below) + len(files)
            if entries > max_entries:
                return
            below[:] = [name for name in below if name.isidentifier() and not _is_foreign(os.path.join(folder, name))]
            package = top + folder[len(path) :].replace(os.sep, ".")
            for name in files:
                if name.endswith(".py"):
                    module_name = package if name == "__init__.py" else f"{package}.{name[:-3]}"
                    found.append((module_name, os.path.join(folder, name)))
        yield from found


def _is_foreign(folder: str) -> bool:
    return os.path.basename(folder) == "node_modules" or os.path.exists(os.path.join(folder, "pyvenv.cfg"))


def install(code: bytes) -> None:
    """Make the bundle after a function's pickle importable, and set Django up if the program had."""
    global installed
    if not code.endswith(_END):
        return
    end = len(code) - len(_END) - 8
    begin = end - int.from_bytes(code[end : end + 8], "big")
    installed, bundle = (
        code[begin:],
        msgpack.unpackb(zlib.decompress(code[begin:end]), unicode_errors="surrogateescape"),
    )
    sys.meta_path.insert(0, Finder(bundle["sources"]))
    if bundle["django"]:
        os.environ["DJANGO_SETTINGS_MODULE"] = bundle["django"]
        importlib.import_module("django").setup()


class Finder:
    """Imports from a bundle. Modules keep their original paths, so they find adjacent files that still exist."""

    def __init__(self, sources: dict[str, Any]) -> None:
        self._sources = sources
        self._folders: dict[str, str] = {}  # of all packages
        for name, (path, _) in sources.items():
            folder = os.path.dirname(path)
            package = name if os.path.basename(path) == "__init__.py" else name.rpartition(".")[0]
            while package:
                self._folders.setdefault(package, folder)
                package, folder = package.rpartition(".")[0], os.path.dirname(folder)

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> importlib.machinery.ModuleSpec | None:
        if name in self._sources:
            spec = importlib.util.spec_from_loader(name, _Loader(name, *self._sources[name]))
        elif name in self._folders:
            spec = importlib.machinery.PathFinder.find_spec(name, path)  # it may have parts that are installed
            if not spec or spec.has_location:
                spec = importlib.machinery.ModuleSpec(name, None, is_package=True)
                spec.submodule_search_locations = [self._folders[name]]
        else:
            spec = None
        return spec


class _Loader(importlib.machinery.SourceFileLoader):
    def __init__(self, name: str, path: str, source: bytes) -> None:
        super().__init__(name, path)
        self._source = source

    def get_data(self, path: str) -> bytes:
        return self._source if path == self.path else super().get_data(path)

    def get_code(self, fullname: str) -> Any:
        lines = importlib.util.decode_source(self._source).splitlines(keepends=True)
        linecache.cache[self.path] = len(self._source), None, lines, self.path  # for tracebacks
        return self.source_to_code(self._source, self.path)
