"""Network namespaces on a bridge that has no way out. NIXL listens on every interface, so it runs only in them."""

from __future__ import annotations

import os
import subprocess
from dataclasses import dataclass

from node import run

AS_ROOT = os.geteuid() == 0


@dataclass
class Machine:
    ip: str
    enter: list[str]  # what precedes a command that runs there


class Network:
    """Every machine has the interfaces lo and eth0."""

    def __init__(self) -> None:
        self._keepers: list[subprocess.Popen[bytes]] = []  # a namespace lives until its keeper's input ends
        self._switch = self._namespace("unshare", *([] if AS_ROOT else ["--map-root-user"]))
        ip(self._switch, "link add hub type bridge", "link set hub up")

    def add(self) -> Machine:
        number = len(self._keepers)
        machine = Machine(f"10.85.0.{number}", self._namespace(*self._switch, "unshare"))
        cable = f"link add port{number} type veth peer name eth0 netns {self._keepers[-1].pid}"
        ip(self._switch, cable, f"link set port{number} master hub up")
        ip(machine.enter, "link set lo up", f"address add {machine.ip}/24 dev eth0", "link set eth0 up")
        return machine

    def close(self) -> None:
        for keeper in self._keepers:
            keeper.communicate()

    def _namespace(self, *unshare: str) -> list[str]:
        script = "mount -t sysfs sysfs /sys && echo && exec cat"  # UCX finds interfaces in /sys
        command = [*unshare, "--net", "--mount", "sh", "-c", script]
        keeper = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert keeper.stdout and keeper.stdout.readline(), "this user may not create network namespaces"
        self._keepers.append(keeper)
        user = [] if AS_ROOT else ["--user", "--preserve-credentials"]
        return ["nsenter", f"--target={keeper.pid}", "--net", "--mount", *user]


def ip(enter: list[str], *commands: str) -> None:
    run(*enter, "ip", "-batch", "-", stdin="\n".join(commands) + "\n")
