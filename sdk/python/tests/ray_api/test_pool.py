"""Where Ray's multiprocessing.Pool goes beyond the standard library's."""

import threading

import pytest
from node import until

from . import errors, module, only_yr

pytestmark = pytest.mark.usefixtures("node")
pools = module("ray.util.multiprocessing")


@pytest.mark.parametrize("method", ["imap", "imap_unordered"])
def test_an_iterator_of_chunks_has_a_timeout(tmp_path, method):
    def negate(n):
        until((tmp_path / "open").exists)
        return -n

    with pools.Pool(1) as pool:
        results = getattr(pool, method)(negate, range(5), chunksize=2)
        with pytest.raises(pools.TimeoutError):
            results.next(timeout=0.01)
        (tmp_path / "open").touch()
        assert sorted(results) == [-4, -3, -2, -1, 0]


def test_a_failed_item_is_a_result(strict):
    with pools.Pool(1) as pool:
        first, failed, last = pool.imap(int, "1x3", chunksize=3)
    assert (first, type(failed.underlying), last) == (1, ValueError, 3)


@only_yr
@pytest.mark.usefixtures("lenient")
def test_a_failed_item_raises_by_default():
    with pools.Pool(1) as pool:
        results = pool.imap(int, "x2")
        with pytest.raises(ValueError):
            next(results)
        assert list(results) == [2]


def test_a_new_pool_has_run_its_initializers(strict, attempt):
    with pools.Pool(2, attempt):
        assert attempt() == 3


def test_unfinished_work_fails_with_its_pool():
    with pools.Pool(1) as pool:
        results = [pool.apply_async(lambda: threading.Event().wait()), pool.map_async(abs, range(9))]
    for result in results:
        with pytest.raises(errors.RayActorError):
            result.get(30)
