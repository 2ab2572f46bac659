"""Ray's libraries, from three of its releases, and projects that build on them give the right results on both sides."""

import pytest
import sides

IN_ALL_RELEASES = (
    "data_batches", "rllib_ppo", "serve_scales", "serve_two_stages", "train_with_a_dataset", "tune_grid",
    "util_collective", "util_joblib_and_dask",
)  # fmt: skip
IN_THE_NEWEST = (
    "fugue_transform", "serve_loses_a_node", "serve_outlives_its_program", "smallpond_query", "train_two_workers",
    "tune_crash", "tune_early_stopping", "verl_single_controller", "serve_gangs", "serve_leaves_no_garbage",
)  # fmt: skip
CASES = [
    *(("serve_keeps_its_port_from_other_tenants", "yr", release) for release in sides.RELEASES),
    ("serve_demands_a_token", "yr", sides.RELEASES[-1]),
    *((program, "yr", release) for program in IN_ALL_RELEASES for release in sides.RELEASES[:-1]),
    *((program, side, sides.RELEASES[-1]) for program in IN_ALL_RELEASES + IN_THE_NEWEST for side in ("ray", "yr")),
]


@pytest.mark.parametrize(("program", "side", "release"), CASES)
def test_a_library_gives_the_right_results(program, side, release, tmp_path):
    arguments = [sides.HERE / "libraries.py", program, tmp_path]
    status, log = sides.run(side, f"{program}-{release}", arguments, tmp_path, release=release)
    assert status == 0, log
    # The libraries log many errors and go on.
    for complaint in ("not supported by yr.ray", "yr.ray is not tested", "those of a driver"):
        assert complaint not in log.read_text(), log


@pytest.mark.parametrize(
    "scenario",
    ["one_node_restarts", "the_deploying_agent_is_lost", "the_deploying_agent_is_stopped", "each_master_is_lost"],
)
def test_an_application_of_serve_returns(scenario, tmp_path):
    arguments = [sides.HERE / "serve_faults.py", scenario]
    status, log = sides.run("yr", scenario, arguments, tmp_path, env={"YR_RAY_STRICT": "1"}, needs_wheel=True)
    assert status == 0, log
