"""A node that misses a tenant's removal deletes that tenant's files when it returns, and never those of a successor."""

from __future__ import annotations

import contextlib
import json
import os
import random
import re
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from node import YR, Node, pause, until
from packaged import LANDLOCK_ABI
from teams import Team

PROJECT = """
[tool.yr]
name = "site"
modules = ["site_code"]
lasting = ["media"]
lasting-node = "NODE"
services.web = { entry = "site_code:handler", cpu = 300, memory = 128 }
"""
SITE = """
import pathlib

def handler(event, context):
    media = pathlib.Path(__file__).parent / "media"
    (media / "TEXT").write_text("TEXT")
    return sorted(file.name for file in media.iterdir())
"""
ABSENCES = ["stopped", "paused", "paused and crashed", "powered off"]
RELEASED = os.environ.get("YR_TEST_RELEASED")
needs_released = pytest.mark.skipif(not RELEASED, reason="YR_TEST_RELEASED names no released version")


class Cluster:
    """A master, and a node "away" that comes and goes."""

    def __init__(self, top: Path, stack: contextlib.ExitStack) -> None:
        self.top, self.stack = top, stack
        self.options: list[str] = []  # of every start
        self.master, self.away = self.node("master"), self.node("away")

    def node(self, name: str) -> Node:
        (self.top / name).mkdir()
        return self.stack.enter_context(Node(self.top / name))

    def start(self, node: Node, *options: object) -> None:
        name = node.prefix.name
        values: dict[str, Any] = {"node_id": name, "shared_memory_num": 256}
        join = None if node is self.master else self.master
        node.start("--custom_resources", json.dumps({name: 100}), *self.options, *options, values=values, join=join)

    def state(self) -> str:
        nodes = json.loads(self.master.yr("nodes", "-o", "json"))
        return next((node["state"] for node in nodes if node["id"] == "away"), "absent")

    def deploy(self, tenant: str, text: str, on: str = "away") -> Team:
        """Makes a tenant with a site, and checks that the site finds nobody else's file."""
        team, project = Team(tenant, self.master), self.top / "projects" / text
        project.mkdir(parents=True)
        (project / "pyproject.toml").write_text(PROJECT.replace("NODE", on))
        (project / "site_code.py").write_text(SITE.replace("TEXT", text))
        team.yr("deploy", ".", cwd=project)
        assert json.loads(team.yr("invoke", "site/web", "{}")) == [text]
        return team

    def settle(self, tenant: str, text: str) -> None:
        program = self.deploy(tenant, text).python("scatter.py", text, node=self.away)
        assert self.stack.enter_context(program)() == []

    def remove(self, tenant: str) -> None:
        assert self.master.yr("tenants", "remove", tenant, "--yes") == f"tenant {tenant} is removed\n"

    def places(self, text: str) -> set[str]:
        """Returns the kinds of files in which the node "away" has a text."""
        found = set()
        for file in (*self.away.prefix.rglob("*"), *self.top.glob("apps/**/*")):
            with contextlib.suppress(FileNotFoundError):
                if file.is_file() and file.name != "yr_daemon.log" and text.encode() in file.read_bytes():
                    kind = re.search(r"/(apps|streams|logs|shared|home|code)/", str(file.relative_to(self.top.parent)))
                    found.add(kind[1] if kind else "other")
        return found

    @contextlib.contextmanager
    def absence(self, how: str) -> Iterator[None]:
        """Takes the node out of the cluster. It is back when the block has ended."""
        with contextlib.ExitStack() as on_return:
            if how == "stopped":
                self.away.stop("--no-handover")
            elif how == "powered off":
                self.away.power_off()
            else:
                daemon = pause(self.away.daemon())
                on_return.callback(os.kill, daemon, signal.SIGCONT if how == "paused" else signal.SIGKILL)
            if how != "stopped":
                until(lambda: self.state() == "unreachable")
                assert "does not respond" in self.master.yr("tenants", "remove", "kept", "--yes", fails=True)
                self.master.yr("give-up", "away")
            yield
        if not self.away.running:
            self.start(self.away)
        until(lambda: self.state() == "ready")
        self.away.ask("GET", "/yr/v1/health")  # a restarted daemon registers before it serves


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    with contextlib.ExitStack() as stack:
        yield Cluster(tmp_path, stack)


@pytest.mark.parametrize(
    ("seed", "absences"),
    [
        (0, ["stopped", "paused"]),
        *(pytest.param(seed, ABSENCES, marks=pytest.mark.long) for seed in (1, 2, 3)),
    ],
)
def test_a_returning_node_has_only_the_files_of_present_tenants(
    cluster: Cluster, seed: int, absences: list[str]
) -> None:
    choices = random.Random(seed)
    if seed % 2 and LANDLOCK_ABI >= 2:  # no user ID then tells the tenant's processes from others
        cluster.options = ['-svalues.tenants.protection="landlock"']
    cluster.start(cluster.master)
    cluster.start(cluster.away)
    cluster.deploy("kept", "text-kept")
    for number, how in enumerate(choices.sample(absences, len(absences))):
        text = f"text-{number}"
        cluster.settle("lab", text)
        assert cluster.places(text) >= {"apps", "streams", "logs", "shared", "home", "code"}
        with cluster.absence(how):
            cluster.remove("lab")
            if choices.random() < 0.5:  # the node misses a whole tenant of that name
                cluster.deploy("lab", f"brief-{number}", on="master")
                cluster.remove("lab")
        assert cluster.places(text) == set(), how
    cluster.settle("lab", "text-last")
    with cluster.absence("stopped"):
        pass
    assert cluster.places("text-last") >= {"apps", "streams", "home"} and "apps" in cluster.places("text-kept")


def test_a_returning_node_leaves_a_successors_files_in_a_shared_folder(cluster: Cluster) -> None:
    cluster.options = [f'-sfunction_agent.env.YR_APPS_DIR="{cluster.top}/apps"']
    cluster.start(cluster.master)
    cluster.start(cluster.away)
    cluster.settle("lab", "text-old")
    with cluster.absence("stopped"):
        cluster.remove("lab")
        cluster.deploy("lab", "text-new", on="master")
    assert (cluster.places("text-old"), cluster.places("text-new")) == (set(), {"apps"})


@pytest.mark.long
def test_a_restored_cluster_deletes_only_the_files_of_tenants_that_it_has_removed(cluster: Cluster) -> None:
    cluster.start(old := cluster.master)
    cluster.start(cluster.away)
    cluster.deploy("lab", "text-old")
    cluster.deploy("shop", "text-shop")
    cluster.away.stop("--no-handover")
    cluster.remove("lab")
    cluster.deploy("lab", "text-new", on="master")
    old.yr("backup", cluster.top / "yr.tar", fails=True)  # it lacks the site of shop
    cluster.remove("shop")
    old.stop()

    cluster.master = new = cluster.node("new")
    new.yr("restore", cluster.top / "yr.tar.incomplete")
    for _ in range(2):
        cluster.start(new, "--token-file", old.data / "token")
        assert any(new.data.glob("apps/lab/**/text-new"))
        new.stop()
    cluster.start(new)
    cluster.start(cluster.away)
    assert cluster.places("text-old") == set() and "apps" in cluster.places("text-shop")


@pytest.mark.long
@pytest.mark.parametrize("shared", [False, True])
def test_a_tenant_that_a_restore_brings_back_gets_no_file_of_its_successor(cluster: Cluster, shared: bool) -> None:
    if shared:
        cluster.options = [f'-sfunction_agent.env.YR_APPS_DIR="{cluster.top}/apps"']
    cluster.start(master := cluster.master)
    cluster.start(cluster.away)
    cluster.deploy("lab", "text-old", on="master")
    master.yr("backup", cluster.top / "yr.tar")
    cluster.remove("lab")
    cluster.deploy("lab", "text-new", on="master")
    cluster.away.stop()
    master.stop()
    master.yr("reset-node")
    token = master.data / "token"
    if shared:  # the master has then never seen the removal
        cluster.master = master = cluster.node("new")
    master.yr("restore", cluster.top / "yr.tar")
    for _ in range(2):
        cluster.start(master, "--token-file", token)
        cluster.start(cluster.away)
        assert json.loads(master.yr("invoke", "site/web", "{}", "--tenant", "lab")) == ["text-old"]
        assert any(cluster.top.glob("**/old-*/**/media/text-new"))
        cluster.away.stop()
        master.stop()


def test_files_that_were_copied_to_a_new_node_stay(cluster: Cluster) -> None:
    cluster.start(cluster.master)
    cluster.remove("lab")
    cluster.deploy("lab", "text-new", on="master")
    copy = cluster.away.prefix / cluster.master.data.relative_to(cluster.master.prefix) / "apps/lab"
    shutil.copytree(cluster.master.data / "apps/lab", copy, symlinks=True)
    cluster.start(cluster.away)
    assert cluster.away.data in copy.parents and "apps" in cluster.places("text-new")


def begin_upgrade(cluster: Cluster) -> None:
    """Upgrades the master, and leaves the other node on the last release."""
    for node in cluster.master, cluster.away:
        node.command, node.env["YR_EDITION"] = [RELEASED], "0.5"
    cluster.start(cluster.master)
    cluster.master.stop()
    cluster.master.command = [YR]
    cluster.start(cluster.master)
    cluster.start(cluster.away)


@pytest.mark.long
@needs_released
def test_an_upgraded_node_deletes_what_it_has_missed_and_keeps_what_came_later(cluster: Cluster) -> None:
    begin_upgrade(cluster)
    cluster.deploy("lab", "text-lab")
    cluster.deploy("shop", "text-old")
    cluster.remove("shop")
    cluster.deploy("shop", "text-new")
    with cluster.absence("stopped"):
        cluster.remove("lab")
        cluster.away.command = [YR]
    assert cluster.places("text-lab") == cluster.places("text-old") == set()
    assert "apps" in cluster.places("text-new")


@pytest.mark.long
@needs_released
@pytest.mark.known_fault("old-node-keeps-removed-tenant")
def test_a_node_that_returns_with_the_last_release_deletes_what_it_has_missed(cluster: Cluster) -> None:
    begin_upgrade(cluster)
    cluster.deploy("lab", "text-lab")
    with cluster.absence("stopped"):
        cluster.remove("lab")
    assert cluster.places("text-lab") == set()
