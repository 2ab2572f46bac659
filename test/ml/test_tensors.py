"""Torch's tensors and models as values."""

from __future__ import annotations

import numpy as np
import pytest
import torch
import yr
from yr.datasystem import KVClient
from yr.serialization import Serialization

pytestmark = pytest.mark.filterwarnings("ignore:.*(experimental|beta|prototype|deprecated|fork)")

QUANTIZED = {torch.qint8, torch.quint8, torch.qint32, torch.quint4x2, torch.quint2x4}
DTYPES = sorted({value for value in vars(torch).values() if isinstance(value, torch.dtype)} - QUANTIZED, key=str)


def travelled(value):
    return yr.get(yr.put(value))


def size_of(value):
    return len(Serialization().serialize(value))


@pytest.mark.parametrize("dtype", DTYPES, ids=str)
def test_every_dtype_comes_back_without_a_copy(dtype, shared):
    for rows in (2, 20_000):
        raw = torch.randint(0, 2, (rows, 32), dtype=torch.uint8)
        got, gaps = travelled([raw.view(dtype), raw.view(dtype)[::2]])
        assert got.dtype == gaps.dtype == dtype
        assert torch.equal(got.view(torch.uint8), raw) and torch.equal(gaps.view(torch.uint8), raw[::2])
    assert shared(got.data_ptr())


WHOLE = torch.arange(600_000.0).reshape(10, 3, 100, 200)
SHAPES = {
    "batch": WHOLE[7],
    "column": WHOLE[..., 5],
    "steps": WHOLE[::3, :, 1::2],
    "transposed": WHOLE[2, 1].T,
    "channels last": WHOLE.contiguous(memory_format=torch.channels_last)[4:6],
    "windows": WHOLE.flatten()[:1000].unfold(0, 10, 1),
    "scalar": WHOLE[1, 1, 1, 1],
    "empty": WHOLE[:, :0],
    "conjugate": torch.complex(WHOLE[0], WHOLE[1]).conj(),
    "negative": torch.complex(WHOLE[0], WHOLE[1]).conj().imag,
}


@pytest.mark.parametrize("name", SHAPES)
def test_a_view_costs_its_own_size(name):
    view = SHAPES[name]
    assert torch.equal(travelled(view), view)
    assert size_of(view) < view.nbytes + 1000


def test_strides_without_gaps_stay():
    expanded = torch.arange(3.0).expand(1_000_000, 3)
    for tensor in (expanded, SHAPES["transposed"], SHAPES["channels last"]):
        assert travelled(tensor).stride() == tensor.stride()
    assert size_of(expanded) < 1000


@pytest.mark.parametrize("width", [4, 400])
def test_tied_weights_stay_tied(width):
    model = torch.nn.Sequential(torch.nn.Embedding(500, width), torch.nn.Linear(width, 500, bias=False))
    model[1].weight = model[0].weight
    state = model.state_dict()
    assert size_of(state) < state["0.weight"].nbytes + 2000
    got, flipped = travelled((state, state["0.weight"].T))
    got["0.weight"].zero_()
    assert not got["1.weight"].any() and not flipped.any() and got._metadata == state._metadata
    again = travelled(model)
    assert again[0].weight is again[1].weight and torch.equal(again[0].weight, model[0].weight)


def test_a_model_is_trained_where_it_arrives_and_the_stored_one_stays():
    def step(model):
        model(torch.ones(1, 300)).sum().backward()
        torch.optim.SGD(model.parameters(), lr=1).step()
        return model

    model = torch.nn.Linear(300, 300)
    ref, call = yr.put(model), yr.invoke(step).invoke
    for trained in (yr.get(call(ref)), yr.get(call(ref)), step(yr.get(ref))):
        assert torch.allclose(trained.weight, model.weight - 1)
    assert torch.equal(yr.get(ref).weight, model.weight)


def test_tensors_in_code_and_in_saved_state_travel_alike():
    weights = torch.ones(1000, 1000).to(torch.float8_e4m3fn)[3]

    @yr.instance
    class Holder:
        def __init__(self):
            self.weights = weights

        def reload(self):
            yr.save_state()
            self.weights = None
            yr.load_state()

        def held(self):
            return self.weights.untyped_storage().nbytes(), self.weights.float().sum().item()

    holder = Holder.invoke()
    assert yr.get([holder.reload.invoke(), holder.held.invoke()]) == [None, (1000, 1000)]
    holder.terminate()


class Tagged(torch.Tensor):
    pass


def test_what_is_special_about_a_tensor_stays():
    noted = torch.ones(3, requires_grad=True)
    noted.note = "kept"
    eye = torch.eye(4)
    got = travelled(
        [noted, eye.as_subclass(Tagged), torch.empty(5, device="meta"), eye.to_sparse(), eye.to_sparse_csr()]
    )
    assert (got[0].note, got[0].requires_grad, type(got[1]), got[2].is_meta) == ("kept", True, Tagged, True)
    assert all(torch.equal(sparse.to_dense(), eye) and sparse.layout != torch.strided for sparse in got[3:])
    assert torch.equal(travelled(torch.quantize_per_tensor(eye, 0.5, 0, torch.qint8)).dequantize(), eye)
    assert travelled(eye).resize_(100).shape == (100,)


def test_a_tensor_without_its_storage_is_refused():
    tensor = torch.ones(1000)
    tensor.untyped_storage().resize_(0)
    with pytest.raises(ValueError, match="storage was freed"):
        yr.put(tensor)


def test_torch_that_is_imported_late_may_write_to_an_array():
    def halve(array):
        import torch

        return torch.from_numpy(array).div_(2)[-1].item()

    ref = yr.put(np.ones(1_000_000))
    call = yr.invoke(halve).options(yr.InvokeOptions(env_vars={"A_NEW": "worker"})).invoke
    assert [yr.get(call(ref)), yr.get(call(ref)), yr.get(ref)[-1]] == [0.5, 0.5, 1]


def test_a_buffer_of_a_key_becomes_a_tensor_that_may_be_changed():
    def add_one_twice():
        client = KVClient()
        client.init()
        client.set("batch", bytes(4 << 20))
        tensors = (torch.frombuffer(client.get_buffers(["batch"])[0], dtype=torch.uint8) for _ in range(2))
        return [tensor.add_(1).max().item() for tensor in tensors]

    assert yr.get(yr.invoke(add_one_twice).invoke()) == [1, 1]


class Stored(torch.utils.data.Dataset):
    def __init__(self, count):
        self.refs = [yr.put(torch.full((50_000,), float(k))) for k in range(count)]

    def __len__(self):
        return len(self.refs)

    def __getitem__(self, k):
        return yr.get(self.refs[k], 20).add_(1)


def test_the_children_of_a_loader_read_references():
    def epochs():
        loader = torch.utils.data.DataLoader(Stored(6), batch_size=2, num_workers=2, multiprocessing_context="fork")
        return [batch[:, -1].tolist() for _ in range(2) for batch in loader]

    assert epochs() == yr.get(yr.invoke(epochs).invoke()) == [[1, 2], [3, 4], [5, 6]] * 2
