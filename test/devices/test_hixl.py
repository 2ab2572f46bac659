"""HIXL, against the library that stands in for it and against CANN's headers."""

import os
import re

import pytest
from device_lab import HARDWARE, HERE, MB, offer, path_of_get
from node import ROOT, run

HIXL = {"YR_DEVICE_TRANSPORT": "hixl", "YR_DEVICE_BUFFER_MB": None}
CANN = os.environ.get("ASCEND_HOME_PATH")
strict = pytest.mark.skipif(bool(HARDWARE), reason="report.py runs the real HIXL")


@strict
def test_bytes_go_both_ways_without_host_memory(nodes, start, key):
    pair = [start(nodes[i], "ascend", i, HIXL) for i in range(2)]
    for i in range(2):
        offer(pair[i], f"{key}-{i}", 9 * MB)
        assert path_of_get(pair[1 - i], f"{key}-{i}", 9 * MB) == "hixl"
    for process in pair:
        assert process("[calls(f) for f in ('RegisterMem', 'Connect', 'TransferSync')]") == [1, 1, 3]
        assert process.end() == 0


@strict
@pytest.mark.long
@pytest.mark.parametrize("function", ["Initialize", "RegisterMem", "Connect", "TransferSync"])
def test_a_call_that_fails_leads_to_the_socket(nodes, start, key, function, capfd):
    sender, receiver = (start(node, "ascend", env=HIXL) for node in nodes[:2])
    offer(sender, key)
    receiver("fault(function, 503900)", function=function)
    assert [path_of_get(receiver, key) for _ in range(2)] == ["fallback"] * 2
    assert receiver("calls(function)") == 1
    assert f"{function} failed with HIXL's error 503900" in capfd.readouterr().err


@pytest.mark.skipif(not CANN, reason="HIXL's headers come with CANN, and ASCEND_HOME_PATH names none")
def test_our_declarations_are_the_vendors(tmp_path):
    folders = f"-I{ROOT}/sdk/cpp", f"-I{CANN}/include", f"-I{CANN}/include/external"
    run("c++", "-std=c++17", "-D_GLIBCXX_USE_CXX11_ABI=0", *folders, "-c", HERE / "hixl_declarations.cpp", cwd=tmp_path)
    theirs = re.findall(r"\b_ZN(?:4hixl|2ge)\w+", run("nm", "--undefined-only", tmp_path / "hixl_declarations.o"))
    assert set(theirs) == set(re.findall(r"_ZN\w+", (ROOT / "sdk/cpp/devices/hixl_calls.h").read_text()))
