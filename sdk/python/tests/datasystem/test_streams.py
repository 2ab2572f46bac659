"""Streams as programs of the data system and of yr use them, on a real node."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import threading
import time

import pytest
from node import pause, until
from yr.datasystem import ObjectClient, StreamClient, SubconfigType

STREAM = SubconfigType.STREAM.value
MIB = 1 << 20


@pytest.fixture(scope="module")
def cluster(own_cluster):
    return own_cluster


@pytest.fixture
def client(connect):
    return connect(StreamClient)


@pytest.fixture
def name(request):
    """A stream name for each test."""
    return "stream-" + request.node.name.translate({ord(c): "-" for c in "[] "})


def taken(elements):
    return [bytes(e) for e in elements]


def test_what_is_sent_is_there_at_once(client, name):
    producer, consumer = client.create_producer(name), client.subscribe(name, "sub", STREAM)
    producer.send(b"first")
    (element,) = consumer.receive(1, 0)
    assert (bytes(memoryview(element)), element.get_id()) == (b"first", 1)
    producer.send(b"second")
    producer.send(b"third", 100)
    assert taken(consumer.receive_any(0)) == [b"second", b"third"]
    assert consumer.receive(1, 0) == []
    consumer.ack(3)


def test_a_stream_can_be_deleted_right_after_the_last_close(client, name):
    producer, consumer = client.create_producer(name), client.subscribe(name, "sub", STREAM)
    producer.send(b"x")
    with pytest.raises(RuntimeError, match=r"Runtime error.*open"):
        client.delete_stream(name)
    producer.close()
    consumer.close()
    client.delete_stream(name)
    with pytest.raises(RuntimeError, match="Key not found"):
        client.delete_stream(name)


@pytest.mark.parametrize("delay", [0, 5, 1000, -1])
@pytest.mark.parametrize("page", [4096, MIB])
def test_whatever_the_page_and_the_delay_elements_arrive_in_order(client, name, page, delay):
    producer = client.create_producer(name, delay, page)
    consumer = client.subscribe(name, "sub", STREAM)
    sent = [b"%04d" % k * 250 for k in range(400)]
    for element in sent:
        producer.send(element)
    received = consumer.receive(len(sent), 5000)
    assert taken(received) == sent
    assert [e.get_id() for e in received] == list(range(1, len(sent) + 1))
    consumer.ack(len(sent))


def test_ten_producers_with_delays_of_their_own(client, name):
    consumer = client.subscribe(name, "sub", STREAM)
    producers = [client.create_producer(name, delay) for delay in range(10)]
    for k, producer in enumerate(producers):
        producer.send(b"%d" % k)
    assert sorted(taken(consumer.receive(10, 1000))) == [b"%d" % k for k in range(10)]


def test_an_element_larger_than_its_page_arrives_whole(client, name):
    producer = client.create_producer(name, page_size_byte=4096, max_stream_size_byte=16 * MIB)
    consumer = client.subscribe(name, "sub", STREAM)
    sent = [os.urandom(size) for size in (1, 5000, 65535, 65536, 3 * MIB, 2)]
    for element in sent:
        producer.send(element)
    assert taken(consumer.receive(len(sent), 5000)) == sent
    with pytest.raises(RuntimeError, match="Invalid parameter"):
        producer.send(bytes(16 * MIB))
    with pytest.raises(RuntimeError, match="Invalid parameter"):
        producer.send(b"")


def test_producers_are_counted_by_node_and_consumers_one_by_one(connect, name):
    one, other = connect(StreamClient), connect(StreamClient)
    endpoints = [one.create_producer(name), other.create_producer(name)]
    endpoints += [one.subscribe(name, "a", STREAM), other.subscribe(name, "b", STREAM)]
    assert (one.query_global_producer_num(name), other.query_global_consumer_num(name)) == (1, 2)
    for endpoint in endpoints:
        endpoint.close()
    assert (one.query_global_producer_num(name), one.query_global_consumer_num("nobody's")) == (0, 0)


def test_objects_work_beside_streams(connect, name):
    objects, streams = connect(ObjectClient), connect(StreamClient)
    producer, consumer = streams.create_producer(name), streams.subscribe(name, "sub", STREAM)
    objects.put("beside-" + name, b"object")
    producer.send(b"element")
    assert taken(consumer.receive(1, 1000)) == [b"element"]
    assert bytes(objects.get(["beside-" + name], 1000)[0].immutable_data()) == b"object"


def test_a_producer_without_consumers_is_never_held_back(client, name):
    producer = client.create_producer(name, max_stream_size_byte=10 * MIB)
    element = bytes(1000)
    for _ in range(100_000):
        producer.send(element)
    producer.close()
    client.delete_stream(name)


def test_numbers_that_fit_no_integer_are_refused(client, name):
    consumer = client.subscribe(name, "sub", STREAM)
    with pytest.raises(RuntimeError):
        client.create_producer(name, 1 << 63)
    with pytest.raises(RuntimeError):
        consumer.receive(1 << 31, 0)
    with pytest.raises(RuntimeError):
        consumer.receive(1, 1 << 31)
    with pytest.raises(RuntimeError, match="Invalid parameter"):
        consumer.receive(0, 0)


def test_elements_wait_for_the_first_consumer_and_not_for_the_second(client, name):
    producer = client.create_producer(name, retain_for_num_consumers=1)
    producer.send(b"early")
    first = client.subscribe(name, "first", STREAM)
    (element,) = first.receive(1, 1000)
    assert bytes(element) == b"early"
    first.ack(element.get_id())
    assert client.subscribe(name, "second", STREAM).receive(1, 50) == []


@pytest.mark.parametrize(("reserve", "works"), [(0, True), (MIB, True), (1000, False), (1 << 40, False)])
def test_the_reserve_is_pages_that_fit(client, name, reserve, works):
    if works:
        client.create_producer(name, reserve_size=reserve)
        return
    with pytest.raises(RuntimeError, match="Invalid parameter"):
        client.create_producer(name, reserve_size=reserve)


def test_a_full_stream_refuses_at_once_or_waits_for_an_ack(client, name):
    producer = client.create_producer(name, page_size_byte=4096, max_stream_size_byte=64 << 10)
    consumer = client.subscribe(name, "sub", STREAM)
    element, sent = bytes(1000), 0
    with pytest.raises(RuntimeError, match="Out of memory"):
        while sent < 1000:
            producer.send(element)
            sent += 1
    assert 60 <= sent <= 65
    began = time.monotonic()
    with pytest.raises(RuntimeError, match="Out of memory"):
        producer.send(element, 100)
    assert time.monotonic() - began > 0.09
    consumer.receive(10, 0)
    consumer.ack(10)
    producer.send(element, 60_000)


def test_what_is_closed_says_so(client, name):
    producer, consumer = client.create_producer(name), client.subscribe(name, "sub", STREAM)
    for endpoint in (producer, consumer):
        endpoint.close()
        endpoint.close()
    for call in (lambda: producer.send(b"x"), lambda: consumer.receive(1, 0), lambda: consumer.ack(1)):
        with pytest.raises(RuntimeError, match="already closed"):
            call()


def test_a_subscription_has_one_consumer_and_one_type(client, name):
    consumer = client.subscribe(name, "sub", STREAM)
    with pytest.raises(RuntimeError, match="Runtime error"):
        client.subscribe(name, "sub", STREAM)
    with pytest.raises(RuntimeError, match="Invalid parameter"):
        client.subscribe(name, "other", SubconfigType.ROUND_ROBIN.value)
    with pytest.raises(RuntimeError, match="Invalid parameter"):
        consumer.ack(1)


def test_what_one_client_sent_another_one_of_the_process_finds(connect, name):
    producer, consumer = (
        connect(StreamClient).create_producer(name),
        connect(StreamClient).subscribe(name, "sub", STREAM),
    )
    for k in range(50):
        producer.send(b"%d" % k)
        assert taken(consumer.receive(1, 0)) == [b"%d" % k]


PRODUCER = """
import sys, time
from yr.datasystem import StreamClient
client = StreamClient(sys.argv[1], int(sys.argv[2]))
client.init()
producer = client.create_producer(sys.argv[3])
consumer = client.subscribe(sys.argv[3], "theirs", 0)
for k in range(1000):
    producer.send(b"%d" % k)
consumer.receive(1000, 10000)
print("ready", flush=True)
time.sleep(60)
"""


@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGTERM])
def test_a_process_that_dies_closes_its_endpoints_and_no_others(client, cluster, name, how):
    mine = client.subscribe(name, "mine", STREAM)
    address = cluster.server_address.split(":")
    process = subprocess.Popen([sys.executable, "-c", PRODUCER, *address, name], stdout=subprocess.PIPE, text=True)
    assert process.stdout.readline() == "ready\n"
    assert (client.query_global_producer_num(name), client.query_global_consumer_num(name)) == (1, 2)
    process.send_signal(how)
    process.wait()
    until(lambda: (client.query_global_producer_num(name), client.query_global_consumer_num(name)) == (0, 1))
    assert taken(mine.receive(1000, 5000)) == [b"%d" % k for k in range(1000)]
    client.create_producer(name).send(b"goes on")
    assert taken(mine.receive(1, 1000)) == [b"goes on"]


def test_a_daemon_that_dies_is_told_to_both_ends_and_nothing_hangs(client, cluster, name):
    producer, consumer = client.create_producer(name), client.subscribe(name, "sub", STREAM)
    producer.send(b"x")
    assert len(consumer.receive(1, 1000)) == 1
    threading.Timer(0.2, os.kill, (cluster.daemon(), signal.SIGKILL)).start()
    with pytest.raises(RuntimeError, match=r"already closed|Worker crashed|RPC unavailable"):
        consumer.receive(1, 60_000)
    with pytest.raises(RuntimeError, match=r"already closed|Worker crashed|RPC unavailable"):
        producer.send(b"y", 60_000)
    producer, consumer = client.create_producer(name), client.subscribe(name, "sub", STREAM)
    producer.send(b"z")
    assert taken(consumer.receive(1, 1000)) == [b"z"]


def test_a_daemon_that_is_stopped_for_a_while_only_takes_longer(client, cluster, name):
    producer, consumer = client.create_producer(name), client.subscribe(name, "sub", STREAM)
    pause(cluster.daemon())
    threading.Timer(0.3, os.kill, (cluster.daemon(), signal.SIGCONT)).start()
    sent = [b"%d" % k for k in range(20_000)]
    for element in sent:
        producer.send(element, 10_000)
    assert taken(consumer.receive(len(sent), 10_000)) == sent


@pytest.mark.filterwarnings("error::RuntimeWarning")
@pytest.mark.parametrize("storage", [{}, {"durable": True}, {"replicated": True}])
def test_a_persistent_subscription_outlives_close_until_it_is_deleted(client, name, storage):
    consumer = client.subscribe(name, "sub", STREAM, persistent=True)
    producer = client.create_producer(name, **storage)
    producer.send(b"done")
    producer.send(b"open")
    consumer.ack(consumer.receive(2, 60_000)[0].get_id())
    consumer.close()
    producer.send(b"later")
    producer.flush()
    consumer = client.subscribe(name, "sub", STREAM)  # it stays persistent
    assert taken(consumer.receive(2, 60_000)) == [b"open", b"later"]
    with pytest.raises(RuntimeError, match="it has a consumer"):
        client.delete_subscription(name, "sub")
    consumer.close()
    client.delete_subscription(name, "sub")
    assert client.subscribe(name, "sub", STREAM).receive(1, 0) == []


@pytest.mark.parametrize("storage", ["durable", "replicated"])
@pytest.mark.edition("")
def test_a_close_that_discards_durable_elements_warns(client, name, storage):
    producer, consumer = client.create_producer(name, **{storage: True}), client.subscribe(name, "sub", STREAM)
    for element in (b"a", b"b", b"c"):
        producer.send(element)
    producer.flush()
    consumer.ack(consumer.receive(1, 60_000)[0].get_id())
    with pytest.warns(RuntimeWarning, match="discarded 2 unacknowledged"):
        consumer.close()


def test_an_element_of_a_replicated_stream_has_up_to_16_mib(client, name):
    producer, consumer = client.create_producer(name, replicated=True), client.subscribe(name, "sub", STREAM)
    largest = os.urandom(16 * MIB)
    producer.send(largest)
    assert taken(consumer.receive(1, 60_000)) == [largest]
    producer.send(largest + b"!")
    for confirm in (producer.flush, producer.close):
        with pytest.raises(RuntimeError, match="over the limit of 16777216"):
            confirm()
