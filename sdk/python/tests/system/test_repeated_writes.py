"""Writes of keys and packages that a crash of the daemon interrupts."""

import os
import signal
from concurrent.futures import ThreadPoolExecutor

import yr
from node import Node, pause, until
from yr._core.transport.http import KeptConnection
from yr._programs.shipping import uploads
from yr.runtime_holder import global_runtime

SIZE = 400_000  # such values share a slab, so a freed place is used again
SMALL_NODE = {"shared_memory_num": 16, "ds_worker.spill": True}
SMALL_NODE |= {"node_unreachable_timeout_s": 30, "stop_handover_seconds": 1}


def test_a_repeated_write_has_its_own_bytes_although_its_value_was_spilled(tmp_path):
    value = os.urandom(SIZE)
    with (
        Node(tmp_path / "a").start(values=SMALL_NODE) as a,
        Node(tmp_path / "b").start(values=SMALL_NODE, join=a) as b,
        a.driver(),
        ThreadPoolExecutor() as threads,
    ):
        until(lambda: '"unreplicated_slots":0' in a.http("/yr/v1/slots").replace(" ", ""))
        other = pause(b.daemon())  # every write needs it, as the key's primary or replica
        try:
            write = threads.submit(yr.kv_write, "key", value)
            until(lambda: global_runtime.get_runtime().session.requests)
            kept = [yr.put(bytes(SIZE)) for _ in range(80)]
            assert not write.done()
            a.crash()
        finally:
            os.kill(other, signal.SIGCONT)
        write.result()
        assert yr.kv_read("key") == value
        assert yr.get(kept[-1]) == bytes(SIZE)


def test_an_upload_goes_on_with_the_next_daemon(tmp_path, monkeypatch):
    exchange, methods = KeptConnection.exchange, []

    def crash_before_the_first_put(connection, method, *arguments):
        methods.append(method)
        if methods == ["GET", "PUT"]:
            pause(node.daemon())
            node.crash()
        return exchange(connection, method, *arguments)

    monkeypatch.setattr(KeptConnection, "exchange", crash_before_the_first_put)
    with Node(tmp_path).start() as node:
        package = uploads.zip_files({"module.py": b""})
        uri = uploads.store(node.socket, "default", package)
        assert uploads.store(node.socket, "default", package) == uri
        assert methods == ["GET", "PUT", "PUT", "GET"]
