"""Loads Ray's libraries, such as Data and Serve, from an installed Ray. Its core is never loaded from there."""

from __future__ import annotations

import functools
import glob
import os
import sys
import warnings
from importlib.machinery import ModuleSpec, PathFinder
from typing import NamedTuple

from yr.ray._unsupported import message

TESTED_RELEASES = ("2.53", "2.57", "2.61")  # The libraries use private names of Ray's core, which change often.
_LIBRARIES = ("air", "data", "rllib", "serve", "train", "tune", "util.collective", "util.dask", "util.joblib")
# What the libraries import besides the core. Where yr.ray has a module of the same name, that one is used.
_HELPERS = (
    "_common", "_private", "core", "dashboard", "util", "widgets", "dag.base", "dag.py_obj_scanner",
    "autoscaler._private",
)  # fmt: skip
_CLIENTS = ("util.client", "util.client_connect", "util.state")  # These talk to servers that only Ray has.
# Names that Ray's packages take from those helpers.
REEXPORTED = {
    "ray.util.PublicAPI": "ray.util.annotations",
    "ray.util.as_completed": "ray.util.helpers",
    "ray.util.disable_log_once_globally": "ray.util.debug",
    "ray.util.enable_periodic_logging": "ray.util.debug",
    "ray.util.inspect_serializability": "ray.util.check_serialize",
    "ray.util.log_once": "ray.util.debug",
    "ray.util.map_unordered": "ray.util.helpers",
}
RENAMED = {"ray._config": "ray._private.config", "ray.state": "ray._private.state", "ray.util.pdb": "ray.util.rpdb"}


class Wheel(NamedTuple):
    """An installed Ray."""

    version: str
    folder: str  # of the package ``ray``


@functools.cache
def installed() -> Wheel | None:
    """Return the first Ray on the module search path."""
    for entry in sys.path:
        for record in glob.glob(os.path.join(glob.escape(entry), "ray-[0-9]*.dist-info")):
            version = os.path.basename(record).removeprefix("ray-").removesuffix(".dist-info")
            return Wheel(version, os.path.abspath(os.path.join(entry, "ray")))
    return None


@functools.cache
def _prepare(wheel: Wheel) -> None:
    """Run once, before the first module is loaded from the wheel."""
    sys.path.append(os.path.join(wheel.folder, "thirdparty_files"))  # Ray bundles psutil and colorama there
    # Data would pass 1 GiB to each task of a shuffle, but in yr all arguments of a call must fit into shared memory.
    os.environ.setdefault("RAY_DATA_SHUFFLE_INPUT_BATCH_BYTES", str(32 << 20))
    is_tested = ".".join(wheel.version.split(".")[:2]) in TESTED_RELEASES
    if not is_tested and "YR_RUNTIME_ID" not in os.environ:  # workers would repeat the driver's warning
        warnings.warn(
            f"yr.ray is not tested with the libraries of Ray {wheel.version}; "
            f"if they fail, install one of the releases {', '.join(TESTED_RELEASES)}",
            RuntimeWarning,
            stacklevel=1,
        )


def _is_within(name: str, packages: tuple[str, ...]) -> bool:
    return any(f"{name}.".startswith(f"ray.{package}.") for package in packages)


def is_library(name: str) -> bool:
    """Return whether a module such as ``ray.tune.search`` is part of one of Ray's libraries."""
    return _is_within(name, _LIBRARIES)


def find(name: str) -> ModuleSpec | None:
    """Return the installed Ray's module of that name, if it is part of a library or one of their helpers."""
    may_load = _is_within(name, _LIBRARIES + _HELPERS) and not _is_within(name, _CLIENTS)
    if not may_load or not (wheel := installed()):
        return None
    if spec := PathFinder.find_spec(name, [os.path.join(wheel.folder, *name.split(".")[1:-1])]):
        _prepare(wheel)
    return spec


def why_missing(name: str) -> str:
    """Return the text of the error for a name that neither yr.ray nor the installed Ray provides."""
    if not is_library(name):
        return message(name)
    if "ray" in sys.modules and (wheel := installed()):
        return f"the installed Ray {wheel.version} has no {name}"
    library = name.split(".")[1]
    extra = "" if library == "util" else f"[{library}]"
    return (
        f"{name} is not supported by yr.ray alone, since it is part of Ray's libraries; "
        f"install 'ray{extra}=={TESTED_RELEASES[-1]}.*', and run the program with `python -m yr.ray`"
    )
