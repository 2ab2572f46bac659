"""What the clients of device objects do themselves. test/devices has the transfers."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys

import pytest
import yr
from yr.datasystem import (
    Blob,
    DeviceBlobList,
    DsClient,
    HeteroClient,
    KVClient,
    ObjectClient,
    StreamClient,
    TransferEngine,
)
from yr.datasystem.kv_client import SetParam
from yr.datasystem.lib import libds_client_py as ds, native

KEYS, ADDRESSES, SIZES = ["a", "b"], [[100, 200], [300]], [[10, 20], [30]]


class Native:
    """Notes what it is asked and answers as told."""

    def __init__(self, answer):
        self.answer = answer
        self.asked = None

    def __getattr__(self, name):
        def call(*args):
            self.asked = (name, args)
            return self.answer

        return call


def on(answer):
    client = HeteroClient.__new__(HeteroClient)
    client._client = Native(answer)
    return client, client._client


def test_addresses_go_to_the_native_client_as_they_are():
    client, below = on((ds.Status(), ["b"]))
    assert client.mget_h2d_from_multi_buffers(KEYS, ADDRESSES, SIZES, 1234) == ["b"]
    assert below.asked == ("mget_h2d_from_multi_buffers", (KEYS, ADDRESSES, SIZES, 1234))


def test_options_are_translated_for_the_native_client():
    client, below = on(ds.Status())
    param = SetParam()
    param.ttl_second = 60
    client.mset_d2h_from_multi_buffers(KEYS, ADDRESSES, SIZES, param)
    _, (*arguments, told) = below.asked
    assert arguments == [KEYS, ADDRESSES, SIZES]
    assert (told.write_mode, told.existence) == (ds.WriteMode.NONE_L2_CACHE, ds.ExistenceOpt.NONE)
    assert (told.ttl_second, told.cache_type) == (60, ds.CacheType.MEMORY)


def test_the_native_list_is_returned_itself():
    there = [1, 0]
    client, below = on((ds.Status(), there))
    assert client.batch_is_exist(KEYS) is there
    assert below.asked == ("batch_is_exist", (KEYS,))


@pytest.mark.parametrize(
    "shapes",
    [([], [], []), (KEYS, ADDRESSES[:1], SIZES), (KEYS, [[], [300]], SIZES), (KEYS, [[100], [300]], SIZES)],
    ids=["nothing", "fewer lists than keys", "an empty list", "fewer addresses than sizes"],
)
def test_lists_that_do_not_fit_together_are_refused_first(shapes):
    client, below = on(None)
    for call in (client.mget_h2d_from_multi_buffers, client.mset_d2h_from_multi_buffers):
        with pytest.raises(ValueError):
            call(*shapes)
    assert below.asked is None


def test_without_the_native_library_names_work_and_copies_say_why_not(connect, client, name, monkeypatch):
    monkeypatch.setattr(native, "NAME", "libyr-absent.so")
    monkeypatch.setattr(native, "library", native.library.__wrapped__)
    devices, key = connect(HeteroClient), name()
    client.set(key, "x")
    assert devices.exist([key, "b"]) == [True, False]
    assert devices.batch_is_exist([key, "b"]) == [1, 0]
    assert devices.delete([key]) == []
    with pytest.raises(RuntimeError, match=r"Runtime error.*need libyr-absent.so.*install the wheel"):
        devices.dev_mset([key], [DeviceBlobList(0, [Blob(4096, 16)])])
    assert "install the wheel" in TransferEngine().initialize("here:1").get_msg()


@pytest.mark.parametrize("kind", [KVClient, ObjectClient, StreamClient, HeteroClient, DsClient])
def test_every_client_takes_the_keyword_of_release_0_8(connect, kind):
    connect(kind, enable_exclusive_connection=True)


def test_the_package_has_its_older_name_too():
    program = "from datasystem.kv_client import SetParam; print(SetParam.__module__)"  # here it is these tests' name
    said = subprocess.check_output([sys.executable, "-c", program], cwd=os.path.dirname(yr.__path__[0]))
    assert said == b"yr.datasystem.kv_client\n"


def test_an_installation_that_was_overwritten_says_so(tmp_path):
    (tmp_path / "yr/datasystem/lib").mkdir(parents=True)
    shutil.copytree(yr.__path__[0], tmp_path / "yr", ignore=shutil.ignore_patterns("datasystem"), dirs_exist_ok=True)
    (tmp_path / "yr/datasystem/lib/libds_client_py.so").touch()
    said = subprocess.check_output([sys.executable, "-c", "import yr"], cwd=tmp_path, stderr=subprocess.STDOUT)
    assert b"has been overwritten by openyuanrong-datasystem" in said


def test_a_blob_can_be_added_to_a_list():
    blobs = DeviceBlobList(0, [])
    blobs.append_blob(Blob(1, 2))
    assert [(b.dev_ptr, b.size) for b in blobs.get_blob_list()] == [(1, 2)]
