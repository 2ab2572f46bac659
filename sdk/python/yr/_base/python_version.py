"""Stored code is bytecode, which can crash another minor version of Python or compute something else."""

from __future__ import annotations

import os
import sys


class WrongPython(Exception):
    """The node knows this class by its name, and looks for another interpreter (workloads/pool/python.go)."""


def check() -> None:
    """Raise unless this worker has the version that its stored code needs."""
    needed, own = os.environ.pop("YR_CODE_RUNTIME", ""), "python{}.{}".format(*sys.version_info)
    if needed and needed != own:
        raise WrongPython(f"the code needs {needed} and {sys.executable} is {own}")


def mismatch_in_image(*pickles: bytes) -> str:
    """Return why a contained worker cannot load its caller's pickles, or "". Those without bytecode suit any Python."""
    caller, own = ".".join(os.environ.get("YR_CALLER_PYTHON", "").split(".")[:2]), "{}.{}".format(*sys.version_info)
    if caller in ("", own) or not any(b"CodeType" in data for data in pickles):  # cloudpickle's name for bytecode
        return ""
    return f"the calling program runs Python {caller} and the image has Python {own}; use an image with Python {caller}"
