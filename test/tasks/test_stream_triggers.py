"""Triggers on streams, which need no broker. test/brokers has those of Kafka and RabbitMQ."""

import base64
import functools
import json

import pytest
import yr
from node import until
from trigger_ledger import Ledger, entry
from yr._core.services.streams import Streams

MAX_BACKLOG = 2000
TO_ACTORS = {"actor": "Account", "method": "add", "name-from": "field:account"}


@pytest.fixture
def ledger(node, tmp_path):
    """An application with a name of its own, which is also that of its stream."""
    ledger = Ledger(node, tmp_path, f"app{len(list(tmp_path.parent.iterdir()))}")
    yield ledger
    node.ask("DELETE", f"/yr/v1/applications/{ledger.name}?delete_data=1")


def send(stream, *bodies, kind="durable"):
    producer = yr.create_stream_producer(stream, yr.ProducerConfig(extend_config={kind: "true"}))
    for body in bodies:
        producer.send(body)
    producer.flush()
    producer.close()


def test_elements_reach_tasks_and_actors_and_bad_ones_become_dead_letters(ledger):
    stream, node = ledger.name, ledger.node
    triggers = {"notes": {"stream": stream, "task": "ledger:note"}, "accounts": {"stream": stream, **TO_ACTORS}}
    assert "trigger" in ledger.deploy(triggers)
    until(lambda: all(ledger.trigger(name)["lag"] == 0 for name in triggers))
    send(stream, entry("ada", 0), b"\xff\x1b[2J", b'{"number": 1}', entry("ada", 1), entry("..", 0))
    until(lambda: ledger.count("ada") == 2 and len(ledger.noted()) == 4)
    letters = ledger.dead_letters("accounts")
    assert [(one["position"], base64.b64decode(one["body"])) for one in letters] == [
        (f"{stream}/2", b"\xff\x1b[2J"),
        (f"{stream}/3", b'{"number": 1}'),
        (f"{stream}/5", entry("..", 0)),
    ]
    assert "no text or number in field account" in letters[1]["error"]
    assert "\x1b" not in node.yr("triggers", "dead-letters", f"{ledger.name}/accounts")
    until(lambda: "to actor Account.add, lag 0, dead letters 3" in node.yr("apps", "show", ledger.name))
    labels = f'{{tenant="default",trigger="{ledger.name}/accounts"}}'
    expected = [
        f"yr_trigger_{name}{labels} {n}\n" for name, n in [("dead_letters", 3), ("messages_total", 5), ("lag", 0)]
    ]
    until(lambda: all(line in node.http("/metrics") for line in expected))

    assert "discarded: 2" in node.yr("triggers", "discard", f"{ledger.name}/accounts", "--through", 2)
    assert [one["number"] for one in ledger.dead_letters("accounts")] == [3]
    assert ledger.trigger("accounts")["dead_letters"] == 1

    node.yr("apps", "remove", ledger.name, "--yes")
    assert ledger.name not in node.yr("triggers", "list")
    assert f"yr.default.{ledger.name}" not in node.yr("stream", "show", stream)
    assert "none of this name" in node.yr("triggers", "dead-letters", f"{ledger.name}/accounts", status=1)


def test_a_refused_release_consumes_nothing_and_a_rollback_skips_nothing(ledger):
    stream = ledger.name
    trigger = {"in": {"stream": stream, "task": "note"}}
    send(stream, b"1", kind="replicated")
    for change, refusal in [
        ({"task": "nose"}, "trigger in: the release has no task nose"),
        ({"task": "", **TO_ACTORS, "method": "sub"}, "Account has no method sub; it has add, read"),
        ({"stream": "$MISSING"}, "stream names a variable that is empty or unknown"),
        ({"topik": "t"}, "did you mean topic?"),
    ]:
        assert refusal in ledger.deploy({"in": trigger["in"] | change}, fails=True)
    ledger.deploy(trigger)
    until(lambda: ledger.noted() == [1])
    ledger.deploy({})
    send(stream, b"2", kind="replicated")
    ledger.node.yr("apps", "rollback", ledger.name)
    until(lambda: ledger.noted() == [1, 2])


def test_a_stream_that_is_created_again_is_read_from_its_start(ledger):
    stream = ledger.name
    send(stream, b"a", b"b")
    trigger = {"in": {"stream": stream, "task": "note", "decode": "text", "envelope": True}}
    ledger.deploy(trigger)
    until(lambda: len(ledger.noted()) == 2)
    ledger.deploy({})
    until(lambda: yr.query_global_consumers_num(stream) == 0)
    yr.delete_stream(stream)
    send(stream, b"c", b"d", b"e")
    ledger.deploy(trigger)
    until(lambda: len(ledger.noted()) == 5)
    assert {"value": "c", "key": "", "headers": {}, "position": f"{stream}/1"} in ledger.noted()


@pytest.mark.parametrize("end", ["removal", pytest.param("timeout", marks=pytest.mark.long)])
def test_the_first_element_waits_for_the_subscription_of_another_trigger(ledger, monkeypatch, end):
    stream = ledger.name
    triggers = {name: {"stream": stream, "task": "note"} for name in ("a", "b")}
    one_consumer = functools.partialmethod(Streams.create_producer, mode=1)  # as STREAM_MODE "MPSC" in C++
    monkeypatch.setattr(Streams, "create_producer", one_consumer)
    send(stream, b"1")
    ledger.deploy(triggers)
    [waiting] = until(
        lambda: [name for name in triggers if "to subscribe too" in ledger.trigger(name).get("error", "")]
    )
    assert ledger.trigger(waiting)["messages"] == 0
    if end == "removal":
        ledger.deploy({waiting: triggers[waiting]})
    until(lambda: ledger.noted() == [1], 30 if end == "removal" else 90)


@pytest.mark.parametrize("has_read", [False, True])
def test_elements_that_are_freed_while_the_trigger_has_no_subscription_are_a_dead_letter(ledger, has_read):
    stream, node = ledger.name, ledger.node
    trigger, read = {"in": {"stream": stream, "task": "note"}}, [1] * has_read
    ledger.deploy(trigger)
    if has_read:
        send(stream, b"1")
    until(lambda: ledger.trigger("in")["lag"] == 0 and ledger.noted() == read)
    ledger.deploy({})
    until(lambda: yr.query_global_consumers_num(stream) == 0)
    if has_read:
        yr.delete_subscription(stream, f"yr.default.{stream}.in")
    else:
        node.yr("stream", "delete", stream)  # as a crash does to a stream that never had a producer
    program = yr.create_stream_consumer(stream, yr.SubscriptionConfig("program"))
    send(stream, b"2", b"3", b"4")
    program.ack(program.receive(3, 10_000)[1].id)
    program.close()
    ledger.deploy(trigger)
    until(lambda: ledger.noted() == [*read, 4])
    [letter] = ledger.dead_letters("in")
    assert f"freed its elements {len(read) + 1} to {len(read) + 2} while" in letter["error"]


@pytest.mark.long
def test_a_backlog_stays_in_the_stream(ledger):
    stream, node, total = ledger.name, ledger.node, 3 * MAX_BACKLOG
    ledger.deploy({"in": {"stream": stream, "task": "note"}})
    node.yr("tasks", "pause", "--name", "note", "--project", ledger.name)
    send(stream, *(json.dumps(n).encode() for n in range(total)))
    until(lambda: ledger.trigger("in")["lag"] == total - MAX_BACKLOG)
    assert ledger.trigger("in")["messages"] == MAX_BACKLOG
    node.yr("tasks", "resume", "--name", "note", "--project", ledger.name)
    until(lambda: len(ledger.noted()) >= total)
    assert sorted(ledger.noted()) == list(range(total))
