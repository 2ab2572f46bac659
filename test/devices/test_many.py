"""Weights from one process to many."""

import signal

import pytest
from device_lab import HARDWARE, MB, TRANSPORT, listed
from node import until

SIZES = [MB + 1] * 3


def test_each_byte_enters_a_node_once(nodes, start, key):
    keys = [f"{key}-{i}" for i in range(4)]
    sender, receivers = start(nodes[0]), [start(nodes[i % 3]) for i in range(1, 9)]
    for i, receiver in enumerate(receivers):  # in orders that would have them wait for each other
        receiver.begin("[make(k, sizes) for k in keys]; get(*keys)", keys=keys[i % 4 :] + keys[: i % 4], sizes=SIZES)
    until(lambda: len(listed(nodes[0], keys[0], "waiting")) == 8)
    sender("[make(k, sizes, k[-1]) for k in keys]; call('dev_mset', keys)", keys=keys, sizes=SIZES)
    assert [receiver.result() for receiver in receivers] == [[]] * 8
    assert all(receiver("all(has(k, k[-1]) for k in keys)") for receiver in receivers)
    for one in keys:
        copies = until(lambda one=one: len(found := listed(nodes[0], one, "copied")) == 8 and found)
        crossings = [(view["from_node"], view["node"]) for view in copies if view["from_node"] != view["node"]]
        assert sorted(to for _, to in crossings) == ["n1", "n2"]
        assert len({source for source, _ in crossings}) == 2, "one of the two reads from the other"


@pytest.mark.skipif(bool(HARDWARE), reason="the strict driver stops the sender")
@pytest.mark.parametrize("first_dies", [False, True])
def test_a_receiver_serves_the_part_that_it_has(nodes, start, key, first_dies):
    if first_dies and TRANSPORT:
        pytest.skip("over TCP, UCX aborts the holder of a reader that dies; test_nixl.py shows it")
    sender, first, second = start(nodes[0], "cuda"), start(nodes[1], "cuda"), start(nodes[1], "cuda", 1)
    sender("make(k, [8 << 20], 1); call('dev_mset', [k])", k=key)
    sender("fault('cuStreamSynchronize', -signal, after=3)", signal=int(signal.SIGSTOP))
    first.begin("make(k, [8 << 20]); get(k), has(k, 1)", k=key)
    sender.await_pause()
    second("make(k, [8 << 20]); got = threads.submit(get, k); None", k=key)
    arrived = 2 * MB if TRANSPORT else 3 * MB  # over TCP, NIXL's third step needs its holder
    until(lambda: second("content(k)[:n] == pattern(1, n)", n=arrived))
    assert not second("got.done()")
    if first_dies:
        first.kill()
    sender.resume()
    assert second("got.result(), has(k, 1)") == ([], True)
    assert first_dies or first.result() == ([], True)
