"""Finds the installed packages that a program has imported, and those that a function needs."""

from __future__ import annotations

import functools
import importlib.util
import sys
from collections.abc import Iterable
from typing import Any

Sources = dict[str, tuple[str, bytes]]  # the path and text of the user's own modules, by name


def attribute(module: str, name: str) -> Any:
    """Return an attribute of an imported module, or None. It does not trigger lazy modules."""
    try:
        return object.__getattribute__(sys.modules[module], "__dict__").get(name)
    except (KeyError, AttributeError):
        return None


def versions() -> dict[str, str]:
    """Return the versions of Python and of the installed packages that are imported. An unknown version is ""."""
    return {"Python": sys.version.split()[0], **_versions_of(list(sys.modules))}


def _versions_of(modules: Iterable[str]) -> dict[str, str]:
    found = {}
    for name in modules:
        if "." in name or name[:1] == "_" or name == "yr":
            continue
        if f"-packages/{name}" in str(attribute(name, "__file__")):  # this leaves out aliases and vendored copies
            version = attribute(name, "__version__")
            found[name] = version if isinstance(version, str) else ""
    return found


def required(modules: Iterable[str], sources: Sources) -> dict[str, str]:
    """Return the installed packages, with versions, that importing some modules always imports."""
    import cloudpickle

    by_value = cloudpickle.list_registry_pickle_by_value()
    left, seen = [name for name in modules if name.partition(".")[0] not in by_value], {""}
    while left:
        if (name := left.pop()) not in seen:
            seen.add(name)
            left.append(name.rpartition(".")[0])
            if name in sources and name in sys.modules:
                left += _unconditional_imports(sources[name][1], attribute(name, "__package__"))
    return _versions_of(seen - {"cloudpickle"})


@functools.lru_cache(maxsize=1024)
def _unconditional_imports(source: bytes, package: str | None) -> tuple[str, ...]:
    import ast

    names = []
    try:
        for statement in ast.parse(source).body:
            if isinstance(statement, ast.Import):
                names += [alias.name for alias in statement.names]
            elif isinstance(statement, ast.ImportFrom):
                base = importlib.util.resolve_name("." * statement.level + (statement.module or ""), package)
                names += [f"{base}.{alias.name}" for alias in statement.names]
    except (SyntaxError, ValueError, ImportError):  # the file was edited after its import
        return ()
    return tuple(names)
