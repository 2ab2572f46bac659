"""Seeded pipelines of Ray Data give the same rows on Ray and on yr, also while nodes are killed."""

import json
import os

import pytest
import sides


@pytest.mark.parametrize(("nodes", "pipelines"), [("1", "8"), ("3", "4")])
def test_generated_pipelines_agree(nodes, pipelines, tmp_path):
    rows = {}
    for side in ("ray", "yr"):
        arguments = [sides.HERE / "pipelines.py", tmp_path / side, os.environ.get("YR_SEED") or "1", pipelines, nodes]
        status, log = sides.run(side, f"pipelines-{nodes}", arguments, tmp_path, release=sides.RELEASES[-1])
        assert status == 0, log
        rows[side] = json.loads((tmp_path / side).read_text())
    assert rows["yr"] == rows["ray"]
