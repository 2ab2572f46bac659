"""Other languages read the values that Java writes with their classes, or learn why they cannot."""

from __future__ import annotations

from typing import Any

import pytest
import yr
from peers import Callee, urn

pytestmark = pytest.mark.usefixtures("driver")


def call(name: str, *args: object) -> Any:
    return yr.get(yr.java_function("peers.Exact", name, urn("java")).invoke(*args))


def test_python_reads_plain_data() -> None:
    assert call("view") == ["key"]
    assert call("range", 70_000) == list(range(-5, 69_995))
    with pytest.raises(RuntimeError, match="deadlock") as raised:
        call("fail")
    assert "serialized" not in str(raised.value)


def test_a_dict_passes_to_a_bean() -> None:
    assert call("widen", {"label": "a", "width": 1}) == [2, "a"]
    with pytest.raises(RuntimeError, match="the key 'height'"):
        call("widen", {"label": "a", "height": 1})


def test_a_value_that_only_java_reads() -> None:
    with pytest.raises(RuntimeError, match="has no form in other languages"):
        call("day")
    (day,) = call("putDay")
    assert call("year", day) == 2020
    with pytest.raises((ValueError, RuntimeError), match=r"only Java reads.*LocalDate"):
        yr.get(day)
    with pytest.raises(RuntimeError, match=r"only Java reads.*LocalDate"):
        Callee("cpp")("half", day)
