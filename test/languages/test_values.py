"""On every path, a value arrives equal, or as the manual's table says, or the call fails and names the field.

YR_SEED is another seed or "new", and YR_SEEDS the number of seeds from there on. See the package ``values``.
"""

from __future__ import annotations

import functools
import os
import random
from collections.abc import Callable

import pytest
from node import ROOT, build
from values import verdict
from values.trips import Run, Trip

FAILED_SEEDS = ROOT / "test" / "failed-seeds.txt"
FIXED_SEED = 1

# What each known fault does, and to which receivers.
KNOWN_FAULTS = {
    "cpp-drops-fields": (verdict.DROPPED, {"cpp"}),
    "float-becomes-infinite": (verdict.INFINITE, {"cpp", "java"}),
    "java-coerces-fields": (verdict.COERCED, {"java"}),
    "error-names-no-field": (verdict.UNNAMED, {"cpp", "java"}),
}

TripsOfSeed = Callable[[int], list[Trip]]


def usual_seeds() -> list[int]:
    lines = [line.split() for line in FAILED_SEEDS.read_text().splitlines()]
    return [FIXED_SEED, *(int(words[1]) for words in lines if words[:1] == ["test_values"])]


def chosen_seeds() -> list[int]:
    named = os.environ.get("YR_SEED")
    if not named:
        return usual_seeds()
    first = random.randrange(1 << 48) if named == "new" else int(named)
    return list(range(first, first + int(os.environ.get("YR_SEEDS") or 1)))


@pytest.fixture(scope="module")
def trips(java_sdk: None, tmp_path_factory: pytest.TempPathFactory) -> TripsOfSeed:
    build("cpp-sdk")
    build("java-sdk")
    return functools.cache(lambda seed: Run(seed, tmp_path_factory.mktemp("values")).trips())


def faults(trips: list[Trip]) -> dict[str, list[str]]:
    """Describes one trip for each kind of fault, by the name of its known fault or else by ""."""
    table, examples = verdict.read_table(), {}
    for trip in trips:
        for row in verdict.explain(trip, table)[0]:
            names = [name for name, (known, where) in KNOWN_FAULTS.items() if row == known and trip.receiver in where]
            examples.setdefault(("".join(names), row, trip.sender, trip.receiver), trip)
    found: dict[str, list[str]] = {}
    for (name, (what, how), sender, receiver), trip in examples.items():
        outcome = trip.error[:500] or repr(trip.arrived)
        found.setdefault(name, []).append(
            f"{trip.path}, {sender} to {receiver}: {what}: {how}\n{trip.value!r}\n{outcome}"
        )
    return found


@pytest.mark.parametrize("seed", chosen_seeds())
def test_generated_values_arrive_as_the_manual_says(trips: TripsOfSeed, seed: int) -> None:
    unknown = faults(trips(seed)).get("", [])
    if unknown and seed not in usual_seeds():
        with FAILED_SEEDS.open("a") as file:
            print("test_values", seed, file=file)
    assert not unknown, f"`make soak-values SEED={seed}` repeats this:\n\n" + "\n\n".join(unknown)


def test_each_row_of_the_table_happens(trips: TripsOfSeed) -> None:
    table = verdict.read_table()
    assert {row for trip in trips(FIXED_SEED) for row in verdict.explain(trip, table)[1]} == set(table)


@pytest.mark.parametrize(
    "name",
    [
        pytest.param("cpp-drops-fields", marks=pytest.mark.known_fault("cpp-drops-fields")),
        pytest.param("float-becomes-infinite", marks=pytest.mark.known_fault("float-becomes-infinite")),
        pytest.param("java-coerces-fields", marks=pytest.mark.known_fault("java-coerces-fields")),
        pytest.param("error-names-no-field", marks=pytest.mark.known_fault("error-names-no-field")),
    ],
)
def test_a_known_fault_is_gone(trips: TripsOfSeed, name: str) -> None:
    assert not faults(trips(FIXED_SEED)).get(name)
