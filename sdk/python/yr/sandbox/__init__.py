"""Sandboxes: a directory somewhere in the cluster, and commands that run there.

    sandbox = yr.sandbox.create()
    sandbox.write_file("main.py", b"print(6 * 7)")
    sandbox.exec("python3 main.py")["stdout"]          # "42\\n"
    sandbox.terminate()

A sandbox is an instance, and its commands are plain processes of its node. They end with it, whatever they have
started. With an image they run in a container. What needs a gateway raises ``YRRuntimeError`` and says so.
"""

from yr.sandbox.instance import SandboxInstance
from yr.sandbox.sandbox import CpDirection, Sandbox, create, restore

__all__ = ["CpDirection", "Sandbox", "SandboxInstance", "create", "restore"]
