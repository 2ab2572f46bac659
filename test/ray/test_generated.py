"""Seeded programs of the core API give the same values and exception types on Ray and on yr."""

import json
import os

import pytest
import sides


@pytest.mark.parametrize(("name", "programs"), [("generated", 12), ("generated_cluster", 3)])
def test_generated_programs_agree(tmp_path, name, programs):
    seen = {}
    for side in ("ray", "yr"):
        arguments = [sides.HERE / f"{name}.py", tmp_path / side, os.environ.get("YR_SEED") or "1", str(programs)]
        status, log = sides.run(side, name, arguments, tmp_path)
        assert status == 0, log
        seen[side] = json.loads((tmp_path / side).read_text())
    assert seen["yr"] == seen["ray"]
