"""Ray Tune and Ray Train run on yr, from Ray's wheel. Ray Data says that it does not."""

import pytest
import sides


def run(side, program, folder):
    return sides.run(side, program, [sides.HERE / "libraries.py", program, folder], folder, needs_wheel=True)


@pytest.mark.parametrize("side", ["ray", "yr"])
@pytest.mark.parametrize("program", ["tune_grid", "tune_early_stopping", "tune_crash", "train_two_workers"])
def test_a_library_gives_the_right_results(program, side, tmp_path):
    status, log = run(side, program, tmp_path)
    assert status == 0, log


def test_a_dataset_is_refused(tmp_path):
    status, log = run("yr", "data_batches", tmp_path)
    assert status == 1
    assert "which Ray Data needs to run a dataset, is not supported" in log.read_text()
