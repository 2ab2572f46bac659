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
