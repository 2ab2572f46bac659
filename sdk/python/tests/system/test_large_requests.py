"""Long lists, oversized requests and repeated arguments neither end a session nor fill the store."""

from __future__ import annotations

import random
import weakref

import pytest
import yr
from node import until
from yr._core.process.current import require
from yr._core.protocol import wire
from yr.futures import Executor

pytestmark = pytest.mark.usefixtures("connected")


def test_an_oversized_request_is_refused_and_the_session_goes_on() -> None:
    huge = yr.InvokeOptions(env_vars={"X": "x" * wire.MAX_BODY})
    with pytest.raises(ValueError, match="at most 16777216"):
        yr.invoke(lambda: 1).options(huge).invoke()
    with pytest.raises(ValueError, match="at most 16777216"):
        yr.instance(type("Empty", (), {})).options(huge).invoke()
    done = yr.put(1)
    require().session.out.append(wire.ids_frame(wire.RELEASE, [done._id[:-5] + b"fffff"] * 900_000))
    assert yr.get(yr.invoke(lambda n: n).invoke(done)) == 1


def test_a_loop_of_waits_returns_references_as_they_become_ready() -> None:
    never = yr.invoke(lambda: None).options(yr.InvokeOptions(cpu=16000, schedule_timeout_ms=-1))
    blocker = yr.instance(type("Blocker", (), {"up": lambda self: 1})).invoke()
    yr.get(blocker.up.invoke())
    rest = [never.invoke() for _ in range(300)]
    while len(rest) > 100:
        chosen = sorted(random.sample(rest, 2), key=rest.index)
        expected = [ref for ref in rest if ref not in chosen]
        yr.cancel(chosen[::-1])
        ready, rest = yr.wait(rest, 2)
        assert (ready, rest) == (chosen, expected)
    with pytest.raises(ValueError, match="duplicate"):
        yr.wait([rest[1], *rest[1:]], 1)
    yr.cancel(rest)
    blocker.terminate()


def test_a_wait_does_not_keep_references_for_long() -> None:
    last = weakref.ref(yr.wait([yr.put(n) for n in range(100)], 1)[1][-1])
    until(lambda: not last())


def test_an_executor_stores_a_repeated_argument_once(monkeypatch: pytest.MonkeyPatch) -> None:
    np = pytest.importorskip("numpy")
    array, data, memory, sizes = np.zeros(1 << 18), bytes(3 << 20), require()._memory, []
    write = memory.write
    monkeypatch.setattr(memory, "write", lambda value, *rest: sizes.append(value.size) or write(value, *rest))

    def bump(array, data, _):
        array += 1
        return array[7], type(data)

    gate = yr.invoke(lambda: bytes(yr.kv_read("all-sent"))).invoke()
    with Executor(20, yr.InvokeOptions(cpu=8000)) as pool:
        futures = [pool.submit(bump, array, data, gate) for _ in range(12)]
        pool.submit(yr.kv_write, "all-sent", b"yes")
        assert [future.result() for future in futures] == [(1, bytes)] * 12
        assert sum(sizes) < 11 << 20
        array[7] = 5
        assert pool.submit(bump, array, data, None).result() == (6, bytes)


def test_terminate_waits_for_a_grace_period_beyond_its_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("yr.decorator.instance_proxy.KILL_TIMEOUT", 0)
    instance = yr.instance(type("Slow", (), {"up": lambda self: 1})).invoke()
    yr.get(instance.up.invoke())
    instance.terminate(is_sync=True)
    with pytest.raises(RuntimeError):
        yr.get(instance.up.invoke())
