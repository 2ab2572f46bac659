"""A read of a key outlasts the delays that the cluster recovers from by itself."""

import os
import signal
import threading

import pytest
import yr

from .test_streams import daemon_of

STALLED_REPLICA_SECONDS = 7.5  # then a primary continues without its replica


@pytest.mark.long
def test_a_read_waits_as_long_as_a_stalled_replica_may_take(cluster, monkeypatch):
    monkeypatch.setenv("YR_MASTER_INFO_PATH", os.path.join(cluster["prefix"], "yr_current_master_info"))
    yr.init()
    daemon = daemon_of(cluster)
    resume = threading.Timer(STALLED_REPLICA_SECONDS, os.kill, (daemon, signal.SIGCONT))
    yr.kv_write("key", b"value")
    os.kill(daemon, signal.SIGSTOP)
    resume.start()
    try:
        assert bytes(yr.kv_read("key", 0)) == b"value"
    finally:
        resume.join()
        yr.finalize()
