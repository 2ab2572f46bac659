"""The types and values of a seed, and the words in which the programs read and print values."""

from __future__ import annotations

import random
import struct
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

SECOND = 10**9


def to_float32(number: float) -> float:
    return struct.unpack("f", struct.pack("f", number))[0]


# Times and durations are nanoseconds.
SAMPLES: dict[str, list[Any]] = {
    "bool": [True, False],
    "int8": [-128, 0, 127, 5],
    "int32": [-(2**31), 0, 2**31 - 1, 200, 2**24 + 1],
    "int64": [-(2**63), 0, 2**63 - 1, 2**53 + 1, 7],
    "float32": [to_float32(0.1), 0.0, -2.0, to_float32(3e38)],
    "float64": [0.1, -0.0, 2.0, 1e300, 5e-324],
    "text": ["größe 😀", "", "null", "12", 'a"\\\n\0'],
    "bytes": [b"\xff\0", b"", b"plain", bytes(range(256))],
    "time": [1_772_290_800 * SECOND + 123_456_789, 0, -86_400 * SECOND + 1000, 2**32 * SECOND],
    "duration": [90 * SECOND, 0, -1500, 400 * 86_400 * SECOND + 1000],
}
CHANGES = ["add", "remove", "rename", "reorder", "retype"]
RETYPES = [
    ("int64", "float64"),
    ("float64", "float32"),
    ("text", "bytes"),
    ("text", "int32"),
]  # every seed has these too


@dataclass(frozen=True)
class Type:
    """A key of SAMPLES, or "list", "optional", "map" or "record". The fields of a map are its key and its value."""

    kind: str
    fields: tuple[tuple[str, Type], ...] = ()
    index: int = -1  # of a record

    @property
    def parts(self) -> list[Type]:
        return [part for _, part in self.fields]

    def kinds(self) -> set[str]:
        return {self.kind}.union(*(part.kinds() for part in self.parts))


@dataclass(frozen=True)
class Record:
    """A record in both builds. Only the new build has one that does not change."""

    old: Type
    new: Type
    change: str = ""
    changed: tuple[str, ...] = ()  # the names of the fields that the change concerns


def around(kind: str, *parts: Type) -> Type:
    return Type(kind, tuple(("", part) for part in parts))


class Generator:
    """``retyped`` names a kind whose fields also change to every other type, of which a seed draws only one."""

    def __init__(self, seed: int, retyped: str = "") -> None:
        self.random = random.Random(seed)
        self.records: list[Record] = []
        self.named = 0
        # Few programs can send a duration, and a refusal would hide the record's other fields.
        self.leaves = [Type(kind) for kind in SAMPLES if kind != "duration"]

        self.add([Type("duration"), around("list", Type("duration"))])
        for kinds in ("bool", "int8", "int32", "int64"), ("float32", "float64"), ("text", "bytes"), ("time",):
            self.add([Type(kind) for kind in kinds])
        for _ in range(4):
            self.add([self.type(3) for _ in range(self.random.randint(1, 4))])
        for before, after in RETYPES:
            self.add_changed("retype", Type(before), Type(after))
        for change in CHANGES:
            leaf = self.random.choice(self.leaves)
            self.add_changed(change, leaf, self.random.choice(self.others(leaf)))
        for other in self.others(Type(retyped)) if retyped else ():
            self.add_changed("retype", Type(retyped), other)

    def others(self, leaf: Type) -> list[Type]:
        return [each for each in [*self.leaves, around("optional", leaf), around("list", leaf)] if each != leaf]

    def name(self) -> str:
        """No name is a part of another one, so an error names at most the field that it means."""
        self.named += 1
        return f"{self.random.choice(['amount', 'owner', 'zone'])}{self.named}x"

    def type(self, depth: int) -> Type:
        kind = self.random.choice(["leaf", "list", "optional", "map", "record"]) if depth else "leaf"
        if kind == "leaf":
            return self.random.choice(self.leaves)
        if kind == "record":
            return self.random.choice(self.records[1:]).new
        inner = self.type(depth - 1)
        if kind == "map":
            return around(kind, Type(self.random.choice(["text", "int64"])), inner)
        return inner if kind == inner.kind == "optional" else around(kind, inner)

    def record(self, types: list[Type]) -> Type:
        return Type("record", tuple((self.name(), each) for each in types), len(self.records))

    def add(self, types: list[Type]) -> None:
        record = self.record(types)
        self.records.append(Record(record, record))

    def add_changed(self, change: str, leaf: Type, retyped: Type) -> None:
        """The fields have one type, so that a mix-up of two is no error of types."""
        old = self.record([leaf] * 3)
        fields, at = list(old.fields), self.random.randrange(3)
        changed = [fields[at][0]]
        if change == "add":
            changed = [self.name()]
            fields.insert(self.random.randint(0, 3), (changed[0], leaf))
        elif change == "remove":
            del fields[at]
        elif change == "rename":
            changed.append(self.name())
            fields[at] = changed[1], leaf
        elif change == "reorder":
            fields[at], fields[at - 1] = fields[at - 1], fields[at]
            changed.append(fields[at][0])
        else:
            fields[at] = changed[0], retyped
        self.records.append(Record(old, replace(old, fields=tuple(fields)), change, tuple(changed)))

    def value(self, of: Type, turn: int) -> Any:
        """A record is a dict. The values of a turn differ in one record, and over the turns each has every sample."""
        if of.kind in SAMPLES:
            return SAMPLES[of.kind][turn % len(SAMPLES[of.kind])]
        if of.kind == "record":
            return {name: self.value(part, turn + at) for at, (name, part) in enumerate(of.fields)}
        turns = [self.random.randrange(60) for _ in range(self.random.choice([0, 1, 2]))]
        if of.kind == "optional":
            return self.value(of.parts[0], turns[0]) if turns else None
        if of.kind == "list":
            return [self.value(of.parts[0], each) for each in turns]
        return {self.value(of.parts[0], each): self.value(of.parts[1], each) for each in turns}


def is_number(of: Type) -> bool:
    return of.kind.startswith(("int", "float"))


def words(of: Type, value: Any) -> str:
    """A float is the bits of a double, text and bytes are "x" and hex, and a list or a map begins with its length."""
    if of.kind == "optional":
        return "null" if value is None else words(of.parts[0], value)
    if of.kind == "record":
        return " ".join(["record", *(words(part, value[name]) for name, part in of.fields)])
    if of.kind == "list":
        return " ".join([str(len(value)), *(words(of.parts[0], item) for item in value)])
    if of.kind == "map":
        entries = (f"{words(of.parts[0], key)} {words(of.parts[1], item)}" for key, item in value.items())
        return " ".join([str(len(value)), *entries])
    if of.kind in ("text", "bytes"):
        return "x" + (value.encode() if of.kind == "text" else value).hex()
    if of.kind.startswith("float"):
        return str(struct.unpack("q", struct.pack("d", value))[0])
    return str(int(value))


def parse(of: Type, rest: Iterator[str], word: str = "") -> Any:
    """The inverse of words. Java can print "null" for any type."""
    word = word or next(rest)
    if word == "null":
        return None
    if of.kind == "optional":
        return parse(of.parts[0], rest, word)
    if of.kind == "record":
        return {name: parse(part, rest) for name, part in of.fields}
    if of.kind == "list":
        return [parse(of.parts[0], rest) for _ in range(int(word))]
    if of.kind == "map":
        return dict([(parse(of.parts[0], rest), parse(of.parts[1], rest)) for _ in range(int(word))])
    if of.kind in ("text", "bytes"):
        data = bytes.fromhex(word[1:])
        return data.decode(errors="surrogateescape") if of.kind == "text" else data
    if of.kind.startswith("float"):
        return struct.unpack("d", struct.pack("q", int(word)))[0]
    return bool(int(word)) if of.kind == "bool" else int(word)


def in_microseconds(of: Type, value: Any) -> Any:
    """Rounds down the times and durations in a value."""
    if of.kind in ("time", "duration"):
        return value // 1000 * 1000
    if of.kind == "record":
        return {name: in_microseconds(part, value[name]) for name, part in of.fields}
    if of.kind == "list":
        return [in_microseconds(of.parts[0], item) for item in value]
    if of.kind == "map":
        return {key: in_microseconds(of.parts[1], item) for key, item in value.items()}
    return in_microseconds(of.parts[0], value) if of.kind == "optional" and value is not None else value
