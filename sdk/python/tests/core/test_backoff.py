"""The SDK's one backoff."""

import random

from yr._base.backoff import Backoff, exponential


def test_delays_double_up_to_the_limit() -> None:
    backoff = Backoff(1, 5)
    for ceiling in (1, 2, 4, 5, 5):
        assert 0.75 * ceiling <= backoff.next() <= ceiling


def test_jitter_varies_without_using_the_programs_random_numbers() -> None:
    state = random.getstate()
    assert len({Backoff(1, 1).next() for _ in range(100)}) > 1
    assert random.getstate() == state


def test_exact_delays() -> None:
    assert [exponential(1, 5, retries) for retries in (0, 1, 2, 3, 10**6)] == [1, 2, 4, 5, 5]
    assert exponential(9, 5, 3) == 9, "the limit does not shorten the first delay"
