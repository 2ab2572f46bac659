"""How `make test-counts` judges the counts of this checkout and of the last release."""

import runpy
from pathlib import Path
from types import SimpleNamespace

import pytest

rises = SimpleNamespace(**runpy.run_path(str(Path(__file__).parents[2] / "bench/peers/rises.py")))
CALL = ("a function call", rises.SYSTEM_CALLS)


def start(system_calls=8.0):
    """Return the counts of one start."""
    steady = {rises.SYSTEM_CALLS: 8.0, rises.ALLOCATIONS: 3.0, rises.PAGE_FAULTS: 100.0}
    return {**{name: dict(steady) for name in rises.JUDGED}, CALL[0]: {**steady, CALL[1]: system_calls}}


@pytest.mark.parametrize(
    ("ours", "released", "allowed", "advice"),
    [
        pytest.param(8, 8, None, None, id="the same"),
        pytest.param(4, 8, None, None, id="fewer"),
        pytest.param(109, 100, None, None, id="less than a tenth more"),
        pytest.param(2.6, 2, None, None, id="a fraction of a call more"),
        pytest.param(9, 8, None, "remove the cause", id="one more call"),
        pytest.param(9, 8, 1.2, None, id="explained"),
        pytest.param(10, 8, 1.2, "remove the cause", id="more than explained"),
        pytest.param(107, 100, 1.2, None, id="explained and near the limit"),
        pytest.param(104, 100, 1.2, "delete its line", id="explained but gone"),
    ],
)
def test_verdicts(ours, released, allowed, advice):
    comparisons = rises.compare([start(ours)], [start(released)])
    failures = list(rises.judge(comparisons, {CALL: allowed} if allowed else {}))
    assert len(failures) == bool(advice)
    assert all(failure.startswith("a function call: system calls: ") and advice in failure for failure in failures)


@pytest.mark.parametrize(
    ("ours", "fails"),
    [([8, 20, 8], False), ([20, 20, 8, 8, 8], False), ([9, 9, 8, 9, 9, 9, 9, 9, 9], True)],
    ids=["one disturbed start", "two disturbed starts", "a rise"],
)
def test_only_a_failure_that_persists_over_more_starts_counts(ours, fails):
    starts = iter(ours)
    comparisons = rises.measure(lambda: (start(next(starts)), start()), {})
    assert (any(rises.judge(comparisons, {})), list(starts)) == (fails, [])


def test_a_line_for_an_unknown_count_fails():
    [failure] = rises.judge(rises.compare([start()], [start()]), {("a dance", rises.SYSTEM_CALLS): 1.2})
    assert "no such count" in failure


@pytest.mark.parametrize(
    "damage",
    [
        pytest.param(lambda counts: counts[CALL[0]].pop(CALL[1]), id="no counter"),
        pytest.param(lambda counts: counts[CALL[0]].update({CALL[1]: 0}), id="a counter that stands still"),
        pytest.param(lambda counts: counts.pop("8 new instances at once"), id="no operation"),
    ],
)
def test_a_missing_count_fails(damage):
    counts = start()
    damage(counts)
    for sides in ([counts], [start()]), ([start()], [counts]), ([counts], [counts]):
        with pytest.raises(ValueError, match="were not counted"):
            rises.compare(*sides)


def test_a_line_gives_a_ratio():
    assert rises.read_allowed("# A comment.\n\na function call: system calls: 1.25: Why: so.\n") == {CALL: 1.25}
    rises.read_allowed(rises.ALLOWED_FILE.read_text())


@pytest.mark.parametrize(
    "text", ["a: b: 1.2", "a: b: 1.2: ", "a: b: much: Why.", "a: b: 1.1: Why.", "a: b: 1.2: Why.\na: b: 2: Why."]
)
def test_a_line_needs_a_ratio_and_a_reason_and_appears_once(text):
    with pytest.raises(ValueError, match="RATIO: REASON"):
        rises.read_allowed(text)
