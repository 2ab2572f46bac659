"""Both sides of the rules for functions, instances and streams, on a real node."""

import sys
import uuid
from pathlib import Path

import cloudpickle
import pytest
import yr
from node import until
from yr import edition
from yr._base import edition as _edition
from yr.object_ref import DefaultTimeout

cloudpickle.register_pickle_by_value(sys.modules[__name__])  # Otherwise each worker would import pytest.

pytestmark = pytest.mark.usefixtures("connected")
without_the_line = pytest.mark.edition("")
BRIEF_DEFAULT = DefaultTimeout(1)  # stands for the 300 seconds


@pytest.fixture(autouse=True)
def told(capsys):
    """Returns a function that gives the rules which were named on standard error since its last call."""
    _edition.met.clear()

    def rules():
        lines = [line for line in capsys.readouterr().err.splitlines() if "In edition 0.5, " in line]
        return [line.partition("(rule ")[2].partition(";")[0] for line in lines]

    return rules


@yr.invoke
def run(function, *args):
    return function(*args)


@yr.instance
class Cell:
    def run(self, function):
        return function()


def color():
    import os

    return os.environ.get("COLOR")


def runs(cluster, instance_id):
    return instance_id in cluster.yr("list", "instances", "--state=running")


def used_and_dropped(**options):
    handle = Cell.with_options(**options).invoke()
    assert yr.get(handle.run.invoke(lambda: 7)) == 7
    return handle.instance_id


def test_workers_and_their_workers_have_the_programs_edition():
    assert yr.get(run.invoke(lambda: yr.get(Cell.invoke().run.invoke(edition.current)))) == _edition.NEWEST


@without_the_line
def test_workers_do_not_take_the_edition_of_their_node(cluster):
    assert f"YR_EDITION={_edition.NEWEST}".encode() in Path(f"/proc/{cluster.daemon()}/environ").read_bytes()
    assert yr.get(run.invoke(edition.current)) == "0.4"


def test_values_come_back_unchanged(told):
    sizes = 0, 1, 2047, 2048, 200_000
    for value in None, [bytearray(b"x")], *(kind(b"x" * size) for size in sizes for kind in (bytes, bytearray)):
        stored, returned = yr.put(value), run.invoke(lambda same: same, value)
        assert list(map(repr, yr.get([stored, returned]))) == [repr(value)] * 2
        assert repr(yr.get(stored)) == yr.get(run.invoke(repr, stored)) == repr(value)
    for view in yr.get([yr.put(memoryview(b"abc")), yr.put(b"abc", exact=False)]):
        assert (type(view), view) == (memoryview, b"abc")
    with pytest.raises(ValueError, match="None"):
        yr.put(None, exact=False)
    assert told() == []


@without_the_line
def test_without_the_line_bytes_become_views(told):
    chosen = yr.put(b"abc", exact=True), yr.put(b"abc", exact=False), yr.put("text")
    assert list(map(type, yr.get(list(chosen)))) == [bytes, memoryview, str]
    assert told() == []
    assert list(map(type, yr.get([yr.put(b"abc"), run.invoke(bytes, 3)]))) == [memoryview] * 2
    with pytest.raises(ValueError, match="None"):
        yr.put(None)
    assert told() == ["exact-values"]


def test_get_outlasts_the_old_timeout(told):
    import threading

    gate = uuid.uuid4().hex
    result = run.invoke(lambda: bytes(yr.kv_read(gate)))
    with pytest.raises(TimeoutError):
        yr.get(result, 0.01)
    threading.Timer(1.5 * BRIEF_DEFAULT, yr.kv_write, (gate, b"open")).start()
    assert yr.get(result, BRIEF_DEFAULT) == b"open"
    assert told() == []


@without_the_line
def test_without_the_line_get_times_out(told):
    assert yr.get.__defaults__[0] == 300 and type(yr.get.__defaults__[0]) is DefaultTimeout
    gate = uuid.uuid4().hex
    result = run.invoke(yr.kv_read, gate)
    for timeout, rules in (0.01, []), (BRIEF_DEFAULT, ["get-without-timeout"]):
        with pytest.raises(TimeoutError):
            yr.get(result, timeout)
        assert told() == rules
    yr.kv_write(gate, b"open")


def test_an_unnamed_instance_ends_with_its_handles(cluster, told):
    kept = [used_and_dropped(name="kept"), used_and_dropped(end_with_handles=False)]
    plain = used_and_dropped()
    until(lambda: not runs(cluster, plain))
    assert [runs(cluster, each) for each in kept] == [True, True]
    assert told() == []


@without_the_line
def test_without_the_line_an_instance_outlives_its_handles(cluster, told):
    Cell.invoke().terminate()
    method, stored = Cell.invoke().run, yr.put([Cell.invoke()])
    plain = used_and_dropped()
    assert told() == []
    chosen = used_and_dropped(end_with_handles=True)
    until(lambda: not runs(cluster, chosen))
    assert runs(cluster, plain)
    used_and_dropped()
    assert told() == ["end-with-handles"]
    assert yr.get([method.invoke(int), yr.get(stored)[0].run.invoke(int)]) == [0, 0]


def test_options_leave_the_original_unchanged(told):
    function, options = yr.invoke(color), yr.InvokeOptions(env_vars={"COLOR": "red"})
    red = function.options(options)
    options.env_vars["COLOR"] = "blue"
    assert yr.get([function.options(options).invoke(), red.invoke(), function.invoke()]) == ["blue", "red", None]
    cells = Cell.options(runtime_env={"env_vars": {"COLOR": "red"}}).invoke(), Cell.invoke()
    assert yr.get([cell.run.invoke(color) for cell in cells]) == ["red", None]
    assert told() == []


@without_the_line
def test_without_the_line_options_change_the_function(told):
    function = yr.invoke(color)
    function.options(yr.InvokeOptions(env_vars={"COLOR": "red"}))
    assert yr.get(function.invoke()) == "red"
    assert told() == ["options-copy"]


def left_after_close(durable, **options):
    """Closes a consumer that came before the producer, and returns the next consumer's first element."""
    name, config = uuid.uuid4().hex, yr.SubscriptionConfig("reader", **options)
    consumer = yr.create_stream_consumer(name, config)
    producer = yr.create_stream_producer(name, yr.ProducerConfig(extend_config={"durable": str(durable)}))
    producer.send(yr.Element(b"unacknowledged", 0))
    assert len(consumer.receive(60_000, 1)) == 1
    consumer.close()
    consumer = yr.create_stream_consumer(name, config)
    producer.send(yr.Element(b"later", 0))
    return bytes(consumer.receive(60_000, 1)[0].data)


def test_a_subscription_of_a_durable_stream_is_persistent():
    assert left_after_close(durable=True) == b"unacknowledged"
    assert left_after_close(durable=False) == b"later"
    for choice in {"persistent": False}, {"extend_config": {"persistent": "false"}}:
        with pytest.warns(RuntimeWarning, match="discarded 1 .* the next consumer$"):
            assert left_after_close(durable=True, **choice) == b"later"


@without_the_line
def test_without_the_line_close_discards_durable_elements():
    with pytest.warns(RuntimeWarning, match="discarded 1 .* In edition 0.5"):
        assert left_after_close(durable=True) == b"later"
