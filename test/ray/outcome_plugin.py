"""A pytest plugin for others' suites: it runs a fixed sample of their tests, and writes the outcome of each."""

import json
import zlib
from collections import defaultdict
from pathlib import Path

import pytest
import ray

outcomes = {}


def pytest_addoption(parser):
    parser.addoption("--outcomes", help="the JSON file to write")
    parser.addoption("--unless-passed", help="leave out the tests that passed in this earlier file")
    parser.addoption("--cases", type=int, help="how many sets of parameters of each test function to run")
    parser.addoption("--cpus", type=int, help="start the cluster with this many CPUs, whatever the machine has")


def pytest_sessionstart(session):
    if session.config.option.cpus:
        ray.init(num_cpus=session.config.option.cpus, include_dashboard=False)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    by_function = defaultdict(list)
    for item in sorted(items, key=lambda item: zlib.crc32(item.nodeid.encode())):
        by_function[item.nodeid.partition("[")[0]].append(item)
    chosen = {item for cases in by_function.values() for item in cases[: config.option.cases]}
    earlier = json.loads(Path(config.option.unless_passed).read_text()) if config.option.unless_passed else {}
    items[:] = [item for item in items if item in chosen and earlier.get(item.nodeid) != "passed"]


def pytest_runtest_logreport(report):
    if report.when == "call" or not report.passed:
        outcomes[report.nodeid] = report.outcome


def pytest_sessionfinish(session, exitstatus):
    if exitstatus in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED, pytest.ExitCode.NO_TESTS_COLLECTED):
        Path(session.config.option.outcomes).write_text(json.dumps(outcomes))
