"""Remote drivers: everything works over TCP and TLS, and nothing is lost when connections break.

``in_cluster=False`` has a driver go through the network also on the machine of its node.
"""

from __future__ import annotations

import contextlib
import ctypes
import dataclasses
import os
import socket
import subprocess
import sys
import threading

import numpy as np
import pytest
import yr

pytestmark = pytest.mark.parametrize(
    "cluster", [1, 3, "tls"], indirect=True, ids=["tcp-one-node", "tcp-three-nodes", "tls"]
)


@yr.invoke
def double(array):
    """Twice the array."""
    return array * 2


@yr.instance
class Counter:
    """Counts."""

    def __init__(self):
        self.count = 0

    def add(self):
        """Add one."""
        self.count += 1
        return self.count


def test_values_of_every_size_travel_both_ways(far):
    yr.init(far)
    for size in (1, 1000, 100_000, 1_000_000):
        array = np.arange(size)
        ref = yr.put(array)
        assert np.array_equal(yr.get(ref), array)
        assert np.array_equal(yr.get(double.invoke(array)), array * 2), "as an argument"
        assert np.array_equal(yr.get(double.invoke(ref)), array * 2), "as a reference"


def test_what_is_written_to_a_view_stays_in_it(far):
    yr.init(far)
    ref = yr.put(np.ones(100_000, "u1"))
    first = yr.get(ref)
    ctypes.memset(first.ctypes.data, 0, first.size)
    assert yr.get(ref).all() and not first.any()


def test_instances_generators_keys_and_streams_work(far):
    @yr.invoke
    def chunks():
        for k in range(3):
            yield bytes([k]) * 100_000

    yr.init(far)
    counter = Counter.invoke()
    assert yr.get([counter.add.invoke() for _ in range(100)]) == list(range(1, 101))
    assert [bytes(yr.get(ref)) for ref in chunks.invoke()] == [bytes([k]) * 100_000 for k in range(3)]
    for value in (b"small", b"large" * 100_000):
        yr.kv_write("remote", value)
        assert yr.kv_read("remote") == value
    yr.kv_del("remote")
    producer = yr.create_stream_producer("remote", yr.ProducerConfig(max_stream_size=16 << 20))
    consumer = yr.create_stream_consumer("remote", yr.SubscriptionConfig("s"))
    for element in (b"small", b"large" * 50_000):
        producer.send(yr.Element(element, 1))
        received = consumer.receive(10_000, 1)
        assert bytes(received[0].data) == element
    producer.close()
    consumer.close()
    yr.delete_stream("remote")


NEIGHBOUR = """
import sys, yr
yr.init()
counter = yr.get_instance("shared")
print(yr.get(counter.add.invoke()))
"""


def test_a_driver_in_the_cluster_and_a_remote_one_share_a_named_instance(far, cluster):
    yr.init(far)
    counter = Counter.options(yr.InvokeOptions(name="shared")).invoke()
    assert yr.get(counter.add.invoke()) == 1
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    other = subprocess.run(
        [sys.executable, "-c", NEIGHBOUR], env=environment, capture_output=True, text=True, timeout=60
    )
    assert other.stdout == "2\n", other.stderr
    assert yr.get(counter.add.invoke()) == 3


class BadNetwork:
    """Forwards connections to an address, and cuts them when it is told to."""

    def __init__(self, to: str) -> None:
        host, port = to.split(":")
        self._to = (host, int(port))
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._open: list[socket.socket] = []
        self._broken = 0  # how many of the next connections break at once
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        while True:
            try:
                here = self._listener.accept()[0]
            except OSError:
                return
            if self._broken:
                self._broken -= 1
                here.recv(1)  # it has begun to speak
                here.close()
                continue
            there = socket.create_connection(self._to)
            self._open += [here, there]
            for pair in ((here, there), (there, here)):
                threading.Thread(target=self._forward, args=pair, daemon=True).start()

    def _forward(self, source: socket.socket, sink: socket.socket) -> None:
        try:
            while data := source.recv(65536):
                sink.sendall(data)
        except OSError:
            pass

    def cut(self) -> None:
        """Break what is open now, and the next two connections; bytes on their way are lost."""
        self._broken = 2
        while self._open:
            self._open.pop().shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        """Forward nothing any more."""
        self._listener.close()


def test_connections_that_break_lose_no_call_and_make_none_twice(far):
    network = BadNetwork(far.server_address)
    yr.init(dataclasses.replace(far, server_address=network.address))
    counter, array, total = Counter.invoke(), np.arange(200_000), 0
    for _ in range(3):
        calls = [counter.add.invoke() for _ in range(300)]
        large = double.invoke(array)
        network.cut()
        assert yr.get(calls) == list(range(total + 1, total + 301))
        assert np.array_equal(yr.get(large), array * 2)
        total += 300
    yr.finalize()
    network.close()


class DamagingNetwork(BadNetwork):
    """Flips one bit in each direction of each connection, after 700 000 bytes."""

    flipped = 0

    def _forward(self, source: socket.socket, sink: socket.socket) -> None:
        left = 700_000
        with contextlib.suppress(OSError):
            while data := bytearray(source.recv(65536)):
                if 0 <= left < len(data):
                    data[left] ^= 1
                    self.flipped += 1
                left -= len(data)
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


def test_bytes_that_the_network_damages_are_sent_again(far):
    network = DamagingNetwork(far.server_address)
    yr.init(dataclasses.replace(far, server_address=network.address))
    array = np.arange(300_000)
    assert np.array_equal(yr.get(double.invoke(array), 60), array * 2)
    assert network.flipped >= 6
    yr.finalize()
    network.close()


def test_whoever_does_not_know_the_token_stays_outside(far):
    for token in ("", "wrong"):
        with pytest.raises(yr.YRError, match="token") as raised:
            yr.init(dataclasses.replace(far, auth_token=token))
        assert not yr.is_initialized(), raised.value


def test_tls_on_one_side_only_is_told(far):
    with pytest.raises(yr.YRValueError, match=f"enable_tls={far.enable_tls}"):
        yr.init(dataclasses.replace(far, enable_tls=not far.enable_tls))


def test_a_node_that_does_not_answer_is_an_error_of_values_and_of_the_runtime(far):
    with socket.socket() as nobody:
        nobody.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{nobody.getsockname()[1]}"
        with pytest.raises(yr.YRValueError, match=f"Failed to discover DataSystem capability.*{address}") as raised:
            yr.init(dataclasses.replace(far, server_address=address))
    assert isinstance(raised.value, RuntimeError) and raised.value.code == 4002


def test_what_is_asked_over_http_is_answered_here_too(far, capsys):
    far.log_to_driver = True
    yr.init(far)

    @yr.invoke
    def speak():
        print("from far away")

    yr.get(speak.invoke())
    assert len(yr.resources()) in (1, 3)
    yr.finalize()
    assert "from far away" in capsys.readouterr().out


class Proxy(BadNetwork):
    """An HTTP proxy that connects to where CONNECT says."""

    asked = ""

    def _accept(self) -> None:
        here = self._listener.accept()[0]
        request = b""
        while not request.endswith(b"\r\n\r\n"):
            request += here.recv(1)
        self.asked = request.decode().split(" ")[1]
        there = socket.create_connection(self._to)
        here.sendall(b"HTTP/1.1 200 Connection established\r\n\r\n")
        for pair in ((here, there), (there, here)):
            threading.Thread(target=self._forward, args=pair, daemon=True).start()


def test_a_proxy_is_used_when_it_is_asked_for(far, monkeypatch):
    proxy = Proxy(far.server_address)
    monkeypatch.setenv("http_proxy", f"http://{proxy.address}")
    monkeypatch.setenv("YR_ENABLE_HTTP_PROXY", "true")
    yr.init(far)
    assert yr.get(yr.put("through the proxy")) == "through the proxy"
    assert proxy.asked == far.server_address
    yr.finalize()
    proxy.close()
