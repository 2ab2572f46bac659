"""What a new worker does not share with its template."""

import pytest
from numpy import random
from yr._worker import template


@pytest.mark.parametrize("algorithm", ["MT19937", "PCG64"])
def test_numpy_is_seeded_whichever_algorithm_it_has(monkeypatch, algorithm):
    generator, drawn = random.RandomState(getattr(random, algorithm)(1)), set()
    monkeypatch.setattr(random, "set_state", generator.set_state)
    monkeypatch.setattr(random, "seed", lambda: drawn.add("seed() was called"))
    inherited = generator.get_state(legacy=False)
    for _ in range(3):
        generator.set_state(inherited)
        template._seed_numpy()
        drawn.add(generator.random())
    assert len(drawn) == 3 if algorithm == "MT19937" else "seed() was called" in drawn
