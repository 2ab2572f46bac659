"""Calls of actors that travel as frames of the session."""

import signal
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import yr
from node import until
from yr import actors
from yr._core.process.current import current
from yr._core.protocol import wire
from yr._core.transport import actor_frames, http


class Counter(actors.Actor[int]):
    def add(self, amount: int, padding: str = "") -> int:
        self.state += amount
        return self.state

    def repeat(self, text: str, times: int) -> str:
        return text * times

    def wait(self, folder: str) -> None:
        with Path(folder, "runs").open("a") as runs:
            runs.write("x")
        while not Path(folder, "open").exists():
            time.sleep(0.01)


class Interrupted(Exception):
    pass


pytestmark = pytest.mark.parametrize("own_cluster", [1], indirect=True)


@pytest.fixture
def cluster(own_cluster):
    return own_cluster


@pytest.fixture
def counter(driver):
    actors.register(Counter)
    return Counter.named(str(uuid.uuid4()))


@pytest.fixture
def over_http(counter, monkeypatch):
    """The targets of the requests that have used HTTP."""
    targets, exchange = [], http.KeptConnection.exchange

    def recorded(self, method, target, *rest):
        targets.append(target)
        return exchange(self, method, target, *rest)

    monkeypatch.setattr(http.KeptConnection, "exchange", recorded)
    return targets


def pending():
    return len(current().actor_frames._pending)


def test_threads_share_the_session_and_get_their_own_replies(counter, over_http):
    def count(step):
        own = Counter.named(str(uuid.uuid4()))
        return [own.add(step) for _ in range(5)]

    with ThreadPoolExecutor(32) as pool:
        assert list(pool.map(count, range(32))) == [[step * n for n in range(1, 6)] for step in range(32)]
    assert (over_http, pending()) == ([], 0)


def test_a_reply_may_be_larger_than_a_frame(counter, over_http):
    assert counter.repeat("<ä", 900_000) == "<ä" * 900_000
    assert counter.repeat("<", 4_000_000) == "<" * 4_000_000  # JSON has six bytes for each
    assert over_http == []


def test_large_calls_and_calls_beyond_the_limit_use_http(counter, over_http, monkeypatch):
    assert counter.add(1, "x" * actor_frames.MAX_PAYLOAD) == 1
    monkeypatch.setattr(actor_frames, "MAX_PENDING", 0)
    assert counter.add(1) == 2
    assert len(over_http) == 2


def test_an_older_node_is_called_over_http(counter, over_http, monkeypatch):
    monkeypatch.setitem(current().session.welcome, "actor_calls", False)
    assert (counter.add(1), len(over_http)) == (1, 1)


@pytest.mark.parametrize("target", ["/yr/v1/tokens", "/actors?topic=news", "/actors/%", "/actors/../yr/v1/tokens"])
def test_a_frame_reaches_no_other_route(driver, target):
    status, _ = current().actor_frames.call(target, "default", "", b"{}", 30)
    assert status in (307, 400)


def test_an_interrupted_call_leaves_the_mailbox(counter, tmp_path):
    def interrupt(*_):
        raise Interrupted

    def signal_when_sent():
        until(lambda: pending() == 2)
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

    before = signal.signal(signal.SIGUSR1, interrupt)
    with ThreadPoolExecutor(2) as pool:
        try:
            pool.submit(counter.wait, str(tmp_path))
            until((tmp_path / "runs").exists)
            pool.submit(signal_when_sent)
            with pytest.raises(Interrupted):
                counter.add(100)
            until(lambda: pending() == 1)
        finally:
            (tmp_path / "open").touch()
            signal.signal(signal.SIGUSR1, before)
    assert counter.add(1) == 1


def test_a_session_may_have_1024_calls_without_a_reply(counter, tmp_path):
    session = current().session
    body = "/actors/{}/{}/wait\ndefault\n\n".format(*counter._address) + f'["{tmp_path}"]'
    try:
        for _ in range(1024):
            session.send(wire.frame(wire.ACTOR_CALL, body.encode(), session.number()))
        assert yr.get(yr.invoke(lambda: 7).invoke(), 60) == 7
        session.send(wire.frame(wire.ACTOR_CALL, body.encode(), session.number()))
        assert "at most 1024 may wait" in until(lambda: session.dead)
    finally:
        (tmp_path / "open").touch()


def test_a_crash_fails_a_running_call_and_does_not_repeat_it(cluster, counter, tmp_path):
    assert counter.add(5) == 5
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(counter.wait, str(tmp_path))
        try:
            until((tmp_path / "runs").exists)
            cluster.nodes[0].crash()
            with pytest.raises(actors.ActorError, match="may have been done or not") as caught:
                waiting.result()
        finally:
            (tmp_path / "open").touch()
    assert caught.value.code == yr.err_type.named(3002)
    until(lambda: not current().session.resuming)
    assert (counter.add(1), (tmp_path / "runs").read_text(), pending()) == (6, "x", 0)
