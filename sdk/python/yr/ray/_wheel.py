"""Loads Ray's libraries, such as Tune, from an installed Ray. Its core is never loaded from there."""

from __future__ import annotations

import functools
import glob
import os
import sys
from importlib.machinery import ModuleSpec, PathFinder

from yr.ray._unsupported import message

RELEASE = "2.61"  # The libraries use private names of Ray's core, which change between releases.
_LIBRARIES = ("air", "data", "train", "tune")
# What the libraries import besides the core. Where yr.ray has a module of the same name, that one is used.
_HELPERS = (
    "_common", "_private", "core", "widgets", "util.annotations", "util.check_serialize", "util.common", "util.debug",
    "util.rpdb", "util.tpu", "dashboard",
)  # fmt: skip
# Names that Ray's packages take from those helpers.
REEXPORTED = {
    "ray.util.PublicAPI": "ray.util.annotations",
    "ray.util.inspect_serializability": "ray.util.check_serialize",
    "ray.util.log_once": "ray.util.debug",
}


@functools.cache
def _folder() -> str | None:
    """Return the folder of the installed package ``ray``, if it is of the supported release."""
    for entry in sys.path:
        if glob.glob(os.path.join(glob.escape(entry), f"ray-{RELEASE}.*.dist-info")):
            folder = os.path.abspath(os.path.join(entry, "ray"))
            sys.path.append(os.path.join(folder, "thirdparty_files"))  # Ray bundles psutil and colorama there
            return folder
    return None


def _is_within(name: str, packages: tuple[str, ...]) -> bool:
    return any(f"{name}.".startswith(f"ray.{package}.") for package in packages)


def is_library(name: str) -> bool:
    """Return whether a module such as ``ray.tune.search`` is part of one of Ray's libraries."""
    return _is_within(name, _LIBRARIES)


def find(name: str) -> ModuleSpec | None:
    """Return the installed Ray's module of that name, if it is part of a library or one of their helpers."""
    if not _is_within(name, _LIBRARIES + _HELPERS) or not (folder := _folder()):
        return None
    return PathFinder.find_spec(name, [os.path.join(folder, *name.split(".")[1:-1])])


def why_missing(name: str) -> str:
    """Return the text of the error for a name that neither yr.ray nor the installed Ray provides."""
    if not is_library(name):
        return message(name)
    return (
        f"{name} is not supported by yr.ray alone, since it is part of Ray's libraries; "
        f"install 'ray[tune]=={RELEASE}.*', and run the program with `python -m yr.ray`"
    )
