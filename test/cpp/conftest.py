"""Builds the SDK and the programs of these tests, and starts the node that they share."""

import contextlib
import json

import pytest
from cpp_programs import BUILD, HERE, SANITIZE, SDK
from node import Node, build

FUNCTIONS = {
    "cpp": {"runtime": "cpp11", "codePath": str(BUILD / "functions"), "environment": {"FROM_YAML": "yes"}},
    "plugin": {"runtime": "cpp11", "codePath": str(BUILD / "plugin")},
    "own": {"runtime": "cpp11", "codePath": str(BUILD), "handler": "own-worker"},
    "py": {"runtime": "python3", "codePath": str(HERE / "modules")},
}


@pytest.fixture(scope="session")
def start_node(cpp_sdk, tmp_path_factory):
    """Gives a context manager for a node with 16 cores and two of `ssd`. Its arguments are those of `Node.start`."""
    build("cpp")
    services = tmp_path_factory.mktemp("cpp") / "services.yaml"
    services.write_text(json.dumps([{"service": "test", "kind": "yrlib", "functions": FUNCTIONS}]))
    common = ["--resource=ssd=2", "--shared-memory=512", "-sfunction_master.args.max_priority=10"]
    common.append(f'-sfunction_master.args.services_path="{services}"')

    @contextlib.contextmanager
    def start(*options, **how):
        node = Node(tmp_path_factory.mktemp("yr"))
        if SANITIZE:  # reports go to files, so that those of workers count too; workers never free their instances
            flags = f"log_path={node.prefix}/report:handle_segv=0:handle_sigfpe=0:detect_leaks=0:die_after_fork=0"
            node.env.update(ASAN_OPTIONS=flags, TSAN_OPTIONS=flags, YR_CPP_SDK=str(SDK))
        with node.start(*common, *options, memory=65536, **how):
            yield node
        reports = "".join(file.read_text() for file in node.prefix.glob("report.*"))
        assert "SUMMARY" not in reports, reports

    return start


@pytest.fixture(scope="session")
def node(start_node):
    with start_node() as started:
        yield started
