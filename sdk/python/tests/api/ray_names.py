"""Prints the public names of the ``yr.ray`` on Python's path as JSON. It also runs with released SDKs.

A name has a list of parameters, each with its name, kind and default, or null if it has no signature.
"""

from __future__ import annotations

import ast
import importlib
import inspect
import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import yr.ray

# A class's own signature covers the first three. The others come from freezing a dataclass, and only raise.
NOT_COMPARED = {"__init__", "__new__", "__post_init__", "__setattr__", "__delattr__"}


def public_names() -> Iterator[tuple[str, Any]]:
    root = Path(yr.ray.__file__).parent
    for file in sorted(root.rglob("*.py")):
        path = ".".join(["yr.ray", *file.relative_to(root).with_suffix("").parts]).removesuffix(".__init__")
        if "._" in path:
            continue
        module = importlib.import_module(path)
        yield path, module
        names = {*vars(module)} - private_imports(file) | {*vars(module).get("__all__", ())}
        for name in sorted(name for name in names if not name.startswith("_")):
            value = getattr(module, name)
            yield f"{path}.{name}", value
            if inspect.isclass(value):
                yield from ((f"{path}.{name}.{member}", getattr(value, member, None)) for member in members(value))


def private_imports(file: Path) -> set[str]:
    """Returns what a module imports for its own use. It exports a name with ``import x as x``, or in ``__all__``."""
    imports = [node for node in ast.parse(file.read_text()).body if isinstance(node, (ast.Import, ast.ImportFrom))]
    return {a.asname or a.name.split(".")[0] for node in imports for a in node.names if a.asname != a.name}


def members(cls: type) -> set[str]:
    ours = [vars(base) for base in cls.__mro__ if base.__module__.startswith(("yr.", "ray"))]
    names = {name for each in ours for name in [*each, *each.get("__dataclass_fields__", ())]}
    protocols = {name for name in names if name.startswith("__") and inspect.isfunction(getattr(cls, name, None))}
    return {name for name in names if not name.startswith("_")} | (protocols - NOT_COMPARED)


def parameters(value: Any) -> list[tuple[str, str, str | None]] | None:
    try:
        found = inspect.signature(value).parameters.values()
    except (TypeError, ValueError):
        return None
    return [
        (p.name, p.kind.name, None if p.default is p.empty else re.sub(r" at 0x\w+", "", repr(p.default)))
        for p in found
    ]


if __name__ == "__main__":
    print(json.dumps({name: parameters(value) for name, value in public_names()}))
