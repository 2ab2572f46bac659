"""Installs packages of conda-forge into a directory, on a machine that has no conda.

    scripts/conda.py DIRECTORY SPEC...

CONDA_CHANNEL_ALIAS names a mirror, as it does for conda. scripts/setup.sh is the only caller.
"""

from __future__ import annotations

import asyncio
import os
import sys

import rattler


async def install(directory: str, specs: list[str]) -> None:
    """Make ``directory`` an environment with ``specs`` and what they depend on."""
    mirror = os.environ.get("CONDA_CHANNEL_ALIAS")
    channel = f"{mirror.rstrip('/')}/conda-forge" if mirror else "conda-forge"
    records = await rattler.solve([channel], specs, virtual_packages=rattler.VirtualPackage.detect())
    await rattler.install(records, target_prefix=directory, show_progress=False)


if __name__ == "__main__":
    asyncio.run(install(sys.argv[1], sys.argv[2:]))
    os._exit(0)  # the threads of rattler can crash an interpreter that shuts down
