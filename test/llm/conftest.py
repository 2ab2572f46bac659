"""Tests of yr.adapters with the real libraries: `make test-llm` installs those, and runs without a network."""

import contextlib
import logging
import re

import pytest
from engine import address
from node import ROOT, Node
from yr.datasystem import KVClient

logging.disable(logging.DEBUG)  # torch logs every step of a checkpoint


def client_of(node):
    client = KVClient(**address(node))
    client.init()
    return client


def blocks_of(node):
    return set(client_of(node).list_keys("yr.block:"))


def programs_of(page, heading):
    """Returns the Python blocks between a heading of a page and the next heading."""
    _, section = (ROOT / "docs" / page).read_text().split(f"# {heading}\n")
    return re.findall(r"```python\n(.*?)```", section.partition("\n##")[0], re.DOTALL)


def variables_of(node):
    """Returns the environment in which a client without options finds the node."""
    return {f"DATASYSTEM_{name.upper()}": str(value) for name, value in address(node).items()}


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("node")).start() as node:
        yield node


@pytest.fixture
def start(tmp_path_factory):
    """Returns a function that starts a node for this test, with the options of `Node.start`."""
    with contextlib.ExitStack() as stack:
        yield lambda **options: stack.enter_context(Node(tmp_path_factory.mktemp("node")).start(**options))
