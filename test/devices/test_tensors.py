"""DsTensorClient, with numpy's arrays behind as much of a tensor as it looks at."""

from types import SimpleNamespace

import numpy as np
import pytest
from device_lab import TRANSPORT
from yr.datasystem import CopyRange, DsTensorClient

pytestmark = pytest.mark.skipif(bool(TRANSPORT), reason="one process cannot be in two network namespaces")


class Tensor:
    def __init__(self, array, kind="cpu"):
        self.array, self.shape, self.nbytes = array, array.shape, array.nbytes
        self.device = SimpleNamespace(type=kind)

    def is_contiguous(self):
        return self.array.flags.c_contiguous

    def data_ptr(self):
        return self.array.ctypes.data


@pytest.fixture
def clients(nodes, monkeypatch):
    monkeypatch.setenv("YR_DEVICE", "host")
    made = [DsTensorClient("127.0.0.1", int(node.server_address.split(":")[1]), 0) for node in nodes[:2]]
    for client in made:
        client.init()
    return made


def test_parts_of_tensors_are_gathered_into_one(clients, key):
    source, target = Tensor(np.arange(10, dtype=np.uint8)), Tensor(np.zeros(6, np.uint8))
    assert clients[0].dev_mset([key], [source]) == []
    assert clients[1].dev_mget_into_tensor([key, key], target, [CopyRange(7, 0, 3), CopyRange(1, 4, 2)]) == []
    assert target.array.tolist() == [7, 8, 9, 0, 1, 2]
    for outside in (CopyRange(0, 5, 2), CopyRange(0, -1, 1)):
        with pytest.raises(RuntimeError, match="outside a tensor of 6 bytes"):
            clients[1].dev_mget_into_tensor([key], target, [outside])


def test_blocks_of_a_paged_cache(clients, key):
    source = np.arange(2 * 4 * 3).reshape(2, 4, 3)  # layers, blocks, elements
    layers, keys = [Tensor(layer) for layer in source], [f"{key}-{i}" for i in range(2)]
    sent, stored = np.zeros_like(source), np.zeros_like(source)
    futures = clients[0].put_page_attn_layerwise_d2d(keys, layers, [3, 0])
    futures += clients[1].get_page_attn_layerwise_d2d(keys, [Tensor(layer) for layer in sent], [1, 2])
    futures.append(clients[0].mset_page_attn_blockwise_d2h(keys, layers, [3, 0]))
    assert [future.get() for future in futures] == [[]] * 5
    assert clients[1].mget_page_attn_blockwise_h2d(keys, [Tensor(layer) for layer in stored], [1, 2]).get() == []
    for target in (sent, stored):
        assert (target[:, [1, 2]] == source[:, [3, 0]]).all() and not target[:, [0, 3]].any()
    with pytest.raises(ValueError, match="a layer has 4 blocks"):
        clients[0].mset_page_attn_blockwise_d2h(keys, layers, [0, 4])


def test_tensors_that_the_driver_cannot_move_are_refused(clients, key, monkeypatch):
    array = np.zeros(8)
    with pytest.raises(TypeError, match="not contiguous"):
        clients[0].dev_mset([key], [Tensor(array[::2])])
    with pytest.raises(ValueError, match="lies on 'cuda'"):
        clients[0].dev_mset([key], [Tensor(array, "cuda")])
    monkeypatch.delenv("YR_DEVICE")
    with pytest.raises(ValueError, match=r"lies on 'cpu'.*YR_DEVICE=host"):
        clients[0].dev_mset([key], [Tensor(array)])
