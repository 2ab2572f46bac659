"""Which outcome of an earlier attempt a call of a step gets, for generated values and histories."""

import collections
import dataclasses
import datetime
import decimal
import enum
import pathlib
import pickle
import random
import uuid

import pytest
from yr._workloads.tasks.data import fingerprint
from yr._workloads.tasks.data.journal import FAILED, SUCCEEDED, Journal, Record


@dataclasses.dataclass
class Customer:
    name: object


class Private:
    def __init__(self, part):
        self._part = part


Color = enum.Enum("Color", "red green", module=__name__)


def leaves(n):
    day = datetime.date(2001, 1, 1) + datetime.timedelta(n)
    yield from (n, n + 0.5, str(n), b"%d" % n, decimal.Decimal(n), uuid.UUID(int=n), pathlib.Path(str(n)), day)
    yield from (day.isoformat(), datetime.timedelta(n), Color(1 + n % 2), 1_600_000_000 + n, 0.123456789 + n)


WRAPS = (
    lambda v: [1, v],
    lambda v: (v,),
    lambda v: {"a": v, 2: {"x", "y", "z"}},
    lambda v: collections.deque([v]),
    lambda v: [0] * 100 + [v],
    Customer,
    Private,
)


@pytest.mark.parametrize("seed", range(20))
def test_equal_data_is_alike_and_other_data_is_not(seed):
    chance = random.Random(seed)
    for one, other in zip(leaves(2 * seed), leaves(2 * seed + 1)):
        for wrap in chance.choices(WRAPS, k=chance.randrange(4)):
            one, other = wrap(one), wrap(other)
        begun = datetime.datetime.now().timestamp() - 5
        stored = fingerprint.of(one, begun)
        assert fingerprint.of(pickle.loads(pickle.dumps(one)), begun).matches(stored), one
        assert not fingerprint.of(other, begun).matches(stored), one


def attempt(disk, number, branches, chance, ran):
    """Run branches of calls in some order until a crash. One that may be another branch's lets that go first."""
    journal = Journal([Record.unpack(dict(step)) for step in disk.values()], number)
    left, got = {name: list(enumerate(calls)) for name, calls in branches.items() if calls}, {}
    while left and (number == 5 or chance.random() > 0.1):
        name = chance.choice(list(left))
        at, argument = left[name][0]
        call = Record("f", fingerprint.of(argument, 0), name)
        record = journal.find_in_branch(call)
        if record:
            journal.claim(record)
        elif journal.find_in_any_branch(call):
            continue
        else:
            assert not journal.find_conflict(call)
            record = journal.begin(call)
            ran.append((name, at))
            record.result = f"{name} {at}"
            journal.end(record, chance.choice([SUCCEEDED, SUCCEEDED, FAILED]))
            assert record.name not in disk
            disk[record.name] = record.pack()
        got[name, at] = record.result
        del left[name][0]
        if not left[name]:
            del left[name]
    return got


@pytest.mark.parametrize("seed", range(200))
def test_every_call_runs_once_and_gets_its_own_outcome(seed):
    chance, disk, ran = random.Random(seed), {}, []
    branches = {f"{name} 1/": chance.choices("xyz", k=chance.randrange(6)) for name in "abcd"}
    for number in range(1, 6):
        for (name, at), result in attempt(disk, number, branches, chance, ran).items():
            assert result == f"{name} {at}"
    assert sorted(ran) == [(name, at) for name, calls in branches.items() for at in range(len(calls))]
