"""The statistics of `make bench NAME=against`."""

import random
import runpy
from pathlib import Path

import pytest

interval_of = runpy.run_path(str(Path(__file__).parents[2] / "bench/peers/intervals.py"))["interval_of"]


@pytest.mark.parametrize("starts", [2, 6, 9, 40])
def test_19_of_20_intervals_have_the_true_ratio(starts):
    noise = random.Random(starts)
    intervals = [interval_of([1.3 * noise.lognormvariate(0, 0.2) for _ in range(starts)]) for _ in range(1000)]
    assert 930 <= sum(low <= 1.3 <= high for _, low, high in intervals) <= 975


@pytest.mark.parametrize(
    ("ratios", "verdict"),
    [
        ([0.99, 1.0, 1.01], "equal within 5 %"),
        ([0.93, 0.94, 0.95], "WORSE"),
        ([1.4, 1.5, 1.6], "better"),
        ([1.02, 1.05, 1.08], "at most 5 % worse"),
        ([0.6, 1.0, 1.7], "cannot tell"),
    ],
)
def test_verdicts(ratios, verdict):
    assert interval_of(ratios).verdict() == verdict
