"""Real brokers for tests and benchmarks. Start them only in a network without a way out, as test/brokers/run.sh makes.

`scripts/setup.sh kafka` and `scripts/setup.sh rabbitmq` install them. Their ports are fixed.
"""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
from pathlib import Path
from typing import Any, TypeVar

from node import BRIEF_JVM, ROOT, run, until

TOOLS = ROOT / "build" / "tools"
USER, PASSWORD = "shop", "right-password"

_Broker = TypeVar("_Broker", bound="Broker")


class Broker:
    """A server whose files are in `folder`. It runs during `with`."""

    def __init__(self, folder: Path, host: str, port: int) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.folder, self.host, self.port = folder, host, port
        self.command: list[object] = []
        self.env = dict(os.environ)

    def __enter__(self: _Broker) -> _Broker:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def start(self) -> None:
        """Starts the server with the data that it has, and waits until it listens."""
        with open(self.folder / "log", "ab") as log:
            argv = list(map(str, self.command))
            self.process = subprocess.Popen(argv, env=self.env, stdout=log, stderr=log, start_new_session=True)
        until(lambda: self._listens() or self.process.poll() is not None, 300)
        assert self.process.poll() is None, (self.folder / "log").read_text()[-4000:]

    def signal(self, number: int) -> None:
        os.killpg(self.process.pid, number)

    def kill(self) -> None:
        if self.process.poll() is None:
            self.signal(signal.SIGKILL)
        self.process.wait()
        until(lambda: not self._listens())  # the server may be a child of that process

    def _listens(self) -> bool:
        with socket.socket() as connection:
            return connection.connect_ex((self.host, self.port)) == 0


def issue_certificate(folder: Path, host: str) -> Path:
    """Writes key.pem and cert.pem, which is its own authority, and returns the folder."""
    subject = ("-subj", "/CN=broker", "-addext", f"subjectAltName=IP:{host}")
    files = ("-keyout", folder / "key.pem", "-out", folder / "cert.pem")
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", *subject, *files)
    return folder


class Kafka(Broker):
    """Broker `number` at 127.0.0.NUMBER. The first is also the controller.

    Port 9092 is open to all. Port 9094 has TLS with cert.pem, and wants USER and PASSWORD by PLAIN or SCRAM-SHA-512.
    """

    def __init__(self, folder: Path, number: int = 1, jvm: tuple[str, ...] = (*BRIEF_JVM, "-Xmx512m")) -> None:
        super().__init__(folder, f"127.0.0.{number}", 9092)
        self.address = f"{self.host}:9092"
        issue_certificate(folder, self.host)
        (folder / "both.pem").write_text((folder / "key.pem").read_text() + (folder / "cert.pem").read_text())
        listeners = f"PLAINTEXT://{self.address},SASL_SSL://{self.host}:9094"
        modules, sasl = "org.apache.kafka.common.security", "listener.name.sasl_ssl"
        settings = {
            "node.id": number,
            "process.roles": "broker,controller" if number == 1 else "broker",
            "listeners": listeners + (",CONTROLLER://127.0.0.1:9093" if number == 1 else ""),
            "advertised.listeners": listeners,
            "controller.listener.names": "CONTROLLER",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL",
            "controller.quorum.voters": "1@127.0.0.1:9093",
            "log.dirs": folder / "data",
            "auto.create.topics.enable": "false",
            "offsets.topic.num.partitions": 1,
            "offsets.topic.replication.factor": 1,
            "transaction.state.log.num.partitions": 1,
            "transaction.state.log.replication.factor": 1,
            "transaction.state.log.min.isr": 1,
            "group.initial.rebalance.delay.ms": 0,
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": folder / "both.pem",
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512",
            f"{sasl}.plain.sasl.jaas.config": f'{modules}.plain.PlainLoginModule required user_{USER}="{PASSWORD}";',
            f"{sasl}.scram-sha-512.sasl.jaas.config": f"{modules}.scram.ScramLoginModule required;",
        }
        config = folder / "server.properties"
        config.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        java = ("java", "-cp", TOOLS / "kafka" / "*")
        scram = ("--add-scram", f"SCRAM-SHA-512=[name={USER},password={PASSWORD}]")
        run(
            *java, *BRIEF_JVM, "kafka.tools.StorageTool", "format", "-c", config, "-t", "yr-brokers-of-a-test-A", *scram
        )
        self.command = [*java, *jvm, "kafka.Kafka", config]


class RabbitMQ(Broker):
    """A server that admits USER with PASSWORD, at port 5672 and with TLS at 5671. It has the given durable queues."""

    def __init__(self, folder: Path, host: str = "127.0.0.1", queues: tuple[str, ...] = ()) -> None:
        super().__init__(folder, host, 5672)
        self.url = f"amqp://{host}:5672/"
        issue_certificate(folder, host)
        definitions: dict[str, Any] = {
            "vhosts": [{"name": "/"}],
            "users": [{"name": USER, "password": PASSWORD, "tags": ""}],
            "permissions": [{"user": USER, "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}],
            "queues": [{"name": name, "vhost": "/", "durable": True, "auto_delete": False} for name in queues],
        }
        (folder / "definitions.json").write_text(json.dumps(definitions))
        (folder / "rabbitmq.conf").write_text(
            f"listeners.tcp.1 = {host}:5672\nlisteners.ssl.1 = {host}:5671\n"
            f"ssl_options.certfile = {folder}/cert.pem\nssl_options.keyfile = {folder}/key.pem\n"
            f"ssl_options.cacertfile = {folder}/cert.pem\nload_definitions = {folder}/definitions.json\n"
        )
        self._erlang = TOOLS / "rabbitmq/usr/lib/erlang/bin"
        self.env |= {
            "PATH": f"{self._erlang}:{os.environ['PATH']}",
            "HOME": str(folder),
            "RABBITMQ_NODENAME": "rabbit@localhost",
            "RABBITMQ_CONFIG_FILE": str(folder / "rabbitmq.conf"),
            "RABBITMQ_ENABLED_PLUGINS_FILE": str(folder / "plugins"),
            "RABBITMQ_MNESIA_BASE": str(folder / "data"),
            "RABBITMQ_LOG_BASE": str(folder),
            "RABBITMQ_LOGS": "-",
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+sbwt none +sbwtdcpu none +sbwtdio none",  # no spinning
        }
        self.command = list((TOOLS / "rabbitmq/usr/lib/rabbitmq/lib").glob("*/sbin/rabbitmq-server"))

    def __enter__(self) -> RabbitMQ:
        self._port_mapper = subprocess.Popen([self._erlang / "epmd"])  # otherwise Erlang starts one that never ends
        return super().__enter__()

    def __exit__(self, *_: object) -> None:
        self.kill()
        self._port_mapper.kill()
        self._port_mapper.wait()
