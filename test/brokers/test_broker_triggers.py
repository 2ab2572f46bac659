"""What triggers do with each broker's own features, and how a release names a mistake."""

import base64
import json
import re
from pathlib import Path

import pytest
from brokers import PASSWORD, USER
from clients import done
from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, Producer, TopicPartition
from node import until
from trigger_ledger import entry

NOTE = {"task": "note"}
ACCOUNTS = {"actor": "Account", "method": "add"}


@pytest.fixture(params=["kafka", "rabbitmq"])
def client(request):
    return request.getfixturevalue(request.param)


def numbers(*values):
    return [(None, json.dumps(value).encode()) for value in values]


def test_a_header_names_the_actor_and_a_bad_message_holds_up_nothing(client, ledger):
    name = ledger.name
    client.create(name)
    client.send(name, [("k", entry("ada", 0)), ("k", b"\x00 no JSON")], headers={"who": "ada"})
    client.send(name, [("k", entry("nobody", 0))])
    client.send(name, [("k", entry("ada", 1))], headers={"who": "ada"})
    ledger.deploy({"in": {**client.source(name), **ACCOUNTS, "name-from": "header:who"}}, *client.secrets)
    until(lambda: ledger.count("ada") == 2)
    undecodable, unaddressed = ledger.dead_letters("in")
    assert base64.b64decode(undecodable["body"]) == b"\x00 no JSON" and base64.b64decode(undecodable["key"]) == b"k"
    assert "no header who" in unaddressed["error"]


def test_bytes_and_large_messages(client, ledger):
    name, fitting, too_large = ledger.name, b"\xff" * 700_000, b"\xfe" * (1 << 20)
    client.create(name, **({"max.message.bytes": 4 << 20} if "kafka" in client.source(name) else {}))
    client.send(name, [("k", fitting), ("k", too_large), ("k", b"\x00")])
    code = "@yr.task\ndef measure(body: bytes):\n    write_note([len(body), body[0]])\n"
    ledger.deploy({"in": {**client.source(name), "task": "measure", "decode": "bytes"}}, *client.secrets, code=code)
    until(lambda: sorted(ledger.noted()) == [[1, 0], [700_000, 255]])
    [letter] = ledger.dead_letters("in")
    assert base64.b64decode(letter["body"]) == too_large and "a task can get 1048576" in letter["error"]


def test_a_release_names_a_wrong_address_or_password_of_kafka(kafka, ledger):
    name, ca = ledger.name, (kafka.broker.folder / "cert.pem").read_text()
    kafka.create(name)
    kafka.send(name, numbers(1))
    secure = {"kafka": "127.0.0.1:9094", "topic": name, "tls": True, "ca": "$CA", "sasl": "scram-sha-512"}
    secure |= {"user": USER, "password": "$PASSWORD", **NOTE}
    secrets = ("-e", f"CA={ca}", "-e", f"PASSWORD={PASSWORD}", "-e", "WRONG=wrong-password")
    for change, refusal in [
        ({"kafka": "127.0.0.1:9"}, "no broker responds at 127.0.0.1:9"),
        ({"password": "$WRONG"}, "refuses the user or the password"),
        ({"password": "$WRONG", "sasl": "plain"}, "refuses the user or the password"),
        ({"password": PASSWORD}, "must come from secrets"),
        ({"ca": ""}, "unknown authority"),
        ({"ca": "", "tls": False}, "check the address, tls and sasl"),
        ({"topic": "missing"}, 'has no topic "missing"'),
    ]:
        said = ledger.deploy({"in": secure | change}, *secrets, fails=True)
        assert refusal in said and "-password" not in said
    assert ledger.noted() == []
    ledger.deploy({"in": secure}, *secrets)
    until(lambda: ledger.noted() == [1])
    ledger.deploy({"in": secure | {"sasl": "plain"}}, *secrets)
    kafka.send(name, numbers(2))
    until(lambda: ledger.noted() == [1, 2])


def test_a_release_names_a_wrong_address_or_password_of_rabbitmq(rabbitmq, ledger):
    name, ca = ledger.name, (rabbitmq.broker.folder / "cert.pem").read_text()
    rabbitmq.create(name)
    rabbitmq.send(name, numbers(1))
    secure = {"rabbitmq": "$URL", "queue": name, "ca": "$CA", **NOTE}
    url = f"amqps://{USER}:{PASSWORD}@127.0.0.1:5671/"
    for given, change, refusal in [
        (url.replace("5671", "9"), {}, "no broker responds at 127.0.0.1:9"),
        (url.replace("right", "wrong"), {}, "refuses the user or the password"),
        (url + "other", {}, "refuses the virtual host"),
        (url, {"rabbitmq": url}, "must come from secrets"),
        (url, {"ca": ""}, "unknown authority"),
        (url, {"queue": "missing"}, 'has no queue "missing"'),
    ]:
        said = ledger.deploy({"in": secure | change}, "-e", f"CA={ca}", "-e", f"URL={given}", fails=True)
        assert refusal in said and "-password" not in said
    assert rabbitmq.waiting(name) == 1
    ledger.deploy({"in": secure}, "-e", f"CA={ca}", "-e", f"URL={url}")
    until(lambda: ledger.noted() == [1])
    assert PASSWORD not in ledger.node.http(f"/yr/v1/applications/{name}") + ledger.node.http("/yr/v1/triggers")


def test_rabbitmq_repeats_only_messages_without_an_id(rabbitmq, ledger):
    name = ledger.name
    rabbitmq.create(name, **{"x-queue-type": "quorum", "x-single-active-consumer": True})
    rabbitmq.send(name, numbers(1, 1, 2), message_id="same")
    rabbitmq.send(name, numbers(3, 3), with_ids=False)
    ledger.deploy({"in": {**rabbitmq.source(name), **NOTE}}, *rabbitmq.secrets)
    until(lambda: len(ledger.noted()) >= 4)
    rabbitmq.send(name, numbers(1, 4), message_id="same")
    until(lambda: 4 in ledger.noted())
    assert sorted(ledger.noted()) == [1, 2, 3, 3, 4] and ledger.trigger("in")["messages"] == 5


def test_a_deleted_queue_degrades_the_application_and_blocks_no_release(rabbitmq, ledger):
    name, node = ledger.name, ledger.node
    triggers = {"in": {**rabbitmq.source(name), **NOTE}}
    rabbitmq.create(name)
    ledger.deploy(triggers, *rabbitmq.secrets)
    with rabbitmq.channel() as channel:
        channel.queue_delete(name)
    until(lambda: re.search(r"degraded\ntrigger in: .* has no queue", node.yr("apps", "show", name)))
    assert f'yr_trigger_failing{{tenant="default",trigger="{name}/in"}} 1' in node.http("/metrics")
    assert "has no queue" in str(json.loads(ledger.deploy(triggers, *rabbitmq.secrets, "-o", "json"))["warnings"])
    rabbitmq.create(name)
    rabbitmq.send(name, numbers(1))
    until(lambda: ledger.noted() == [1] and ", ready" in node.yr("apps", "show", name))


def committed(kafka, group):
    [offsets] = done(kafka.admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)]))
    return [partition.offset for partition in offsets.topic_partitions]


def test_kafka_continues_after_a_former_consumer_and_reads_only_committed_transactions(kafka, ledger):
    name = ledger.name
    kafka.create(name)
    kafka.send(name, numbers("old", 1))
    former = Consumer({**kafka.settings, "group.id": name})
    former.commit(offsets=[TopicPartition(name, 0, 1)], asynchronous=False)
    former.close()
    producer = Producer({**kafka.settings, "transactional.id": name})
    producer.init_transactions()
    for body, end in (b'"aborted"', producer.abort_transaction), (None, producer.commit_transaction):
        producer.begin_transaction()
        producer.produce(name, body)
        producer.flush()
        end()
    ledger.deploy({"in": {**kafka.source(name), "group": name, **NOTE}})
    until(lambda: committed(kafka, name) == [6] and len(ledger.noted()) >= 2)  # four messages and two markers
    assert sorted(map(str, ledger.noted())) == ["1", "None"] and ledger.dead_letters("in") == []


def test_kafka_messages_that_were_deleted_unread_are_reported(kafka, ledger):
    name = ledger.name
    triggers = {"in": {**kafka.source(name), **NOTE}}
    kafka.create(name)
    kafka.send(name, numbers(0))
    ledger.deploy(triggers)
    until(lambda: ledger.noted() == [0])
    ledger.deploy({})
    kafka.send(name, numbers(1, 2, 3))
    done(kafka.admin.delete_records([TopicPartition(name, 0, 3)]))
    ledger.deploy(triggers)
    until(lambda: ledger.noted() == [0, 3])
    [letter] = ledger.dead_letters("in")
    assert "deleted the offsets 1 to 2 before they were read" in letter["error"]

    done(kafka.admin.delete_topics([name]))
    until(lambda: name not in kafka.admin.list_topics().topics)
    kafka.create(name)
    kafka.send(name, numbers(*range(10, 16)))
    until(lambda: sorted(ledger.noted()) == [0, 3, *range(10, 16)])


def test_a_backlog_of_a_million_messages_stays_in_kafka(kafka, ledger):
    name, node, total = ledger.name, ledger.node, 1_000_000

    def memory():
        return int(re.search(r"RssAnon:\s+(\d+)", Path(f"/proc/{node.daemon()}/status").read_text())[1]) << 10

    kafka.create(name, partitions=8)
    kafka.send(name, ((None, b'{"number": %d, "note": "%s"}' % (n, b"x" * 80)) for n in range(total)))
    ledger.deploy({})
    node.yr("tasks", "pause", "--name", "note", "--project", name)
    before = memory()
    ledger.deploy({"in": {**kafka.source(name), **NOTE}})
    until(lambda: ledger.trigger("in")["lag"] == total - 2000)
    print(f"the backlog has added {(memory() - before) / 1e6:.0f} MB")
    assert memory() - before < 50e6
