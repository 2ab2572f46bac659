"""The import hook, which serves ``ray.X`` with the module ``yr.ray.X``. Both names refer to one module object."""

from __future__ import annotations

import importlib
import os
import sys
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType
from typing import Any

from yr.ray._unsupported import message

SHIM_FOLDER = os.path.join(os.path.dirname(__file__), "_path")  # holds a ray.py that installs the hook


class _Finder:
    """Finds and loads ``ray`` and its submodules."""

    def find_spec(self, name: str, path: Any = None, target: ModuleType | None = None) -> ModuleSpec | None:
        ray_name = name.removeprefix("yr.")
        if ray_name.partition(".")[0] != "ray":
            return None
        if ray_name != "ray" and PathFinder.find_spec(f"yr.{ray_name}", path) is None:
            raise ModuleNotFoundError(message(ray_name), name=ray_name)
        return ModuleSpec(name, self) if name == ray_name else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = importlib.import_module(f"yr.{module.__name__}")


_FINDER = _Finder()


def install() -> None:
    """Serve ``import ray`` with ``yr.ray`` in this process, in its child processes and in its workers.

    Raises:
        RuntimeError: Ray itself has already been imported.
    """
    if is_installed():
        return
    if "ray" in sys.modules:
        raise RuntimeError("Ray is already imported; call yr.ray.install() before the first `import ray`")
    sys.meta_path.insert(0, _FINDER)
    # A first import would bind a submodule in its parent again, and so hide the function ray.util.placement_group.
    for name, module in list(sys.modules.items()):
        if f"{name}.".startswith("yr.ray."):
            sys.modules[name.removeprefix("yr.")] = module
    # Children of multiprocessing get sys.path, and other children get PYTHONPATH.
    sys.path.insert(1, SHIM_FOLDER)
    inherited = filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))
    os.environ["PYTHONPATH"] = os.pathsep.join(dict.fromkeys([SHIM_FOLDER, *inherited]))


def is_installed() -> bool:
    """Return whether :func:`install` was called in this process."""
    return _FINDER in sys.meta_path


def missing_attribute(module: str, name: str) -> Any:
    """Implement ``__getattr__`` of a module: import a submodule on first use, or say that the name is not supported."""
    path = vars(sys.modules[module]).get("__path__")
    if path and not name.startswith("__") and PathFinder.find_spec(f"{module}.{name}", path):
        return importlib.import_module(f"{module}.{name}")
    raise AttributeError(message(f"{module.removeprefix('yr.')}.{name}"))
