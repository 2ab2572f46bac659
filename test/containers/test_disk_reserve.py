"""Containers leave the reserve of a master's disk alone."""

from __future__ import annotations

from pathlib import Path

import pytest
from container_lab import Node, output, until
from yr_sandbox import NetworkPolicy, Sandbox


@pytest.mark.long
def test_a_sandbox_that_fills_the_disk_is_ended(home: Path, busybox: str, monkeypatch: pytest.MonkeyPatch) -> None:
    data = home / "small" / "data"
    data.mkdir(parents=True)
    output("mount", "-t", "tmpfs", "-o", "size=300m,mode=700", "small", data)
    try:
        node = Node(data.parent, "127.0.0.9", {"frontend.port": 18888})
        try:
            variables = {"YR_SERVER_ADDRESS": "127.0.0.9:18888", "YR_TOKEN": node.token("default"), "YR_TLS": "0"}
            for name, value in variables.items():
                monkeypatch.setenv(name, value)
            options = {"runtime": "runc", "memory": 1024, "network": NetworkPolicy.block()}
            with Sandbox(busybox, **options) as quiet, Sandbox(busybox, **options) as greedy:
                writer = "while dd if=/dev/zero bs=1M count=4 conv=fsync >>/big; do sleep 0.1; done"
                greedy.commands.run(writer, background=True)
                until(lambda: not greedy.is_running())
                log = next(node.home.rglob("*-function_agent.log"))
                until(lambda: "kept writing" in log.read_text())
                assert quiet.is_running()
                until(lambda: "FULL" not in node.yr("status"))
                node.yr("ds", "set", "key", "1", "--mode", "WRITE_THROUGH_L2_CACHE")
        finally:
            node.stop()
    finally:
        output("umount", "-l", data)
