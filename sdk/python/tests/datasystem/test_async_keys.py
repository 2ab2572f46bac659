"""The client of keys for asyncio."""

import asyncio
import inspect
import os
import signal
import threading

import pytest
from node import pause, until
from yr.datasystem import AsyncKVClient, KVClient, OutcomeUnknownError, async_kv_client

PATIENT_MS = 600_000


@pytest.fixture(scope="module")
def cluster(own_cluster):
    return own_cluster


@pytest.fixture
def run(address):
    """Return a decorator that runs a coroutine function with a connected client."""

    async def main(test):
        async with AsyncKVClient(*address, req_timeout_ms=PATIENT_MS) as client:
            await asyncio.wait_for(test(client), 120)

    yield lambda test: asyncio.run(main(test))
    assert not [thread for thread in threading.enumerate() if thread.name.startswith("yr-keys")]


async def requests_pending(client, count):
    session = client._client._client._connection._runtime.session
    await asyncio.to_thread(until, lambda: len(session.requests) == count)


def test_calls_have_the_signatures_of_the_blocking_client():
    for method in {method for method in vars(AsyncKVClient) if not method.startswith("_")} - {"close"}:
        assert inspect.signature(getattr(AsyncKVClient, method)) == inspect.signature(getattr(KVClient, method))


def test_every_call(run):
    @run
    async def _(client):
        large = os.urandom(1 << 20)
        assert (await client.health_check()).is_ok()
        assert sorted(await asyncio.gather(*(client.increment("a:n", 2) for _ in range(100)))) == list(range(2, 201, 2))
        assert await client.mset(["a:large"], [large]) == []
        assert await client.set_if_absent("a:lock", "me")
        assert await client.compare_and_set("a:lock", "me", "you")
        assert await client.get(["a:large", "a:lock", "a:none"]) == [large, b"you", None]
        assert await client.expire(["a:n", "a:none"], 1000) == ["a:none"]
        assert 500 < await client.ttl("a:n") <= 1000
        assert await client.delete(["a:large"]) == []
        assert await client.exist(["a:large", "a:n"]) == [False, True]
        assert await client.list_keys("a:") == ["a:lock", "a:n"]


def test_more_waiting_reads_than_threads_do_not_hold_up_a_write(run, name):
    key, limit = name(), async_kv_client.MAX_WAITING_READS

    @run
    async def _(client):
        reads = asyncio.gather(*(client.get([key], True, PATIENT_MS) for _ in range(limit + 1)))
        await requests_pending(client, limit)
        await client.set(key, "here")
        assert await reads == [["here"]] * (limit + 1)


def test_closing_ends_a_waiting_read(run, name):
    @run
    async def _(client):
        read = asyncio.ensure_future(client.get([name()], sub_timeout_ms=PATIENT_MS))
        await requests_pending(client, 1)
        await client.close()
        with pytest.raises(RuntimeError):
            await read
        with pytest.raises(RuntimeError, match="closed"):
            await client.increment(name())


@pytest.mark.edition("")
def test_a_restarted_daemon_gets_no_increment_again_and_a_canceled_one_is_not_sent(run, cluster, name):
    key, daemon, limit = name(), cluster.daemon(), async_kv_client.MAX_CALLS

    @run
    async def _(client):
        assert await client.increment(key) == 1
        pause(daemon)
        try:
            sent = asyncio.gather(*(client.increment(key) for _ in range(limit)), return_exceptions=True)
            queued = asyncio.ensure_future(client.increment(key))
            await requests_pending(client, limit)
            queued.cancel()
            await asyncio.wait([queued])
        finally:
            os.kill(daemon, signal.SIGKILL)
        assert {type(result) for result in await sent} == {OutcomeUnknownError}
        assert await client.increment(key) == 2
