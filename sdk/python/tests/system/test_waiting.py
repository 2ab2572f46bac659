"""Nobody waits without a word, and what can never be is refused."""

from __future__ import annotations

import logging
import os

import pytest
import yr
from yr._core.services import values
from yr.log import get_logger

pytestmark = pytest.mark.usefixtures("connected")

TIMEOUT = 60  # seconds


@yr.instance
class Ship:
    def name(self):
        return "ship"


@yr.instance
class Harbour:
    def name(self):
        return "harbour"


@pytest.fixture
def told():
    """What the program was told meanwhile."""

    class Keep(logging.Handler):
        def emit(self, record):
            lines.append(record.getMessage())

    lines, handler = [], Keep()
    get_logger().addHandler(handler)
    yield lines
    get_logger().removeHandler(handler)


@pytest.mark.parametrize(
    "asked, missing",
    [
        (("nobody",), "no instance in namespace 'yr_defalut_namespace' has this name; `yr list instances`"),
        (("argo", "east"), "no instance in namespace 'east' has this name, but one in 'west' has"),
        (("agro", "west"), "did you mean 'argo'?"),
    ],
    ids=["nobody", "another namespace", "a slip"],
)
def test_who_waits_for_a_name_hears_within_a_second_what_is_missing(asked, missing, told):
    yr.get(Ship.options(yr.InvokeOptions(name="argo", namespace="west")).invoke().name.invoke(), TIMEOUT)
    with pytest.raises(TimeoutError, match="failed to get instance") as raised:
        yr.get_instance(*asked, timeout=0.9)
    assert missing in str(raised.value)
    assert [missing in line for line in told] == [True]


def test_who_waits_for_a_constructor_hears_so(told, tmp_path):
    @yr.instance
    class Slow:
        def __init__(self, gate):
            with open(gate) as file:
                file.read()

    os.mkfifo(tmp_path / "gate")
    Slow.options(yr.InvokeOptions(name="slow")).invoke(str(tmp_path / "gate"))
    with pytest.raises(TimeoutError, match="its constructor has not returned; `yr why "):
        yr.get_instance("slow", timeout=0.9)
    assert ["constructor" in line for line in told] == [True]
    open(tmp_path / "gate", "w").close()
    yr.get_instance("slow", timeout=TIMEOUT).terminate(is_sync=True)


def test_who_waits_for_a_result_hears_what_its_call_lacks(told, monkeypatch):
    with_disk = yr.InvokeOptions(custom_resources={"ssd": 1})
    holder = Ship.options(with_disk).invoke()
    yr.get(holder.name.invoke(), TIMEOUT)
    monkeypatch.setattr(values, "SILENCE", 0.1)
    waiting = yr.invoke(lambda: 1).options(with_disk).invoke()
    with pytest.raises(TimeoutError):
        yr.get(waiting, 1)
    assert ["ssd" in line for line in told] == [True], told
    holder.terminate()
    assert yr.get(waiting, TIMEOUT) == 1


def test_who_waits_behind_another_function_hears_which_call_has_the_worker(told, monkeypatch, tmp_path):
    @yr.invoke
    def read_gate(gate):
        with open(gate) as file:
            return file.read()

    os.mkfifo(tmp_path / "gate")
    blocker = read_gate.options(yr.InvokeOptions(max_instances=1)).invoke(str(tmp_path / "gate"))
    with open(tmp_path / "gate", "w"):  # It opens when the blocker runs.
        monkeypatch.setattr(values, "SILENCE", 0.1)
        waiting = yr.invoke(lambda: 1).options(yr.InvokeOptions(max_instances=1, retry_times=1)).invoke()
        with pytest.raises(TimeoutError):
            yr.get(waiting, 1)
    [line] = told
    assert f"max_instances allows are busy; one runs call {blocker.id} of " in line
    assert line.endswith("read_gate, because functions with equal options share workers")
    assert yr.get([blocker, waiting], TIMEOUT) == ["", 1]


def test_the_name_of_another_class_is_refused():
    taken = yr.InvokeOptions(name="taken")
    ship = Ship.options(taken).invoke()
    assert yr.get(ship.name.invoke(), TIMEOUT) == "ship"
    with pytest.raises(RuntimeError, match=r'code: 1004.*"taken" is taken by .*\.Ship on node .*\.Harbour'):
        yr.get(Harbour.options(taken).invoke().name.invoke(), TIMEOUT)
    assert yr.get(Ship.options(taken).invoke().name.invoke(), TIMEOUT) == "ship"


def test_what_no_node_has_is_refused_when_the_result_is_read():
    large = Ship.options(yr.InvokeOptions(cpu=10**9)).invoke()
    with pytest.raises(RuntimeError, match=r"code: 1006.*CPU=1000000000"):
        yr.get(large.name.invoke(), TIMEOUT)
