"""The brokers that all tests share, and their clients."""

import socket
import sys

import brokers
import pytest
from clients import KafkaClient, RabbitClient
from node import Node
from trigger_ledger import Ledger


def pytest_configure(config):
    config.addinivalue_line("filterwarnings", "ignore:BlockingConnection is deprecated")


def pytest_collection_finish():
    assert [name for _, name in socket.if_nameindex() if name.startswith(("eth", "en"))] == [], "use run.sh"


@pytest.fixture(scope="session")
def kafka(tmp_path_factory):
    with brokers.Kafka(tmp_path_factory.mktemp("kafka")) as broker:
        yield KafkaClient(broker)


@pytest.fixture(scope="session")
def rabbitmq(tmp_path_factory):
    with brokers.RabbitMQ(tmp_path_factory.mktemp("rabbitmq")) as broker:
        yield RabbitClient(broker)


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("yr"), YR_PYTHON=sys.executable).start() as node:
        yield node


@pytest.fixture
def ledger(node, tmp_path):
    """An application with a name of its own, which the test also gives its topic or queue."""
    ledger = Ledger(node, tmp_path, f"app{len(list(tmp_path.parent.iterdir()))}")
    yield ledger
    node.ask("DELETE", f"/yr/v1/applications/{ledger.name}?delete_data=1")
