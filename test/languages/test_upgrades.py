"""A detached instance in Go, Java or C++ gets the second build of its program, and keeps its state.

The second build reorders fields, adds `currency`, and converts `cents` to `amount`. The programs have these commands:

    open NAME MODE   gets the instance or creates it. Any mode but `plain` upgrades it; `strict` converts nothing,
                     and with `fail` the new build cannot start
    find NAME, end   gets the instance, or terminates it
    Add, Show, Pid   call it. No method saves its state
"""

from __future__ import annotations

import os
import re
import signal
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from machines import Machines, Program, command
from node import ROOT, Node, build, until

each_language = pytest.mark.parametrize("language", ["go", "java", "cpp"])
SECOND = "second {} EUR, ada pays bob"


@pytest.fixture(scope="module")
def cluster(java_sdk: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machines]:
    build("upgrades")
    with Machines(tmp_path_factory.mktemp("u")) as machines:
        machines.start("home")
        yield machines


def start(cluster: Machines, language: str, name: str, **variables: str) -> Program:
    return cluster.run(command(language, Path(ROOT, "build", "upgrades", name, language)), **variables)


def create(cluster: Machines, language: str, name: str) -> None:
    with start(cluster, language, "first") as first:
        assert (first("open", name, "upgrade"), first("Add")) == ("ok", "1")


@each_language
def test_a_build_that_cannot_take_over_leaves_the_instance_as_it_is(cluster: Machines, language: str) -> None:
    create(cluster, language, name := f"kept-{language}")
    with start(cluster, language, "second") as second:
        assert second("find", name) == second("open", name, "plain") == "ok"
        assert second.errors().count("runs another build") == 1
        worker = second("Pid")

        assert re.search("keeps its build.*cannot load its state.*[cC]ents", second("open", name, "strict"))
        assert (second("find", name), second("Pid"), second("Add")) == ("ok", worker, "2")

        assert re.search("returned to its build.*no database", second("open", name, "fail"))
        assert (second("find", name), second("Show"), second("end")) == ("ok", "first 2", "ok")


@each_language
def test_an_upgrade_keeps_the_state_and_each_call_runs_once(cluster: Machines, language: str) -> None:
    name, upgraded = f"busy-{language}", threading.Event()

    def keep_adding() -> int:
        total = 1
        while not upgraded.wait(0.002):
            total += 1
            assert first("Add") == str(total)
        return total

    create(cluster, language, name)
    with start(cluster, language, "first") as first, start(cluster, language, "second") as second:
        assert first("find", name) == "ok"
        with ThreadPoolExecutor() as threads:
            adding = threads.submit(keep_adding)
            outcome = second("open", name, "upgrade")
            upgraded.set()
        assert outcome == "ok"
        assert first("Show") == SECOND.format(adding.result())
        assert "another build" not in first.errors() + second.errors()

        worker = second("Pid")
        assert (second("open", name, "upgrade"), second("Pid")) == ("ok", worker)
        os.kill(int(worker), signal.SIGKILL)
        until(lambda: not Path("/proc", worker).exists())
        assert second("Show").startswith("second")
        assert second("end") == "ok"


def test_an_upgrade_from_another_node_outlives_a_restart_of_the_cluster(
    java_sdk: None, tmp_path_factory: pytest.TempPathFactory
) -> None:
    build("upgrades")
    with Machines(tmp_path_factory.mktemp("u")) as cluster:
        cluster.start("home")
        home = cluster.nodes["home"]
        create(cluster, "go", "far")
        with Node(home.prefix.with_name("other")) as other:
            other.prefix.mkdir()
            other.start(join=home)
            there = {"YR_MASTER_INFO_PATH": other.master_info}
            with start(cluster, "go", "second", **there) as second:
                assert "Cents" in second("open", "far", "strict")
                with start(cluster, "go", "second") as rival, ThreadPoolExecutor() as threads:
                    outcomes = threads.map(lambda program: program("open", "far", "upgrade"), [second, rival])
                    assert list(outcomes) == ["ok", "ok"]
                assert second("Add") == "2"
        home.stop()
        home.start()
        with start(cluster, "go", "second") as second:
            until(lambda: second("find", "far") == "ok")
            assert second("Show") == SECOND.format(2)
            assert "another build" not in second.errors()
