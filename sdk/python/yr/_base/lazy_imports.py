"""The ``lazy import`` of Python 3.15, which binds a global to a placeholder until code first uses it."""

from __future__ import annotations

import sys
import types
from collections.abc import Container, Iterable
from typing import Any

_PLACEHOLDER: Any = getattr(types, "LazyImportType", None)


def resolve(module_variables: dict[str, Any], names: Iterable[str]) -> None:
    """Make the imports that the first use of these globals would make."""
    for name in names if _PLACEHOLDER else ():
        if type(module_variables.get(name)) is _PLACEHOLDER:
            module_variables[name] = module_variables[name].resolve()


def resolve_submodules(names: Container[str]) -> None:
    """Import the pending submodules whose paths consist of these names. They wait for their use as attributes."""
    for pending in list(getattr(sys, "lazy_modules", ())):
        package, *path = pending.split(".")
        parent = sys.modules.get(package) if package in names else None
        for attribute in path:
            parent = getattr(parent, attribute, None) if attribute in names else None
