"""torch gives a tenant the results that it gives default. test/tenants/test_same_results.py has the other programs."""

from __future__ import annotations

from pathlib import Path

import pytest
from packaged import PROTECTIONS, Machine


@pytest.mark.parametrize("protection", PROTECTIONS)
def test_data_loaders_and_collectives(protection):
    with Machine(protection).serving() as machine:
        results = machine.same_job(Path(__file__).resolve().with_name("training"), "python", "train.py")
    assert results == ["[[64, 64], [64, 64]]"]
