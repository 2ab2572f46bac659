"""A call whose arguments exceed shared memory together fails, wherever they are."""

import numpy as np
import pytest

from . import call, errors, module, only_yr, ray

pytestmark = [only_yr, pytest.mark.long]


@pytest.fixture(scope="module")
def two_nodes():
    cluster = module("ray.cluster_utils").Cluster()
    for zone in "ab":
        cluster.add_node(num_cpus=2, resources={zone: 9}, object_store_memory=96 << 20)
    with ray.init(cluster.address):
        yield
    cluster.shutdown()


@pytest.mark.parametrize("maker", ["a", "b"])
@pytest.mark.parametrize("reader", ["a", "b"])
def test_arguments_that_cannot_fit(two_nodes, maker, reader):
    blocks = [call.options(resources={maker: 1}).remote(np.ones, 16 << 20, "u1") for _ in range(10)]
    read = call.options(resources={reader: 1})
    error = errors.ObjectStoreFullError if reader == "a" else errors.RayTaskError  # another node's worker reports it
    with pytest.raises(error, match="160 MiB together"):
        ray.get(read.remote(lambda *parts: len(parts), *blocks))
    assert ray.get(read.remote(lambda *parts: len(parts), *[blocks[0]] * 10)) == 10
