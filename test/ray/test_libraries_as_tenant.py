"""Ray's libraries give a tenant the results that they give default. Each program checks its own results."""

import pytest
import sides
from packaged import PROTECTIONS, Machine

PROGRAMS = (
    "data_batches", "rllib_ppo", "serve_two_stages", "train_with_a_dataset", "tune_grid", "util_collective",
    "util_joblib_and_dask",
)  # fmt: skip


@pytest.fixture(scope="module", params=PROTECTIONS)
def machine(request):
    libraries = sides.LIBRARIES.resolve()
    modules = [libraries / f"ray-{sides.RELEASES[-1]}"]
    quiet = {"DO_NOT_TRACK": "1", "RAY_USAGE_STATS_ENABLED": "0"}
    with Machine(request.param, libraries / "bin/python", modules, **quiet).serving() as machine:
        yield machine


@pytest.mark.parametrize("program", PROGRAMS)
def test_a_library_runs_as_a_job(machine, program):
    script = f'python -m yr.ray libraries.py {program} "$(mktemp -d)" auto && echo "> right"'
    assert machine.same_job(sides.HERE, "sh", "-c", script) == ["right"]
