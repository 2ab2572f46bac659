"""Requests about keys while the daemon is paused."""

import os
import signal
import threading
import time

import pytest
import yr
from node import pause
from yr._core.services import keys
from yr.datasystem import KVClient

STALLED_REPLICA_SECONDS = 7.5  # then a primary continues without its replica


@pytest.fixture(scope="module")
def cluster(own_cluster):
    return own_cluster


@pytest.mark.long
def test_a_read_waits_as_long_as_a_stalled_replica_may_take(cluster, monkeypatch):
    monkeypatch.setenv("YR_MASTER_INFO_PATH", cluster.master_info)
    yr.init()
    daemon = cluster.daemon()
    resume = threading.Timer(STALLED_REPLICA_SECONDS, os.kill, (daemon, signal.SIGCONT))
    yr.kv_write("key", b"value")
    pause(daemon)
    resume.start()
    try:
        assert bytes(yr.kv_read("key", 0)) == b"value"
    finally:
        resume.join()
        yr.finalize()


@pytest.mark.parametrize("change", ["set", "set large", "delete", "expire"])
def test_a_change_that_timed_out_is_not_applied_later(cluster, connect, name, monkeypatch, change):
    key, large = name(), bytes(100_000)
    client, impatient = connect(KVClient), connect(KVClient, req_timeout_ms=100)
    client.set(key, b"value")
    impatient.set(name(), large)  # so that it has shared memory for the next one
    changes = {
        "set": lambda: impatient.set(key, b"late"),
        "set large": lambda: impatient.set(key, large),
        "delete": lambda: impatient.delete([key]),
        "expire": lambda: impatient.expire([key], 1),
    }
    daemon = pause(cluster.daemon())
    try:
        with monkeypatch.context() as patch, pytest.raises(RuntimeError, match="no answer in time"):
            patch.setattr(keys, "GRACE", 0.1)
            changes[change]()
    finally:
        os.kill(daemon, signal.SIGCONT)
    assert impatient.get([key]) == [b"value"]
    if change == "expire":
        time.sleep(1.5)
    assert client.get([key]) == [b"value"]
