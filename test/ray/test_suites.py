"""The unmodified test suites of Modin, Daft and prefect-ray pass on yr where they pass on Ray."""

import json
import sysconfig
from dataclasses import dataclass
from pathlib import Path

import pytest
import sides

REQUIRED_SHARE = 0.99


@dataclass
class Suite:
    name: str
    folder: Path
    arguments: list
    env: dict
    at_least: int  # tests that must pass, so that a broken installation is no success


MODIN_TESTS = ["series", "groupby", "general", "concat", "reshape", "rolling", "expanding", "repartition"]
DAFT_TESTS = ["aggregations", "concat", "distinct", "explode", "into_partitions", "iter", "joins", "pivot", "sort"]
SUITES = [
    Suite(
        "modin",
        Path(sysconfig.get_path("purelib"), "modin"),
        [
            *(f"tests/pandas/test_{name}.py" for name in MODIN_TESTS),
            *("tests/pandas/dataframe", "tests/test_partition_api.py", "--cases=5", "--config-file=/dev/null"),
        ],
        # The folder has a package named pandas, which must not hide the real one.
        {"MODIN_ENGINE": "ray", "MODIN_MEMORY": str(2 << 30), "PYTHONSAFEPATH": "1"},
        at_least=2000,
    ),
    Suite(
        "daft",
        sides.INSTALLED / "daft",
        [
            *(f"tests/dataframe/test_{name}.py" for name in DAFT_TESTS),
            *(f"tests/udf/test_{name}.py" for name in ("cls", "batch_udf", "generator_udf", "row_wise_udf")),
            "--cases=2",
            "--cpus=8",  # some tests have several actors with a CPU each
        ],
        {"DAFT_RUNNER": "ray"},
        at_least=300,
    ),
    Suite(
        "prefect",
        sides.INSTALLED / "prefect",
        # The tests with an existing cluster need Ray's command line, and stop every Ray on the machine.
        ["tests", "-k", "not existing_cluster", "--cases=1"],
        {},
        at_least=20,
    ),
]


def outcomes(side, suite, *more):
    """Runs a suite, and returns the outcome of each test by its name."""
    file = sides.LOGS / f"{suite.name}-{side}.json"
    file.unlink(missing_ok=True)
    options = ["-v", "--tb=short", "--disable-warnings", "--timeout=180", f"--outcomes={file}", *more]
    options += ["--rootdir=.", "--confcutdir=."]  # the suites lie below this project's own conftest.py
    command = ["-m", "pytest", "-p", "outcome_plugin", "-p", "no:cacheprovider", *options, *suite.arguments]
    _, log = sides.run(side, suite.name, command, suite.folder, suite.env)
    assert file.exists(), f"the suite did not finish; see {log}"
    return json.loads(file.read_text())


def passing(by_name):
    return [name for name, outcome in by_name.items() if outcome == "passed"]


@pytest.mark.parametrize("suite", SUITES, ids=lambda suite: suite.name)
def test_what_passes_on_ray_passes_on_yr(suite):
    passed = passing(outcomes("yr", suite))
    # Ray runs every test that did not pass on yr, including those that were skipped there.
    missed = passing(outcomes("ray", suite, f"--unless-passed={sides.LOGS / suite.name}-yr.json"))
    print(f"\n{suite.name}: {len(passed)} tests pass on yr, and {len(missed)} only on Ray", *missed, sep="\n  ")
    assert len(passed) >= suite.at_least
    assert len(passed) >= REQUIRED_SHARE * len(passed + missed)
