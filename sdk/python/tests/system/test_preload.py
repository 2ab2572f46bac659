"""YR_PRELOAD imports modules once for the workers of a program, and never changes what the modules see."""

import os
import sys

import pytest
import yr

LIBRARY = "import os\nIMPORTED_BY, COLOR = os.getpid(), os.environ['COLOR']\n"


def start_worker(folder, color="red"):
    """Returns whether a new worker had the library at its start, the importing process, and the color."""

    class Probe:
        def look(self):
            preloaded = "slow_library" in sys.modules
            library = __import__("slow_library")
            with open(os.readlink("/proc/self/fd/2")) as log:
                return {"preloaded": preloaded, "by": library.IMPORTED_BY, "color": library.COLOR, "log": log.read()}

    variables = {"YR_PRELOAD": "json, slow_library", "PYTHONPATH": str(folder), "COLOR": color}
    probe = yr.instance(Probe).options(yr.InvokeOptions(env_vars=variables)).invoke()
    try:
        return yr.get(probe.look.invoke(), 120)
    finally:
        probe.terminate()


def test_workers_with_equal_variables_share_one_import(connected, tmp_path):
    (tmp_path / "slow_library.py").write_text(LIBRARY)
    first, second, blue = start_worker(tmp_path), start_worker(tmp_path), start_worker(tmp_path, "blue")
    assert first == second
    assert (first["preloaded"], first["color"]) == (True, "red")
    assert (blue["preloaded"], blue["color"]) == (True, "blue")


@pytest.mark.parametrize(
    ("statement", "reason"),
    [
        ("import threading; threading.Thread(target=threading.Event().wait, daemon=True).start()", "starts threads"),
        ("os.environ['INSTANCE_ID']", "raised KeyError('INSTANCE_ID')"),
        ("import signal, time\nif signal.alarm(0): signal.raise_signal(signal.SIGALRM)", "more than 20 s"),
    ],
    ids=["threads", "error", "timeout"],
)
def test_a_module_that_cannot_be_preloaded_is_imported_by_the_worker(connected, tmp_path, statement, reason):
    (tmp_path / "slow_library.py").write_text(LIBRARY + statement)
    seen = start_worker(tmp_path)
    assert (seen["preloaded"], seen["color"]) == (False, "red")
    assert reason in seen["log"]


@pytest.mark.parametrize(("variables", "threads"), [({}, "1"), ({"OMP_NUM_THREADS": "2"}, "2")])
def test_an_interpreter_that_imports_numpy_at_its_start_runs_workers(connected, tmp_path, variables, threads):
    (tmp_path / "sitecustomize.py").write_text("import numpy\n")
    look = yr.invoke(lambda: (sys.modules["sitecustomize"].numpy.ones(3).sum(), os.environ["OMP_NUM_THREADS"]))
    assert yr.get(look.with_options(env_vars={"PYTHONPATH": str(tmp_path), **variables}).invoke(), 120) == (3, threads)
