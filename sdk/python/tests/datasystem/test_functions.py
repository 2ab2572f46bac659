"""``yr.kv_*``: keys for programs of ``import yr``, in drivers and in workers."""

from __future__ import annotations

import os
import time

import pytest
import yr
from yr.datasystem import KVClient


@pytest.fixture
def connected(cluster, monkeypatch):
    monkeypatch.setenv("YR_MASTER_INFO_PATH", cluster.master_info)
    yield yr.init()
    yr.finalize()


pytestmark = pytest.mark.usefixtures("connected")

SIZES = [1, 4096, 5000, 100 << 10, 512 << 10, 8 << 20]


@pytest.mark.parametrize("size", SIZES)
def test_what_is_written_is_read_as_a_view(name, size):
    key, value = name(), os.urandom(size)
    yr.kv_write(key, value)
    found = yr.kv_read(key)
    assert isinstance(found, memoryview)
    assert found == value
    assert yr.kv_get([key, key]) == [value, value]


def test_drivers_and_workers_have_the_same_keys(name):
    first, second = name(), name()

    @yr.invoke
    def answer(first, second):
        yr.kv_write(second, bytes(yr.kv_read(first, 5)) * 2)

    result = answer.invoke(first, second)
    yr.kv_write(first, b"ab")
    assert yr.kv_read(second) == b"abab"
    yr.get(result)


def test_keys_outlive_the_program_and_are_those_of_the_data_system(address, name):
    key = name()
    yr.kv_set(key, b"x", yr.SetParam(write_mode=yr.WriteMode.NONE_L2_CACHE_EVICT, ttl_second=100))
    yr.finalize()
    client = KVClient(*address)
    client.init()
    assert client.get([key]) == [b"x"]
    yr.init()
    assert yr.kv_read(key, 0) == b"x"


def test_a_later_value_takes_the_place_of_the_first_unless_only_new_keys_are_meant(name):
    key = name()
    yr.kv_write(key, b"1")
    yr.kv_write(key, b"2")
    with pytest.raises(yr.YRRuntimeError, match=r"^failed to kv_write, code: 4206, module code: 30, msg: set KV error"):
        yr.kv_write(key, b"3", existence=yr.ExistenceOpt.NX)
    assert yr.kv_read(key) == b"2"


def test_a_key_ends_when_its_time_is_over(name):
    key = name()
    yr.kv_write_with_param(key, b"x", yr.SetParam(existence=yr.ExistenceOpt.NX, ttl_second=1))
    assert yr.kv_read(key, 0) == b"x"
    time.sleep(1.1)
    with pytest.raises(RuntimeError):
        yr.kv_read(key, 0)


def test_deleting_what_does_not_exist_succeeds(name):
    keys = [name() for _ in range(3)]
    yr.kv_write(keys[0], b"x")
    yr.kv_del(keys)
    yr.kv_del(keys[0])
    with pytest.raises(yr.YRTimeoutError):
        yr.kv_read(keys[0], 0)


def test_a_missing_key_is_named_when_the_time_is_over(name):
    here, nowhere = name(), name()
    yr.kv_write(here, b"x")
    text = rf"code: 4005.*Get timeout 1000ms from datasystem, all failed: \(1\)\. Failed objects: \[ {nowhere} \]"
    with pytest.raises(RuntimeError, match=text):
        yr.kv_get(nowhere, 1)
    with pytest.raises(RuntimeError, match=r"partial failed: \(1\)"):
        yr.kv_read([here, nowhere], 0)


def test_parts_are_none_where_a_key_is_missing(name):
    here, nowhere = name(), name()
    yr.kv_write(here, b"0123456789")
    parts = yr.GetParams([yr.GetParam(2, 3), yr.GetParam()])
    assert yr.kv_get_with_param([here, nowhere], parts, 0) == [b"234", None]
    with pytest.raises(RuntimeError, match="all failed"):
        yr.kv_get_with_param([nowhere], yr.GetParams([yr.GetParam()]), 0)


def test_several_new_keys_are_written_or_none(name):
    keys = [name() for _ in range(3)]
    yr.kv_m_write_tx(keys[:2], [b"a", b"b"])
    with pytest.raises(yr.YRRuntimeError, match="4206"):
        yr.kv_m_write_tx(keys[1:], [b"c", b"d"])
    assert yr.kv_read(keys[:2], 0) == [b"a", b"b"]
    with pytest.raises(RuntimeError):
        yr.kv_read(keys[2], 0)


@pytest.mark.parametrize(
    ("call", "error", "text"),
    [
        (lambda: yr.kv_get("k", 0), ValueError, "'timeout' should be greater than 0 or equal to -1"),
        (lambda: yr.kv_get_with_param(["k"], yr.GetParams([yr.GetParam()]), -2), ValueError, "timeout"),
        (lambda: yr.kv_get_with_param(["k"], yr.GetParams([])), ValueError, "Get params does not accept empty list"),
        (
            lambda: yr.kv_get_with_param(["k", "l"], yr.GetParams([yr.GetParam()])),
            ValueError,
            "Get params size is not equal to keys size",
        ),
        (
            lambda: yr.kv_get_with_param(["k"], yr.GetParams([yr.GetParam(-1, 0)])),
            OverflowError,
            "can't convert negative value to uint64_t",
        ),
        (lambda: yr.kv_m_write_tx(["k"], []), ValueError, "1 keys with 0 values"),
        (
            lambda: yr.kv_m_write_tx(["k"], [b"v"], yr.MSetParam(existence=yr.ExistenceOpt.NONE)),
            ValueError,
            "existence should be NX",
        ),
        (lambda: yr.kv_write("k", b""), yr.YRRuntimeError, "code: 1001.*is empty"),
        (lambda: yr.kv_write("", b"v"), yr.YRRuntimeError, "code: 1001.*is empty"),
        (lambda: yr.kv_write("a key", b"v"), yr.YRRuntimeError, "code: 1001.*invalid key: 'a key'"),
        (lambda: yr.kv_read("a key", 0), yr.YRRuntimeError, "code: 1001.*invalid key: 'a key'"),
        (lambda: yr.kv_del("k" * 1025), yr.YRRuntimeError, "code: 1001.*1 to 1024"),
    ],
)
def test_what_cannot_be_done_is_refused(call, error, text):
    with pytest.raises(error, match=text):
        call()


def test_nothing_works_before_init():
    yr.finalize()
    for call in (lambda: yr.kv_write("k", b"v"), lambda: yr.kv_read("k"), lambda: yr.kv_del("k")):
        with pytest.raises(yr.YRRuntimeError, match="system not initialized"):
            call()
    yr.init()


@pytest.mark.parametrize(
    "ttl, error", [(-5, RuntimeError), (1 << 32, RuntimeError), (2.5, TypeError), ("1", TypeError)]
)
def test_what_is_no_time_to_live_is_refused_by_its_name(name, ttl, error):
    key = name()
    with pytest.raises(error, match="ttl_second"):
        yr.kv_write(key, b"v", ttl_second=ttl)
    with pytest.raises(error, match="ttl_second"):
        yr.kv_set(key, b"v", yr.SetParam(ttl_second=ttl))
    with pytest.raises(TimeoutError):
        yr.kv_read(key, 0)
