"""On every path, a value arrives equal, or as the manual's table says, or the call fails and names the field.

YR_SEED is another seed or "new", and YR_SEEDS the number of seeds from there on. See the package ``values``.
"""

from __future__ import annotations

import functools
import os
import random
from collections.abc import Callable
from pathlib import Path

import pytest
from node import ROOT, build
from value_trips import model, verdict
from value_trips.trips import Run, Trip

FAILED_SEEDS = ROOT / "test" / "failed-seeds.txt"
SEEDED_TEST = "test_generated_values_arrive_as_the_manual_says"  # its name in that file
FIXED_SEED = 1

TripsOfSeed = Callable[[int], list[Trip]]


def usual_seeds() -> list[int]:
    lines = [line.split() for line in FAILED_SEEDS.read_text().splitlines()]
    return [FIXED_SEED, *(int(words[1]) for words in lines if words[:1] == [SEEDED_TEST])]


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


def faults(trips: list[Trip]) -> dict[tuple[verdict.Row, str, str], Trip]:
    """Returns one trip for each row, sender and receiver that the manual's table lacks."""
    table = verdict.read_table()
    return {(row, trip.sender, trip.receiver): trip for trip in trips for row in verdict.explain(trip, table)[0]}


def describe_faults(trips: list[Trip]) -> list[str]:
    return [
        f"{trip.path}, {sender} to {receiver}: {what}: {how}\n{trip.value!r}\n{trip.error[:500] or repr(trip.arrived)}"
        for ((what, how), sender, receiver), trip in faults(trips).items()
    ]


@pytest.mark.parametrize("seed", chosen_seeds())
def test_generated_values_arrive_as_the_manual_says(trips: TripsOfSeed, seed: int) -> None:
    unknown = describe_faults(trips(seed))
    if unknown and seed not in usual_seeds():
        with FAILED_SEEDS.open("a") as file:
            print(SEEDED_TEST, seed, file=file)
    assert not unknown, f"`make soak-values SEED={seed}` repeats this:\n\n" + "\n\n".join(unknown)


@pytest.mark.long
@pytest.mark.usefixtures("trips")
@pytest.mark.parametrize("kind", [kind for kind in model.SAMPLES if kind != "duration"])
def test_every_change_of_a_type_arrives_as_the_manual_says(tmp_path: Path, kind: str) -> None:
    unknown = describe_faults(Run(FIXED_SEED, tmp_path, retyped=kind).trips())
    assert not unknown, "\n\n".join(unknown)


def test_each_row_of_the_table_happens(trips: TripsOfSeed) -> None:
    table = verdict.read_table()
    assert {row for trip in trips(FIXED_SEED) for row in verdict.explain(trip, table)[1]} == set(table)


@pytest.mark.long
@pytest.mark.edition("0.5")
@pytest.mark.usefixtures("trips")
def test_edition_0_5_converts_what_the_newest_edition_refuses(tmp_path: Path) -> None:
    found = {(row, receiver) for row, _, receiver in faults(Run(FIXED_SEED, tmp_path).trips())}
    assert {(verdict.DROPPED, "cpp"), (verdict.COERCED, "java")} <= found
    assert not found & {(verdict.INFINITE, "cpp"), (verdict.INFINITE, "java")}  # in Go, the rule go-fields decides
