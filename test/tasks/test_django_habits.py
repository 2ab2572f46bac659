"""Tasks, actors and handlers of a Django project on PostgreSQL. The checks in django_shop run in its release."""

from __future__ import annotations

import os
import shutil
from pathlib import Path
from typing import Callable

import pytest
from node import Node

PROJECT = """
[tool.yr]
name = "{name}"
{edition}
modules = ["shop.work"]
cpu = 100
env = {{ DJANGO_SETTINGS_MODULE = "shop.settings", PGHOST = "{host}" }}
services.count = {{ entry = "shop.handler:count", concurrency = 1 }}
"""
Check = Callable[[str], str]


@pytest.fixture(scope="module")
def check(node: Node, server: str, tmp_path_factory: pytest.TempPathFactory) -> Check:
    """Runs a function of shop.checks with the test's edition, and returns what it has printed."""
    deployed = set()

    def run(function: str) -> str:
        edition = os.environ.get("YR_EDITION")
        name = {"": "old", "0.5": "previous"}.get(edition or "", "new")
        if name not in deployed:
            folder = tmp_path_factory.mktemp(name)
            shutil.copytree(Path(__file__).with_name("django_shop"), folder / "shop")
            line, host = f'edition = "{edition}"' if edition else "", server.partition("host=")[2]
            (folder / "pyproject.toml").write_text(PROJECT.format(name=name, edition=line, host=host))
            node.yr("deploy", folder)
            deployed.add(name)
        program = f"import django; django.setup(); from shop import checks; checks.prepare(); checks.{function}()"
        return node.yr("apps", "run", "--app", name, "--", "sh", "-c", f"python -c '{program}' 2>&1")

    return run


def test_a_task_starts_at_the_commit(check: Check) -> None:
    assert "the transaction has committed, but the start of task size has failed" in check("starts")


@pytest.mark.long
def test_a_task_starts_although_its_process_dies_right_after_the_commit(check: Check) -> None:
    check("dies_after_the_commit")


@pytest.mark.long
def test_a_start_whose_commit_is_unknown_is_a_failed_task(check: Check) -> None:
    assert check("dies_with_sqlite").count("only a primary server of PostgreSQL can tell") == 5


@pytest.mark.long
@pytest.mark.known_fault("commit-outcome-unknown", raises=pytest.fail.Exception)
def test_a_task_starts_although_its_process_dies_right_after_a_commit_of_sqlite(check: Check) -> None:
    if "UnknownCommit" in check("dies_with_sqlite"):
        pytest.fail("the transaction has committed, and its task has not started")


@pytest.mark.long
@pytest.mark.edition("0.5")
def test_in_edition_0_5_a_start_follows_the_commit_and_says_so(check: Check) -> None:
    output = check("without_standby")
    assert "the transaction has committed, but the start of task read has failed" in output
    assert "rule commit-standby" in output


@pytest.mark.edition("")
def test_without_an_edition_a_task_starts_before_the_commit(check: Check) -> None:
    assert "rule start-on-commit" in check("old_defaults")


@pytest.mark.parametrize(
    "name",
    [
        "replays",
        "lost_actor",
        *(pytest.param(one, marks=pytest.mark.long) for one in ("lost_others", "in_tasks", "in_test_case")),
        *(pytest.param(one, marks=pytest.mark.long) for one in ("dies_before_the_commit", "is_overtaken_by_standbys")),
    ],
)
def test_habits(check: Check, name: str) -> None:
    check(name)


@pytest.mark.long
def test_a_handler_renews_its_connection(node: Node, check: Check) -> None:
    for _ in range(3):
        check("drop_connections")
        assert node.http("/invocations/default/new/count/", "{}") == "0"
