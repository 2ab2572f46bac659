"""The cache of blocks that the adapters for all engines use."""

import pytest
from engine import address
from node import until
from yr.adapters._blocks import BlockCache

from conftest import blocks_of, client_of


def test_namespaces_expiry_and_deletion(node):
    cache = BlockCache("a", ttl_second=3600, **address(node))
    assert cache.store(["b/c"], [memoryview(b"1")]) == [True]
    assert BlockCache("ab", **address(node)).exist(["/c", "b/c"]) == [False, False]
    assert cache.exist([*map(str, range(10_000)), "b/c"]) == [False] * 10_000 + [True]
    [key] = blocks_of(node)
    assert 0 < client_of(node).ttl(key) <= 3600
    assert (cache.delete(["b/c"]), cache.exist(["b/c"]), cache.exist([])) == ([True], [False], [])
    with pytest.raises(ValueError, match="ttl_second"):
        BlockCache(ttl_second=-1, **address(node))


def test_a_full_node_evicts_and_a_restarted_node_is_used_again(start, caplog):
    values = {"shared_memory_num": 64, "function_proxy.grpc_listen_port": 5570}
    node = start(values=values)
    cache = BlockCache(**address(node), connect_timeout_ms=2000, req_timeout_ms=60_000)
    names = list(map(str, range(80)))
    blocks = [memoryview(bytes([n + 1]) * (2 << 20)) for n in range(80)]
    targets = [memoryview(bytearray(2 << 20)) for _ in names]
    assert all(cache.store(names, blocks))
    hits = cache.load(names, targets)
    assert hits[-1] and not all(hits)
    assert [target.obj == block.obj for target, block in zip(targets, blocks)] == hits

    node.stop("--no-handover")
    assert not any(cache.exist(names) + cache.load(names, targets) + cache.store(names, blocks))
    assert "yr could not load cache blocks" in caplog.text
    with pytest.raises(RuntimeError, match="RPC unavailable"):
        BlockCache(**address(node), connect_timeout_ms=1000)
    node.start(values=values)
    until(lambda: cache.store(names[:1], blocks[:1]) == cache.load(names[:1], targets[:1]) == [True])
