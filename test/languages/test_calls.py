"""Python, C++ and Java call each other, in all six directions."""

import numpy as np
import peer
import pytest
import yr
from node import BRIEF_JVM, YR
from peers import BUILT, CLASS_PATH, HERE, Callee, urn

pytestmark = pytest.mark.usefixtures("driver")


@pytest.fixture(params=["cpp", "java"])
def call(request):
    return Callee(request.param)


@yr.invoke
def seven():
    return 7


def test_values(call):
    assert call("add", 2**62, -1) == 2**62 - 1
    assert call("half", 3) == 1.5
    assert repr(call("half", 4.0)) == "2.0"
    assert call("greet", "größe\0😀") == "hello größe\0😀"
    assert call("reverse", (1, 2, np.int32(3))) == [3, 2, 1]
    assert call("reverse", list(range(100000))) == list(range(100000))[::-1]
    assert call("lengths", {"a": np.arange(2), "b": []}) == {"a": 2, "b": 0}
    assert call("shift", [1, "a"]) == [2, "a"]
    for data in (b"", b"\0\xff", bytes(range(256)) * 4096):
        assert call("flip", data) == data[::-1]


def test_references(call):
    five = yr.put(5)
    assert call("add", call.start("add", five, five), seven.invoke()) == 17
    assert call("total", [five, seven.invoke()]) == 12
    assert call("total", yr.put([five, five])) == 10
    assert call("lengths", yr.put({"a": (1, 2)})) == {"a": 2}
    assert yr.get(call("boxed", 4)) == [4]


def test_instances(call):
    counter = call.counter(yr.put(1), name=call.language)
    assert yr.get([counter.add.invoke(1) for _ in range(100)]) == list(range(2, 102))
    found = yr.get_instance(call.language)
    assert yr.get(found.add.invoke(1)) == 102
    third = Callee("java" if call.cpp else "cpp")
    assert [third(f"bump_{call.language}", handle) for handle in (counter, found, yr.put(counter))] == [103, 104, 105]
    counter.terminate()

    ours = yr.instance(peer.Counter).invoke(10)
    assert call("bump_python", ours) == 11
    ours.terminate()


def test_a_group_has_instances_of_several_languages():
    group = yr.Group("mixed", yr.GroupOptions(timeout=90))
    counters = [Callee(language).counter(1, group_name="mixed") for language in ("cpp", "java")]
    group.invoke()
    assert yr.get([counter.add.invoke(1) for counter in counters]) == [2, 2]
    group.terminate()


def test_large_arrays_are_read_where_they_lie(call):
    size = 8 << 20
    array = np.full(size, 7, np.uint8).view(np.float64).reshape(1024, -1)
    for ref in (yr.put(array), yr.put(memoryview(array.tobytes())), call.start("block", size)):
        view = yr.get(ref)
        assert bytes(view) == array.tobytes()
        assert call("where", ref) == peer.where(view)
    for argument in (array, array.T, array.tobytes()):
        assert "+" in call("where", argument)


def test_an_array_is_a_list_for_whoever_wants_one(call):
    assert call("reverse", np.arange(6, dtype=">i2")[::2]) == [4, 2, 0]


@pytest.mark.parametrize(
    "argument, said", [("two", "str"), ([1], "list"), ({"a": 1}, "map"), (b"x", "bytes"), (True, "bool")]
)
def test_a_wrong_type_names_both(call, argument, said):
    with pytest.raises(yr.YRError, match=f"argument 2.*expected long, got {said}") as raised:
        call("add", 1, argument)
    assert raised.value.code == (2002 if call.cpp else 3003)


def test_errors(call):
    for said, name, *args in [
        ("out of cheese", "fail"),
        ("missing", "missing"),
        ("add", "add", 1),
        ("peer.Counter, which only Python reads", "half", yr.put(peer.Counter(1))),
    ]:
        with pytest.raises(yr.YRError, match=said):
            call(name, *args)
    call.urn = urn("python")
    with pytest.raises(yr.YRError, match=f"1001.*{call.language}.*python"):
        call("add", 1, 2)


@pytest.mark.parametrize("topic", ["values", "references", "instances", "arrays", "errors"])
@pytest.mark.parametrize("caller, callee", [("cpp", "python"), ("cpp", "java"), ("java", "python"), ("java", "cpp")])
def test_workers_call_other_languages(caller, callee, topic):
    assert Callee(caller)("check", callee, topic) is None


def test_a_cpp_driver_calls_other_languages(node):
    node.run(BUILT / "peer", f"--codePath={BUILT / 'lib'}")


def test_a_cpp_driver_uses_the_saved_login(node, tmp_path):
    elsewhere = ["env", "-u", "YR_SERVER_ADDRESS", "-u", "YR_MASTER_INFO_PATH", f"XDG_CONFIG_HOME={tmp_path}"]
    token = node.yr("token", "create", "--tenant", "default", "--role", "developer").strip()
    node.run(*elsewhere, YR, "login", node.bus, "--token", token)
    node.run(*elsewhere, BUILT / "peer", f"--codePath={BUILT / 'lib'}")  # Only this node has its functions.


def test_a_java_driver_calls_other_languages(node):
    node.run("java", *BRIEF_JVM, f"-Dyr.codePath={BUILT / 'jars'}", "-cp", f"{CLASS_PATH}:{BUILT}/jars/*", "peers.Peer")


def test_go_calls_cpp_and_java(node):
    assert node.run(BUILT / "caller", node.bus, BUILT / "lib", BUILT / "jars", HERE / "python") == "cpp 6\njava 6\n"
