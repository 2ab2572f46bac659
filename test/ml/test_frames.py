"""Frames of polars, Arrow and pandas as values."""

from __future__ import annotations

import datetime
import decimal
import sys

import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest
import yr
from polars.testing import assert_frame_equal, assert_series_equal
from yr.serialization import Serialization

ROWS = 100_000
NUMBERS = pl.Series("n", np.arange(ROWS))
COLUMNS = {
    "text": pl.Series(["short", None, "a text that is too long to lie in its view"]),
    "binary": pl.Series([b"a", b"", None]),
    "boolean": pl.Series([True, None, False]),
    "categorical": pl.Series(["b", "a", None], dtype=pl.Categorical),
    "enum": pl.Series(["b", "a", None], dtype=pl.Enum(["z", "b", "a"])),
    "zoned": pl.Series([datetime.datetime(2020, 1, 1)] * 3).dt.replace_time_zone("UTC"),
    "time": pl.Series([datetime.time(1, 2)] * 3),
    "decimal": pl.Series([decimal.Decimal("1.25")] * 3),
    "wide": pl.Series([2**100, 0, None], dtype=pl.Int128),
    "list": pl.Series([["a"], [], None]),
    "array": pl.Series([[1, 2]] * 3, dtype=pl.Array(pl.Int8, 2)),
    "struct": pl.Series([{"a": 1, "b": "x"}, None, {"a": None, "b": "y"}]),
    "null": pl.Series([None] * 3),
}


def travelled(value):
    return yr.get(yr.put(value))


def size_of(value):
    return len(Serialization().serialize(value))


@pytest.mark.parametrize("name", COLUMNS)
def test_polars_keeps_every_type(name):
    frame = pl.DataFrame({"n": NUMBERS, name: COLUMNS[name].gather(NUMBERS % 3)})
    for part in (frame, frame[5:50_000], frame.head(3), pl.concat([frame, frame], rechunk=False)):
        assert_frame_equal(travelled(part), part)


def test_polars_is_not_copied(shared):
    frame, series = travelled((pl.DataFrame({"n": NUMBERS, "text": NUMBERS.cast(pl.String)}), NUMBERS.alias("")))
    assert_series_equal(series, NUMBERS.alias(""))
    assert shared(frame["n"].to_numpy().ctypes.data) and shared(series.to_numpy().ctypes.data)
    frame[0, "n"] = 7
    assert frame["n"][0] == 7


def test_polars_needs_no_pyarrow(monkeypatch):
    monkeypatch.setitem(sys.modules, "pyarrow", None)
    assert_series_equal(travelled(NUMBERS), NUMBERS)


def test_a_slice_costs_its_own_size():
    table = pa.table({"n": np.arange(ROWS), "text": [f"a longer text, number {n}" for n in range(ROWS)]})
    table = table.append_column("lists", pa.array([[n, None] for n in range(ROWS)]))
    frame = pl.from_arrow(table)
    for whole, part in ((table, table.slice(500, 10_000)), (frame, frame[500:10_500]), (frame, frame[500:600])):
        assert travelled(part).equals(part)
        assert size_of(part) < size_of(whole) / 8


def test_times_of_pandas_are_not_copied(shared):
    frame = pd.DataFrame({"when": pd.date_range("2020", periods=ROWS, freq="s", tz="UTC")})
    got = travelled(frame)
    assert got.equals(frame) and shared(got["when"].array.asi8.ctypes.data)
