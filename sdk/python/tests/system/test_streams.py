"""``yr``'s functions for streams on a real node. What streams do is tested in tests/datasystem/test_streams.py."""

from __future__ import annotations

import os
import threading
import time
from unittest import mock

import pytest
import yr
from node import Node
from yr.stream import SubscriptionType

from .test_spill import node  # noqa: F401 (a fixture)

DURABLE = {"durable": "true"}


def opened(name, **config):
    """Return a producer and a consumer of a stream."""
    config = yr.ProducerConfig(**{"max_stream_size": 16 << 20, **config})
    producer = yr.create_stream_producer(name, config)
    return producer, yr.create_stream_consumer(name, yr.SubscriptionConfig("sub"))


def test_elements_have_their_bytes_and_an_id(connected):
    producer, consumer = opened("elements", auto_clean_up=True)
    producer.send(b"one")
    producer.send(yr.Element(value=b"two", ele_id=77))
    producer.send(bytearray(b"three"), 1000)
    elements = consumer.receive(1000, 3)
    assert [(e.data, e.id) for e in elements] == [(b"one", 1), (b"two", 2), (b"three", 3)]
    assert type(elements[0].data) is bytes
    consumer.ack(3)
    assert consumer.receive(1) == []
    assert (yr.query_global_producers_num("elements"), yr.query_global_consumers_num("elements")) == (1, 1)
    producer.close()
    consumer.close()
    assert yr.query_global_producers_num("elements") == 0
    for call in (lambda: producer.send(b"x"), lambda: consumer.receive(1), lambda: yr.delete_stream("elements")):
        with pytest.raises(RuntimeError):
            call()


def test_a_receive_that_is_interrupted_while_it_maps_memory_skips_nothing(connected, monkeypatch):
    producer, consumer = opened("unmapped", auto_clean_up=True)
    first, second = b"1" * 70_000, b"2" * 70_000  # Each large element has a place of its own.
    producer.send(first)
    producer.send(second)
    producer.flush()
    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr("yr._core.streams.Consumer._read", mock.Mock(side_effect=KeyboardInterrupt))
        consumer.receive(60_000, 1)
    received = consumer.receive(60_000, 1)
    assert [(e.id, e.data == first) for e in received] == [(1, True)]
    assert [e.data for e in consumer.receive(60_000, 1)] == [second]


def test_finalize_ends_the_receive_of_another_thread(connected):
    _, consumer = opened("finalized", auto_clean_up=True)
    errors = []

    def receive():
        try:
            consumer.receive(3_600_000)
        except RuntimeError as e:
            errors.append(e)

    thread = threading.Thread(target=receive, daemon=True)
    thread.start()
    while consumer._consumer._corr == 0:  # it waits at the node
        time.sleep(0.001)
    yr.finalize()
    thread.join(20)
    assert errors


@pytest.mark.parametrize("field", ["max_stream_size", "retain_for_num_consumers", "reserve_size"])
def test_negative_settings_are_named(connected, field):
    with pytest.raises(RuntimeError, match=f"^Invalid parameter, {field}: -1, expect >= 0$"):
        yr.create_stream_producer("negative", yr.ProducerConfig(**{field: -1}))


def test_what_is_refused_says_why(connected):
    with pytest.raises(yr.YRRuntimeError, match=r"failed to create stream producer.*multiple of 4096"):
        yr.create_stream_producer("refused", yr.ProducerConfig(page_size=1000))
    with pytest.raises(yr.YRRuntimeError, match="1 to 255 characters"):
        yr.create_stream_producer("not a name", yr.ProducerConfig())
    with pytest.raises(yr.YRRuntimeError, match="only subscriptions of type STREAM"):
        yr.create_stream_consumer("refused", yr.SubscriptionConfig("sub", SubscriptionType.ROUND_ROBIN))


def test_a_wrong_type_names_what_has_it(connected):
    for name, call in {
        "config": lambda: yr.create_stream_producer("typed", None),
        "stream_name": lambda: yr.create_stream_producer(5, yr.ProducerConfig()),
        "subscription_name": lambda: yr.create_stream_consumer("typed", yr.SubscriptionConfig(5)),
    }.items():
        with pytest.raises(TypeError, match=f"^invalid type for '{name}', actual: .*, expect: "):
            call()


def test_the_default_type_shows_its_siblings():
    assert yr.SubscriptionConfig.subscriptionType.STREAM is SubscriptionType.STREAM
    assert yr.SubscriptionConfig.subscriptionType.ROUND_ROBIN is SubscriptionType.ROUND_ROBIN


def test_a_durable_stream_outlives_the_node_and_says_what_its_disk_lost(tmp_path):
    with Node(tmp_path).start() as own, own.driver():
        producer, consumer = opened("orders", extend_config=DURABLE)
        for element in (b"read", b"kept", b"damaged", b"behind"):
            producer.send(element)
            producer.flush()
        consumer.ack(consumer.receive(1000, 1)[0].id)

    for directory, _, files in os.walk(tmp_path / "data" / "streams"):
        for name in files:
            with open(os.path.join(directory, name), "r+b") as file:
                data = file.read()
                file.seek(0)
                file.write(data.replace(b"damaged", b"damagee"))

    with Node(tmp_path).start() as own, own.driver():
        producer, consumer = opened("orders", extend_config=DURABLE)
        (element,) = consumer.receive(1000, 3)
        assert (element.data, element.id) == (b"kept", 2)
        with pytest.raises(yr.YRRuntimeError, match="elements 3 to 3 are lost"):
            consumer.receive(1000, 1)
        producer.send(b"new")
        assert [(e.data, e.id) for e in consumer.receive(1000, 2)] == [(b"behind", 4), (b"new", 5)]


def test_closing_a_consumer_that_has_failed_keeps_its_durable_subscription(node):  # noqa: F811
    started = node()
    producer, consumer = opened("orders", extend_config=DURABLE)
    producer.send(b"unread")
    producer.flush()
    started.crash()
    with pytest.raises(yr.YRRuntimeError, match="code: 423009"):
        consumer.receive(30_000, 2)
    consumer.close()

    _, consumer = opened("orders", extend_config=DURABLE)
    assert [element.data for element in consumer.receive(30_000, 1)] == [b"unread"]


def test_a_backup_holds_a_replicated_stream_and_its_subscriptions(tmp_path):
    config = yr.ProducerConfig(extend_config={"replicated": "true"})
    billing = yr.SubscriptionConfig("billing", persistent=True)
    orders, backup = [b"read", b"small", os.urandom(1 << 20)], tmp_path / "backup.tar"
    for name in "ab":
        (tmp_path / name).mkdir()
    with Node(tmp_path / "a").start() as own, own.driver():
        producer, consumer = yr.create_stream_producer("orders", config), yr.create_stream_consumer("orders", billing)
        for order in orders:
            producer.send(order)
        producer.close()
        consumer.ack(consumer.receive(60_000, 1)[0].id)
        consumer.close()
        own.yr("backup", backup)

    restored = Node(tmp_path / "b")
    restored.yr("restore", backup)
    with restored.start("--token-file", own.data / "token"), restored.driver():
        consumer = yr.create_stream_consumer("orders", billing)
        assert [(e.id, e.data) for e in consumer.receive(60_000, 2)] == [(2, orders[1]), (3, orders[2])]
        consumer.close()
        assert "subscription billing is persistent" in restored.yr("stream", "show", "orders")
        restored.yr("stream", "unsubscribe", "orders", "billing")
        with pytest.raises(yr.YRRuntimeError, match="no such subscription"):
            yr.delete_subscription("orders", "billing")
