"""A ledger counts each message once and in order, while brokers, masters and workers fail and releases are made."""

import contextlib
import functools
import json
import os
import random
import signal
import sys

import brokers
import pytest
from clients import done
from confluent_kafka import ElectionType
from confluent_kafka.admin import NewPartitions
from node import Node, pause, until
from trigger_ledger import Ledger, entry

MESSAGES = int(os.environ.get("MESSAGES", "100000"))
SEED = int(os.environ.get("YR_SEED", "1"))
ACCOUNTS = [f"account-{number}" for number in range(50)]


def reach(read, goal):
    """Waits for a count to reach a goal. Only a count that stands still fails."""
    while (last := read()) < goal:
        until(lambda: read() > last)


class Scene:
    """Three masters, and an application with a trigger for its actors and one for its task."""

    def __init__(self, stack, folder, client):
        self.client, self.masters, self.sent = client, {}, 0
        for name in "abc":
            node = stack.enter_context(Node(folder / name, YR_PYTHON=sys.executable))
            self.masters[name] = self.start(node, name)
        self.ledger = Ledger(self.masters["a"], folder, "bank")
        self.triggers = {
            "accounts": {**client.source("accounts"), "actor": "Account", "method": "add"},
            "notes": {**client.source("notes"), "task": "note"},
        }

    def start(self, node, name):
        """The ports are fixed, so that a master returns at its address."""
        values = {
            "node_id": name,
            "host_ip": f"127.0.1.{'abc'.index(name) + 1}",
            "function_proxy.grpc_listen_port": 22773,
        }
        other = next((master for master in self.masters.values() if master is not node), None)
        return node.start(*(["--master"] if other else []), cpu=4000, values=values, join=other)

    def send(self, rounds):
        numbers = range(self.sent, self.sent + rounds)
        messages = [(account, entry(account, number)) for number in numbers for account in ACCOUNTS]
        for name in self.triggers:
            self.client.send(name, messages)
        self.sent += rounds

    def owner(self):
        """Returns the master that reads for the actors. Requests go to another master from now on."""
        name = until(lambda: self.ledger.trigger("accounts").get("node"))
        self.ledger.node = next(node for other, node in self.masters.items() if other != name)
        return name

    def await_other_owner(self, name):
        def has_moved():
            status, text = self.ledger.node.ask("GET", "/yr/v1/triggers/accounts?application=bank")
            return status == 200 and json.loads(text).get("node", name) != name

        until(has_moved)

    def crash_master(self):
        node = self.masters[self.owner()]
        node.crash()
        until(lambda: node.daemon() and self.is_healthy())

    def pause_master(self):
        name = self.owner()
        pid = pause(self.masters[name].daemon())
        try:
            self.await_other_owner(name)
        finally:
            os.kill(pid, signal.SIGCONT)
        until(self.is_healthy)

    def power_off_master(self):
        name = self.owner()
        self.masters[name].power_off()
        self.await_other_owner(name)
        self.start(self.masters[name], name)
        until(self.is_healthy)

    def is_healthy(self):
        with contextlib.suppress(OSError):
            return all(node.ask("GET", "/yr/v1/applications/bank")[0] == 200 for node in self.masters.values())

    def kill_workers(self):
        def pids():
            listed = json.loads(self.ledger.node.yr("list", "instances", "-o", "json"))
            return [worker["pid"] for worker in listed if worker.get("pid")]

        for pid in until(pids):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)

    def kill_broker(self):
        self.client.broker.kill()
        self.client.broker.start()

    def pause_broker(self):
        self.client.broker.signal(signal.SIGSTOP)
        try:
            until(lambda: self.ledger.trigger("accounts").get("error"))
        finally:
            self.client.broker.signal(signal.SIGCONT)

    def release(self):
        self.triggers["accounts"]["name-from"] = "field:account"  # a changed trigger connects again
        self.ledger.deploy(self.triggers, *self.client.secrets, code="# the next release")

    def refuse_release(self):
        assert "boom" in self.ledger.deploy(
            self.triggers, *self.client.secrets, code="raise Exception('boom')", status=1
        )

    def remove_and_roll_back(self):
        self.ledger.deploy({}, *self.client.secrets)
        self.send(1)
        self.ledger.node.yr("apps", "rollback", "bank")

    def run(self, *own_faults):
        faults = [self.crash_master, self.pause_master, self.power_off_master, self.kill_workers, self.kill_broker]
        faults += [self.pause_broker, self.release, self.refuse_release, self.remove_and_roll_back, *own_faults]
        random.Random(SEED).shuffle(faults)
        self.ledger.deploy(self.triggers, *self.client.secrets)
        for fault in faults:
            before = self.sent * len(ACCOUNTS)
            self.send(-(-MESSAGES // len(ACCOUNTS) // len(faults)))
            reach(lambda: self.ledger.trigger("accounts")["messages"], before + 1)
            print("fault:", fault.__name__, flush=True)
            fault()
        for account in ACCOUNTS:
            reach(functools.partial(self.ledger.count, account), self.sent)
        total = self.sent * len(ACCOUNTS)
        reach(lambda: len(self.ledger.noted()), total)
        until(lambda: all(self.ledger.trigger(name)["lag"] == 0 for name in self.triggers))
        assert total >= MESSAGES and not self.ledger.repeated()
        for name in self.triggers:
            shown = self.ledger.trigger(name)
            assert (shown["messages"], shown["dead_letters"]) == (total, 0)
        assert [self.ledger.count(account) for account in ACCOUNTS] == [self.sent] * len(ACCOUNTS)


@pytest.mark.timeout(1800)
def test_kafka(kafka, tmp_path):
    with contextlib.ExitStack() as stack:
        second = stack.enter_context(brokers.Kafka(tmp_path / "kafka", 2))
        until(lambda: len(kafka.admin.list_topics().brokers) == 2)
        for topic in "accounts", "notes":
            kafka.create(topic, partitions=4, replicas=2)
        scene = Scene(stack, tmp_path, kafka)

        def partitions():
            return kafka.admin.list_topics("accounts").topics["accounts"].partitions.values()

        def move_leaders():
            second.kill()
            until(lambda: all(partition.leader == 1 for partition in partitions()))
            scene.send(1)
            second.start()
            until(lambda: all(len(partition.isrs) == 2 for partition in partitions()))
            kafka.admin.elect_leaders(ElectionType.PREFERRED).result()

        def add_partitions():  # this gives keys other partitions, so only the topic without an order gets more
            done(kafka.admin.create_partitions([NewPartitions("notes", 7)]))

        scene.run(move_leaders, add_partitions)


@pytest.mark.timeout(1800)
def test_rabbitmq(rabbitmq, tmp_path):
    for queue in "accounts", "notes":
        rabbitmq.create(queue)
    with contextlib.ExitStack() as stack:
        Scene(stack, tmp_path, rabbitmq).run()
