"""States, arguments and results of actors come back as they were, or are refused. Failures name their seed."""

from __future__ import annotations

import collections
import dataclasses
import enum
import json
import math
import random
import threading
import uuid
from datetime import date, datetime, time, timedelta, timezone, tzinfo
from decimal import Decimal
from typing import Any, Callable, NamedTuple, Optional, Union
from zoneinfo import ZoneInfo

import pytest
from yr.actors import _encoding, _hints
from yr.actors._load import load

Maker = Callable[[], Any]


class Size(enum.Enum):
    NONE = None
    SMALL = 1
    BOTH = (1, "2")


class Level(enum.IntEnum):
    LOW = 1


class Cents(int):
    def __repr__(self) -> str:
        return f"Cents({int(self)})"


class Point(NamedTuple):
    x: int
    y: Decimal


@dataclasses.dataclass(frozen=True)
class Deposit:
    cents: int = 0


@dataclasses.dataclass(frozen=True)
class Withdrawal:
    cents: int = 0


@dataclasses.dataclass(frozen=True)
class Gift(Deposit):
    pass


ZONES = [None, timezone.utc, timezone(timedelta(hours=-3), "ART"), ZoneInfo("Europe/Berlin")]
LEAVES: dict[Any, list[Any]] = {
    type(None): [None],
    bool: [True, False],
    int: [0, 1, -(1 << 70), Cents(5), Level.LOW],
    float: [1.0, -0.0, 0.1, 1e300, math.nan, math.inf, -math.inf],
    str: ["", "1", "1.10", "NaN", "null", "2030-01-31", "ä\ud800"],
    bytes: [b"", b"\xff"],
    Decimal: [Decimal("1.10"), Decimal(1), Decimal("NaN")],
    uuid.UUID: [uuid.UUID(int=7)],
    date: [date(2030, 1, 31), datetime(2030, 1, 31)],
    datetime: [
        datetime(2030, m, d, 2, 30, 0, 5, z, fold=f) for m, d in [(3, 31), (10, 27)] for z in ZONES for f in (0, 1)
    ],
    time: [time(1, 2, 3, 4, zone) for zone in ZONES],
    timedelta: [timedelta(0), timedelta.max, -timedelta.resolution],
    Size: list(Size),
    Point: [Point(1, Decimal(2))],
    Deposit: [Deposit(1), Gift(1)],
    Withdrawal: [Withdrawal(1)],
}


def shape(rng: random.Random, depth: int, base: Any = None) -> tuple[Any, Maker]:
    """An annotation, and what makes its values. Records are dataclasses, or models of ``base``."""
    if depth == 0:
        leaf = rng.choice(list(LEAVES))
        return leaf, lambda: rng.choice(LEAVES[leaf])
    (a, one), (b, other) = shape(rng, rng.randrange(depth), base), shape(rng, depth - 1, base)
    k, key = shape(rng, 0)
    some = range(rng.randrange(4))
    if rng.randrange(8) == 0:
        name = f"Record{rng.getrandbits(64)}"
        if base is None:
            record = dataclasses.make_dataclass(name, [("a", a), ("b", b)])
        else:
            record = type(name, (base,), {"__annotations__": {"a": Any, "b": Any}, "__module__": __name__})
        return record, lambda: record(a=one(), b=other())
    return rng.choice(
        [
            (Any, other),
            (Union[a, b], lambda: rng.choice([one, other])()),
            (Optional[b], lambda: rng.choice([other(), None])),
            (list[b], lambda: [other() for _ in some]),
            (tuple[a, b], lambda: (one(), other())),
            (tuple[b, ...], lambda: tuple(other() for _ in some)),
            (frozenset[k], lambda: frozenset([key() for _ in some][:1])),
            (dict[k, b], lambda: {key(): other() for _ in some[:1]}),
            (dict[str, b], lambda: collections.defaultdict(list, {str(n): other() for n in some})),
            (collections.deque[b], lambda: collections.deque(other() for _ in some)),
        ]
    )


def round_trip(hint: Any, value: Any) -> Any:
    stored = _encoding.pack(*_encoding.dump(hint, value, "state", exact=True))
    _hints._named.clear()  # the reader is another process
    return load(hint, json.loads(stored.data), stored.note(), "state")


def test_generated_types_and_values_survive() -> None:
    for seed in range(1500):
        hint, make = shape(random.Random(seed), 3)
        value = make()
        assert repr(round_trip(hint, value)) == repr(value), (seed, hint)


def test_a_value_of_another_type_survives_or_is_refused() -> None:
    refused = 0
    for seed in range(1000):
        rng = random.Random(seed)
        hint, value = shape(rng, rng.randrange(3))[0], shape(rng, rng.randrange(3))[1]()
        try:
            back = round_trip(hint, value)
        except (TypeError, ValueError):
            refused += 1
        else:
            assert repr(back) == repr(value) or back == value, (seed, hint)
    assert type(round_trip(Decimal, 0)) is Decimal
    assert 0 < refused < 1000


def test_models_of_pydantic() -> None:
    pydantic = pytest.importorskip("pydantic")
    for seed in range(150):
        hint, make = shape(random.Random(seed), 3, pydantic.BaseModel)
        value = make()
        assert repr(round_trip(hint, value)) == repr(value), (seed, hint)
    fields = {"user_id": (int, pydantic.Field(alias="userId", gt=0)), "site": (Optional[pydantic.HttpUrl], None)}
    user = pydantic.create_model("User", **fields, secret=(Optional[pydantic.SecretStr], None))
    back = round_trip(user, user(userId=1, site="http://localhost/a"))
    assert (back, back.model_fields_set) == (user(userId=1, site="http://localhost/a"), {"user_id", "site"})
    assert load(user, {"userId": "2"}, {}, "user").user_id == 2
    with pytest.raises(ValueError, match="greater than 0"):
        load(user, {"user_id": 0}, {}, "user")
    with pytest.raises(ValueError, match=r"state\.secret"):
        round_trip(user, user(userId=1, secret="word"))


class Summer(tzinfo):
    def utcoffset(self, at: datetime | None) -> timedelta | None:
        return at and timedelta(hours=1)


@dataclasses.dataclass
class Doubling:
    cents: int

    def __post_init__(self) -> None:
        self.cents *= 2
        self.lock = threading.Lock()


def test_what_would_change_is_refused() -> None:
    circle: list[Any] = []
    circle.append(circle)
    noted = Doubling(0)
    assert round_trip(Doubling, noted) == noted
    noted.more = 1
    for hint, value, says in [
        (Doubling, Doubling(1), "state.cents is 2, and would come back as 4"),
        (Doubling, noted, "state.more is 1, and would come back not at all"),
        (list[int], (1,), r"would come back as \[1\]"),
        (dict[str, int], {1: 1}, "a key of state is 1"),
        (Any, {1: 1, "1": 2}, "two keys"),
        (Any, circle, "contains itself"),
        (Any, collections.deque(maxlen=1), "would come back"),
        (Any, collections.defaultdict(lambda: 1), "factory"),
        (Any, datetime(2030, 1, 1, tzinfo=Summer()), "time zone"),
    ]:
        with pytest.raises((TypeError, ValueError), match=says):
            round_trip(hint, value)


def test_a_class_that_the_reader_lacks_is_not_taken_for_another() -> None:
    for hint in [Any, Deposit, Union[Withdrawal, int]]:
        with pytest.raises(ValueError, match="Refund"):
            load(hint, {"cents": 1}, {"is": "gone:Refund Deposit"}, "state")


def test_json_without_notes_is_read_and_written_as_released_versions_do() -> None:
    for hint, text, value in [
        (dict[int, tuple[bytes, Decimal]], '{"1":["/w==","1.10"]}', {1: (b"\xff", Decimal("1.10"))}),
        (Optional[set[date]], '["2030-01-31"]', {date(2030, 1, 31)}),
        (list[Deposit], '[{"cents":1}]', [Deposit(1)]),
        (dict, '{"7":[1.5,null]}', {"7": [1.5, None]}),
        (float, "1", 1),
    ]:
        assert repr(load(hint, json.loads(text), {}, "state")) == repr(value)
        assert _encoding.pack(*_encoding.dump(hint, value, "state")) == (text.encode(), b"")
    assert load(Union[Deposit, Withdrawal], {"cents": 1}, {}, "state") == Deposit(1)
