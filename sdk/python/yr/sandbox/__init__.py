"""Sandboxes: a directory somewhere in the cluster, and commands that run there.

    sandbox = yr.sandbox.create()
    sandbox.write_file("main.py", b"print(6 * 7)")
    sandbox.exec("python3 main.py")["stdout"]          # "42\\n"
    sandbox.terminate()

With an image, the commands run in a container, whose files outlive its processes. Without one, they are plain
processes of a node. What needs a gateway raises ``YRRuntimeError`` and says so.
"""

from yr.sandbox.instance import SandboxInstance
from yr.sandbox.sandbox import CpDirection, Sandbox, connect, create, restore

__all__ = ["CpDirection", "Sandbox", "SandboxInstance", "connect", "create", "restore"]
