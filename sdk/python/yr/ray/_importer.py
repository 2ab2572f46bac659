"""The import hook, which serves ``ray.X`` with the module ``yr.ray.X``. Both names refer to one module object."""

from __future__ import annotations

import functools
import importlib
import os
import sys
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType
from typing import Any

from yr.ray import _serve_ports, _wheel

_YR_FOLDER = os.path.dirname(os.path.dirname(__file__))
SHIM_FOLDER = os.path.join(os.path.dirname(__file__), "_path")  # holds a ray.py that installs the hook
# The libraries use the submodules of these as attributes, because Ray's own core has always imported them.
_LAZY_PACKAGES = ("ray._common", "ray._private.ray_logging")


def _locate(ray_name: str) -> ModuleSpec | None:
    """Find the source of a module. The spec is named ``yr.ray.X`` for our own, and ``ray.X`` for an installed Ray's."""
    parent = os.path.join(_YR_FOLDER, *ray_name.split(".")[:-1])
    own = PathFinder.find_spec(f"yr.{ray_name}", [parent])
    if not is_installed() or (own and not _wheel.is_library(ray_name)):
        return own
    return _wheel.find(ray_name) or own


class _LazyPackageLoader(SourceFileLoader):
    """Loads a package that imports its submodules on first use."""

    def exec_module(self, module: ModuleType) -> None:
        vars(module)["__getattr__"] = functools.partial(missing_attribute, module.__name__)
        super().exec_module(module)


class _Finder:
    """Finds ``ray`` and its submodules, and loads the second name of each as an alias of the first."""

    def find_spec(self, name: str, path: Any = None, target: ModuleType | None = None) -> ModuleSpec | None:
        ray_name = name.removeprefix("yr.")
        if ray_name.partition(".")[0] != "ray":
            return None
        source = _locate(ray_name)
        if source is None:
            raise ModuleNotFoundError(_wheel.why_missing(ray_name), name=ray_name)
        if name in _LAZY_PACKAGES:
            source.loader = _LazyPackageLoader(name, str(source.origin))
        if name in _serve_ports.WRAPPED:
            source.loader = _serve_ports.Loader(name, str(source.origin))
        if source.name == name:
            return source
        return ModuleSpec(name, self, loader_state=source.name)  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: Any) -> None:
        sys.modules[module.__name__] = importlib.import_module(module.__spec__.loader_state)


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
    ray_name = f"{module.removeprefix('yr.')}.{name}"
    if ray_name == "ray.__version__":  # Programs choose by it how they call Ray's libraries.
        wheel = _wheel.installed() if is_installed() else None
        return wheel.version if wheel else importlib.import_module("yr.ray._session").RAY_VERSION
    if not name.startswith("__") and (source := _locate(_wheel.RENAMED.get(ray_name, ray_name))):
        return importlib.import_module(source.name)
    if (helper := _wheel.REEXPORTED.get(ray_name)) and _locate(helper):
        return getattr(importlib.import_module(helper), name)
    raise AttributeError(_wheel.why_missing(ray_name))
