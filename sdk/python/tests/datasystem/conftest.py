"""Clients of a real node."""

from __future__ import annotations

import itertools
import os
import threading

import pytest
from yr._core.services.keys import Keys
from yr.datasystem import KVClient, ObjectClient


@pytest.fixture(scope="module")
def address(cluster):
    """Host and port of the node."""
    host, port = cluster.server_address.split(":")
    return host, int(port)


@pytest.fixture(autouse=True)
def _no_environment(monkeypatch):
    for variable in [v for v in os.environ if v.startswith(("YR_", "DATASYSTEM_")) and v != "YR_EDITION"]:
        monkeypatch.delenv(variable)


@pytest.fixture
def connect(address):
    """Return a function that gives a new, connected client: ``connect(ObjectClient)``."""

    def connect(kind, **options):
        client = kind(*address, **options)
        client.init()
        return client

    return connect


@pytest.fixture
def client(connect):
    return connect(KVClient)


@pytest.fixture
def objects(connect):
    return connect(ObjectClient)


_numbers = itertools.count()


@pytest.fixture
def name():
    """Return a function that gives a key which no other test has."""
    return lambda: f"key-{os.getpid()}-{next(_numbers)}"


@pytest.fixture
def replace_responses(monkeypatch):
    """Return a function that takes error codes. The node applies the next updates, but the SDK gets those errors."""
    codes, update = [], Keys.update

    def replaced(*arguments):
        answer = update(*arguments)
        is_background = threading.current_thread().name == "yr-lock"
        return {"status": {"code": codes.pop(0), "message": "replaced"}} if codes and not is_background else answer

    monkeypatch.setattr(Keys, "update", replaced)
    return lambda *more: codes.extend(more)
