"""Seeded programs of the core API give the same values and exception types on Ray and on yr."""

import json
import os

import sides

PROGRAMS = 12


def test_generated_programs_agree(tmp_path):
    seen = {}
    for side in ("ray", "yr"):
        arguments = [sides.HERE / "generated.py", tmp_path / side, os.environ.get("YR_SEED") or "1", str(PROGRAMS)]
        status, log = sides.run(side, "generated", arguments, tmp_path)
        assert status == 0, log
        seen[side] = json.loads((tmp_path / side).read_text())
    assert seen["yr"] == seen["ray"]
