"""Python, Java and C++ call the functions of gopeer/main.go."""

import numpy as np
import pytest
import yr
from peers import BUILT, Callee, urn

pytestmark = pytest.mark.usefixtures("driver")

SHARED = ["shared"]
PLAIN = [
    None,
    True,
    0,
    255,
    256,
    -1,
    2**31,
    -(2**63),
    2**64 - 1,
    0.1,
    "é" * 300,
    b"x" * 300,
    {1: {}, "a": [SHARED] * 2},
]


def call(name, *args):
    return yr.get(yr.go_function(name, urn("go")).invoke(*args))


def test_python_calls_functions_and_instances():
    assert call("echo", PLAIN) == PLAIN
    assert call("abscissa", {"x": 3}) == call("nested", 3) == 3
    assert yr.get(yr.go_instance_class("newCounter", urn("go")).invoke(1).Add.invoke(2)) == 3
    assert call("bump", Callee("cpp").counter(5)) == 6
    with pytest.raises(Exception, match="out of cheese"):
        call("fail")


def test_a_variable_names_the_program():
    nested = yr.go_function("nested", "sn:cn:yrk:default:function:0-defaultservice-go:$latest")
    with pytest.raises(Exception, match="set YR_GO_PROGRAM"):
        yr.get(nested.invoke(3))
    assert yr.get(nested.options(yr.InvokeOptions(env_vars={"YR_GO_PROGRAM": str(BUILT / "gopeer")})).invoke(3)) == 3


def test_go_reads_what_python_has_put():
    assert call("echo", yr.put(PLAIN)) == PLAIN
    assert call("echo", yr.put([(), (1, 2), {3}, np.float32(4)])) == [[], [1, 2], [3], 4]
    assert yr.get(call("echo", yr.put([yr.put(5)]))) == [5]
    for array in np.arange(20_000) / 3, np.arange(-6, 6, dtype=np.int16).reshape(2, 3, 2), np.array([True, False]):
        assert call("echo", array) == call("echo", yr.put(array)) == array.tolist()


def test_go_refuses_other_objects():
    cycle = []
    cycle.append(cycle)
    for value in len, 2**64, 1j, np.eye(2, 3).T, np.ones(2, ">f8"), np.ones(2, np.float16), cycle:
        with pytest.raises(Exception, match=r"only Python reads|contains itself"):
            call("echo", yr.put(value))


def test_cpp_and_java_pass_their_objects_as_structs():
    assert Callee("cpp")("count_in_go", urn("go"), [3, "p"]) == 4
    assert yr.get(yr.java_function("peers.GoCaller", "countInGo", urn("java")).invoke(urn("go"), [3, "p"])) == 4


def test_a_struct_goes_to_java_and_back():
    assert call("shiftInJava", urn("java"), {"x": 3, "name": "p"}) == {"x": 4, "name": "p"}
