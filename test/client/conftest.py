"""A real node, and a machine with only the client: the command without the node, and a Python like that of macOS."""

import os
import sys
from pathlib import Path

import pytest
from node import ROOT, TEMPORARY, Node, run, tls_values

CLIENT = ROOT / "build" / "client" / "yr"


class Laptop:
    """Runs commands in an empty home folder. The options of its methods are those of `node.run`."""

    def __init__(self, home):
        assert CLIENT.exists(), f"{CLIENT} is missing; scripts/client.sh builds it"
        self.home = home
        self.env = {
            "HOME": str(home),
            "PATH": f"{CLIENT.parent}:{os.defpath}",
            "PYTHONPATH": f"{Path(__file__).with_name('macos')}:{ROOT}/sdk/python",
        }

    def run(self, *argv, **options):
        return run(*argv, env=self.env, cwd=self.home, **options)

    def yr(self, *args, **options):
        return self.run(CLIENT, *args, **options)

    def python(self, *args, **options):
        return self.run(sys.executable, *args, **options)


@pytest.fixture
def laptop(tmp_path):
    return Laptop(tmp_path)


@pytest.fixture(scope="package")
def node(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("yr")).start(*TEMPORARY) as node:
        yield node


@pytest.fixture
def logged_in(laptop, node):
    laptop.yr("login", node.server_address, "--token", node.token)
    return laptop


@pytest.fixture
def logged_in_with_tls(laptop, tmp_path_factory):
    certs = tmp_path_factory.mktemp("certs")
    with Node(tmp_path_factory.mktemp("yr")).start(*TEMPORARY, values=tls_values(certs)) as node:
        laptop.yr("login", node.server_address, "--token", node.token, "--ca", certs / "node" / "ca.crt")
        yield laptop
