"""Imports pytest and the harness into the process from which a node forks its workers.

A worker that imports a test module would otherwise spend twenty times its own start on these two imports.
"""

import contextlib

with open("/proc/self/cmdline", "rb") as command, contextlib.suppress(ImportError):
    if b"yr._worker.template" in command.read():
        import node  # noqa: F401
        import pytest  # noqa: F401
