"""The report for owners of cards, with a network namespace as the second machine."""

import contextlib
import os
import sys

import pytest
from device_lab import HARDWARE, HERE, NIXL_FOLDER, TRANSPORT
from device_network import Network
from node import run


@pytest.mark.long
@pytest.mark.skipif(bool(HARDWARE or TRANSPORT) or not NIXL_FOLDER.exists(), reason="it runs once, and needs NIXL")
@pytest.mark.parametrize(
    ("driver", "ucx", "passed"), [("cuda", "tcp", 14), ("ascend", "tcp", 14), ("host", "none", 10)]
)
def test_two_machines(tmp_path, driver, ucx, passed):
    with contextlib.closing(Network()) as network:
        here, there = network.add(), network.add()
        enter = " ".join(there.enter[:4])  # the caller is in the user namespace already
        ssh = tmp_path / "ssh"
        ssh.write_text(f'#!/bin/sh\nSSH_CONNECTION="{here.ip} 1 {there.ip} 22" exec {enter} sh -c "$2"\n')
        ssh.chmod(0o755)
        env = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}", "UCX_TLS": ucx}
        env["UCX_PROTO_EMULATION_ENABLE"] = "y"
        report = run(*here.enter, sys.executable, HERE / "report.py", driver, "there", env=env, status=int(passed < 14))
    assert f"{passed} of 14 checks passed" in report
    assert report.count("their path was fallback") == 14 - passed
