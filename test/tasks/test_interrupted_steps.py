"""Whether an interrupted step is undone, on a real node and in yr.testing."""

import threading

import pytest
import yr
import yr.testing
from yr import tasks

pytestmark = pytest.mark.edition("0.4")  # later editions have no steps without undo_interrupted


@pytest.fixture(params=["simulator", "node"], autouse=True)
def controller(request):
    if request.param == "node":
        yield request.getfixturevalue("node")
    else:
        with yr.testing.Simulator() as simulator:
            yield simulator


def reserve(folder, seat):
    while seat == "slow" and not (folder / "repaired").exists():
        threading.Event().wait(0.01)


def free(result, folder, seat):
    if seat == "stuck" and not (folder / "repaired").exists():
        raise ConnectionError("the service is down")
    (folder / f"{seat}.freed").touch(exist_ok=False)


def free_with_care(result, folder, seat):
    assert result is tasks.UNKNOWN
    free(result, folder, seat)


@yr.task(strict=True, backoff=0.001, max_backoff=0.002)
def trip(folder, first_seat, **options):
    yr.step(undo=free)(reserve)(folder, first_seat)
    yr.step(timeout=None if (folder / "repaired").exists() else 0.05, **options)(reserve)(folder, "slow")


def after_failure(run, folder):
    """Return the freed seats and the kinds of the warnings."""
    with pytest.raises(tasks.Failed):
        run.result()
    return {file.stem for file in folder.glob("*.freed")}, {text.split(":")[0] for text in run.status().warnings}


@pytest.mark.parametrize("options", [{"undo": free_with_care}, {"undo": free, "undo_interrupted": True}])
def test_an_undo_that_expects_an_interruption_runs(tmp_path, options):
    assert after_failure(trip.start(tmp_path, "quick", **options), tmp_path) == ({"quick", "slow"}, set())


@pytest.mark.parametrize("options", [{"undo": free}, {"undo": free_with_care, "undo_interrupted": False}])
def test_any_other_undo_runs_only_on_request(tmp_path, options):
    run = trip.start(tmp_path, "quick", **options)
    assert after_failure(run, tmp_path) == ({"quick"}, {"NotUndone"})
    assert "reserve 2" in run.status().warnings[0]
    run.undo()
    assert after_failure(run, tmp_path) == ({"quick", "slow"}, set())
    with pytest.raises(tasks.TaskError, match="steps left to undo"):
        run.undo()


def test_a_request_to_repeat_failed_undo_calls_leaves_the_interrupted_step(tmp_path):
    run = trip.start(tmp_path, "stuck", undo=free)
    assert after_failure(run, tmp_path) == (set(), {"NotUndone", "UndoFailed"})
    (tmp_path / "repaired").touch()
    run.undo()
    assert after_failure(run, tmp_path) == ({"stuck"}, {"NotUndone"})


def test_a_retry_repeats_the_step_and_drops_the_warning(tmp_path):
    run = trip.start(tmp_path, "quick", undo=free)
    assert after_failure(run, tmp_path) == ({"quick"}, {"NotUndone"})
    (tmp_path / "repaired").touch()
    assert (run.retry().result(), run.status().warnings) == (None, ())
