"""Judges a trip by the table in the manual: its value is equal, converted as a row says, or refused with its field."""

from __future__ import annotations

import math
from collections.abc import Iterator
from datetime import datetime, timedelta
from typing import Any

from node import ROOT

from .model import Type, is_number, to_float32
from .trips import EPOCH, Trip

NAMES = {"Python": "python", "Go": "go", "C++": "cpp", "Java": "java", "tasks": "tasks"}
# C++ declares a duration as an integer, and an int in Python is no time.
DECLARED_AS_INTEGER = {"cpp": ["duration"], "python": ["time", "duration"], "tasks": ["time", "duration"]}
GO_KINDS_WITH_NIL = "bytes", "list", "map"

# The rows that the comparison can recognize, by their first and last cells.
AS_LIST = "a record", "a list of its fields"
GO_RECORD = "a record", "an error; pass a slice"
BY_POSITION = "a record whose fields differ in name or order", "**matched by position**"
TOO_LONG = "a record with more fields than the receiver's", "an error"
MISSING = "a field that the sender lacks", "zero, empty or `null`"
MICROSECONDS = "a time or a duration", "rounded to microseconds"
PUT_TIME = "a time in an object of `yr.put`", "an error"
NANOSECONDS = "a duration", "an integer of nanoseconds"
NO_DURATION = "a duration", "an error"
KEY_DURATION = "a duration in a key", "an error"
ROUNDED = "a number, where a float is declared", "the nearest float"
DECIMAL = "a float of 32 bits", "its shortest decimal"
SAME_BYTES = "text, where bytes are declared, or the reverse", "the same bytes"
AS_UTF_8 = "text, where bytes are declared", "its UTF-8"
AS_JSON = "bytes or a time, where text is declared, or the reverse", "converted to or from base64 or ISO 8601"

# What no row allows.
DROPPED = "a field", "dropped"
UNNAMED = "a changed field", "an error without its name"
REFUSED = "a value of an unchanged type", "an error"
COERCED = "a value of another type", "converted"
INFINITE = "a finite number", "an infinite float"

Row = tuple[str, str]


def read_table() -> dict[Row, set[tuple[str, str]]]:
    """Returns the senders and receivers of each row of "Conversions"."""
    section = (ROOT / "docs" / "languages.md").read_text().split("### Conversions")[1].split("\n#")[0]
    rows = [[cell.strip() for cell in line.strip("|").split("|")] for line in section.splitlines() if line[:1] == "|"]
    table: dict[Row, set[tuple[str, str]]] = {}
    for value, senders, receivers, result in rows[2:]:
        if value.startswith("Go's"):  # only Go has these types, so its own tests check them
            continue
        pairs = {(sender, receiver) for sender in sides(senders) for receiver in sides(receivers)}
        table.setdefault((value, result), set()).update(pairs)
    return table


def sides(cell: str) -> list[str]:
    return list(NAMES.values()) if cell == "all" else [NAMES[name] for name in cell.split(", ")]


def explanations(trip: Trip) -> list[set[Row]]:
    """Returns the ways to explain a trip, each as the rows that it needs. An equal value needs none."""
    if not trip.error:
        ways = Comparison(trip, by_position=False), Comparison(trip, by_position=True)
        return [set(way.of(trip.sent_as, trip.value, trip.read_as, trip.arrived)) for way in ways]
    if any(name in trip.error.lower() for name in trip.record.changed):
        return [set()]
    kinds = trip.sent_as.kinds()
    causes = {
        UNNAMED if trip.sent_as != trip.read_as else REFUSED: True,
        GO_RECORD: True,
        TOO_LONG: len(trip.sent_as.fields) > len(trip.read_as.fields),
        PUT_TIME: "time" in kinds and trip.path == "object",
        NO_DURATION: "duration" in kinds,
        KEY_DURATION: "duration" in kinds and trip.path == "key",
    }
    return [{row} for row, applies in causes.items() if applies]


class Comparison:
    def __init__(self, trip: Trip, by_position: bool) -> None:
        self.trip = trip
        self.by_position = by_position
        self.is_json = "tasks" in (trip.sender, trip.receiver)

    def of(self, sent: Type, value: Any, read: Type, arrived: Any) -> Iterator[Row]:
        """Yields what has happened to a value. Where no row describes that, it makes one up that no table has."""
        if value is None and self.trip.receiver == "go" and read.kind in GO_KINDS_WITH_NIL and not arrived:
            return  # the Go program prints nil as empty
        if value is None or arrived is None:
            if value is not arrived:
                yield COERCED if sent != read else (sent.kind, "None, or no longer None")
        elif sent.kind == "optional":
            yield from self.of(sent.parts[0], value, read, arrived)
        elif read.kind == "optional":
            yield from self.of(sent, value, read.parts[0], arrived)
        elif sent.kind == read.kind == "record":
            yield from self.record(sent, value, read, arrived)
        elif sent.kind == read.kind == "list" and isinstance(arrived, list) and len(value) == len(arrived):
            for item, other in zip(value, arrived):
                yield from self.of(sent.parts[0], item, read.parts[0], other)
        elif sent.kind == read.kind == "map" and isinstance(arrived, dict) and value.keys() == arrived.keys():
            for key, item in value.items():
                yield from self.of(sent.parts[1], item, read.parts[1], arrived[key])
        else:
            yield from self.scalar(sent, value, read, arrived)

    def record(self, sent: Type, value: dict[str, Any], read: Type, arrived: Any) -> Iterator[Row]:
        names = [name for name, _ in read.fields]
        if isinstance(arrived, list) and len(arrived) == len(names):
            yield AS_LIST
            arrived = dict(zip(names, arrived))
        if not isinstance(arrived, dict) or arrived.keys() != set(names):
            yield "a record", f"a {type(arrived).__name__} with other fields"
            return
        sources = {name: (part, value[name]) for name, part in sent.fields}
        if self.by_position and names != list(sources):
            yield BY_POSITION
            if len(sources) > len(names):
                yield DROPPED
            sources = dict(zip(names, sources.values()))
        if sources.keys() - set(names):
            yield DROPPED
        for name, part in read.fields:
            if name in sources:
                yield from self.of(*sources[name], part, arrived[name])
            else:
                yield ("a missing field", "a value") if arrived[name] else MISSING

    def scalar(self, sent: Type, value: Any, read: Type, arrived: Any) -> Iterator[Row]:
        kind = read.kind
        if isinstance(arrived, (datetime, timedelta)):
            kind = "time" if isinstance(arrived, datetime) else "duration"
            arrived = (arrived - EPOCH if kind == "time" else arrived) // timedelta(microseconds=1) * 1000
        elif kind in DECLARED_AS_INTEGER.get(self.trip.receiver, ()):
            kind = "int64"
        numbers = is_number(sent) and is_number(read) and type(arrived) in (int, float)
        retyped = sent != read

        if sent.kind == kind and type(value) is type(arrived) and repr(value) == repr(arrived):
            return
        if numbers and retyped and value == arrived:
            return
        if (sent.kind, kind) == ("list", "bytes") and value == list(arrived):  # Go's and Java's bytes are such lists
            return
        if sent.kind == kind in ("time", "duration") and arrived % 1000 == 0 and abs(value - arrived) < 1000:
            yield MICROSECONDS
        elif sent.kind == "duration" and kind == "int64" and value == arrived:
            yield NANOSECONDS
        elif numbers and retyped and math.isfinite(arrived) and arrived == nearest(kind, value):
            yield ROUNDED
        elif numbers and math.isinf(arrived):
            yield INFINITE
        elif sent.kind == "float32" and numbers and value == to_float32(arrived):
            yield DECIMAL
        elif self.is_json and {sent.kind, kind} in ({"text", "bytes"}, {"text", "time"}):
            yield AS_JSON
        elif self.trip.receiver == "cpp" and {sent.kind, kind} == {"text", "bytes"} and same_bytes(value, arrived):
            yield SAME_BYTES
        elif (sent.kind, kind) == ("text", "bytes") and same_bytes(value, arrived):
            yield AS_UTF_8
        else:
            yield COERCED if retyped else (sent.kind, "another value")


def nearest(kind: str, number: float) -> float | None:
    if kind == "float32" and abs(number) < 2**128:
        return to_float32(number)
    return float(number) if kind == "float64" else None


def same_bytes(*values: str | bytes) -> bool:
    return len({each.encode(errors="surrogateescape") if isinstance(each, str) else each for each in values}) == 1


def explain(trip: Trip, table: dict[Row, set[tuple[str, str]]]) -> tuple[set[Row], set[Row]]:
    """Returns the best explanation of a trip: the rows that the table lacks for it, and those that the table has."""
    listed = {row for row, pairs in table.items() if (trip.sender, trip.receiver) in pairs}
    best = min(explanations(trip), key=lambda rows: (len(rows - listed), len(rows)))
    return best - listed, best & listed
