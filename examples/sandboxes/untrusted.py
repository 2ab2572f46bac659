"""Runs untrusted Python under gVisor, with limits on time, memory and disk, and without a network.

pip install openyuanrong-sandbox
YR_SERVER_ADDRESS=127.0.0.1:8888 YR_TLS=0 YR_TOKEN=... python untrusted.py python:3.12-slim
"""

import sys

from yr_sandbox import NetworkPolicy, Sandbox, SandboxError


def run(image: str, code: str, seconds: int) -> str:
    """Return what the code prints, or why it failed."""
    with Sandbox(image, cpu=1000, memory=256, storage_limit_mb=64, network=NetworkPolicy.block()) as box:
        box.files.write("/tmp/main.py", code)
        try:
            result = box.commands.run("python3 /tmp/main.py", timeout=seconds)
        except SandboxError as error:  # gVisor ends the whole sandbox at its memory limit
            return str(error).strip()
        return str(result.error_message or result.stdout + result.stderr).strip()


if __name__ == "__main__":
    print(run(sys.argv[1], "print(sum(range(100)))", seconds=30))
    print(run(sys.argv[1], "while True: pass", seconds=1))
    print(run(sys.argv[1], "b'x' * (1 << 30)", seconds=30))
