"""witness.py NUMBER SECRET...: prints what a detached instance has lost of its machine, and which secrets it has read.

NUMBER is that of the last change that packaged.py has made. The first run creates the instance.
"""

from __future__ import annotations

import contextlib
import grp
import json
import os
import pwd
import socket
import sys
import tempfile
import threading
from collections.abc import Callable
from pathlib import Path

import yr

INTERVAL = 0.02  # seconds


def own_file() -> Path:
    return Path(tempfile.gettempdir(), "witness")


NEEDS: dict[str, Callable[[], object]] = {
    "names of hosts": lambda: socket.gethostbyname("database.test"),
    "resolv.conf": lambda: Path("/etc/resolv.conf").read_bytes(),
    "ld.so.cache": lambda: Path("/etc/ld.so.cache").read_bytes(),
    "its user": lambda: pwd.getpwuid(os.getuid()),
    "its group": lambda: grp.getgrgid(os.getgid()),
    "its temporary file": lambda: own_file().stat(),
}


def works(action: Callable[[], object]) -> bool:
    with contextlib.suppress(OSError, KeyError):
        return bool(action())
    return False


@yr.instance
class Witness:
    def __init__(self, secrets: list[str]) -> None:
        self.secrets = secrets
        self.faults: set[str] = set()
        own_file().touch()
        threading.Thread(target=self.keep_looking, daemon=True).start()

    def look(self) -> None:
        self.faults.update([f"it lost {what}" for what, need in NEEDS.items() if not works(need)])
        self.faults.update([f"it read {path}" for path in self.secrets if works(Path(path).read_bytes)])

    def keep_looking(self) -> None:
        while not threading.Event().wait(INTERVAL):
            self.look()

    def report(self, number: int) -> dict[str, object]:
        self.look()
        return {
            "pid": os.getpid(),
            "faults": sorted(self.faults),
            "has the new lease": works(lambda: f"lease{number}.test" in Path("/etc/resolv.conf").read_text()),
            "has what is new": [
                works(lambda: pwd.getpwnam(f"user{number}")),
                works(lambda: grp.getgrnam(f"user{number}")),
                works(Path(f"/etc/added{number}.conf").read_bytes),
                works(lambda: os.readlink("/etc/localtime").endswith(f"/GMT+{number % 12 + 1}")),
            ],
        }


if __name__ == "__main__":
    yr.init()
    if changes := int(sys.argv[1]):
        witness = yr.get_instance("witness")
    else:
        options = yr.InvokeOptions(name="witness", custom_extensions={"lifecycle": "detached"})
        witness = Witness.options(options).invoke(sys.argv[2:])
    print(json.dumps(yr.get(witness.report.invoke(changes))))
