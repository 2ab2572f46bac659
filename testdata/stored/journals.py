"""Stores what 0.4.0 has added to applications, tasks and actors, with the code in inn.py, and continues that work.

python journals.py write|read|resume_tasks|resume_releases

Data of a released version stays as it is, so nothing here may change; more may follow.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

import inn
import yr
from yr import actors

from workloads import TEN_YEARS, cli, folder, until

PROJECT = """
[project]
name = "inn"
requires-python = ">=3.9"

[tool.yr]
modules = ["inn"]
secrets = ["DOOR"]
current_secrets = true
env = { RELEASE = "NUMBER" }
build = "echo build $RELEASE > built"
release = "echo release $RELEASE >> book/releases"
lasting = ["book"]
lasting-node = "inn"

[tool.yr.services.desk]
entry = "inn:desk"
ready-event = '{"check": "bell"}'

[tool.yr.services.porter]
command = "sleep 86400"
no-port = true
min = 1
min-uptime = 1
ready-command = "echo checked $SHOP_WHEN > book/porter"
"""


def release(number: int, door: str) -> None:
    cli("secrets", "set", "--app", "inn", "--env-file", folder({"env": f"DOOR={door}"}) + "/env")
    code = Path(inn.__file__).read_text()
    cli("deploy", folder({"pyproject.toml": PROJECT.replace("NUMBER", str(number)), "inn.py": code}))


def runs(key: str) -> list[yr.tasks.Run[Any]]:
    """Return the runs with a key, the oldest first."""
    return [yr.tasks.Run(task.id) for task in yr.tasks.search(project="inn") if task.key == key][::-1]


def run(key: str) -> yr.tasks.Run[Any]:
    return runs(key)[-1]


def reaches(key: str, state: str) -> yr.tasks.Run[Any]:
    until(lambda: (status := run(key).status()).attempts and status.state == state)
    return run(key)


def start(function: str, key: str, *arguments: Any, state: str = "waiting") -> yr.tasks.Run[Any]:
    yr.tasks.find(function, project="inn").options(key=key).start(*arguments)
    return reaches(key, state)


def refunds(key: str) -> list[str]:
    return [line for line in reaches(key, "cancelled").logs().splitlines() if line.startswith("refunded")]


def move_and_finish(key: str) -> None:
    run(key).move()
    run(key).send("go")
    run(key).result()


def write() -> None:
    release(1, "brass")
    cli("tasks", "retain", "inn", "--for", TEN_YEARS)
    start("stay", "nested")
    start("stay", "nested-undone")
    start("stay", "nested-reopened").cancel()
    reaches("nested-reopened", "cancelled").retry()
    reaches("nested-reopened", "waiting")
    start("reserve", "interrupted")
    start("reserve", "interrupted-undone").cancel()
    reaches("interrupted-undone", "cancelled").undo()
    until(lambda: len(refunds("interrupted-undone")) == 2)
    start("settle", "timed", state="failed")
    start("visit", "removed-field", "ada")
    start("visit", "unknown-field", "ada")
    start("owe", "renamed-field")
    start("watch", "restarted")

    for table, drink in enumerate(["tea", "milk", "cider"]):
        yr.tasks.find("serve", project="inn").options(key="bar").send_or_start("order", drink, args=[table], key=drink)
    run("bar").send("go")
    assert runs("bar")[0].ask("order", key="milk") == "milk for table 1 then"
    reaches("bar", "waiting")

    for name in "migrated", "unmigrated":
        actors.ref("inn.Tab", name).open(3)
    actors.ref("inn.Tab", "early").expect("ada")
    until(actors.dead_letters)
    release(2, "iron")
    move_and_finish("unknown-field")
    assert actors.ref("inn.Tab", "migrated").read() == {"cents": 300}


def read() -> None:
    """Read what every version of Python can."""
    shown = json.loads(cli("apps", "show", "inn", "-o", "json"))["release"]
    assert (shown["number"], shown["lasting"], shown["lasting_node"]) == (2, ["book"], "inn"), shown
    assert refunds("interrupted-undone") == [f"refunded {item} without a receipt then" for item in ("bed", "cot")]
    assert runs("bar")[0].ask("order", key="milk") == "milk for table 1 then"


def resume_tasks() -> None:
    for key in "nested", "nested-reopened":
        run(key).send("dinner")
        assert run(key).result() == ["charged then", "charged now"], key
    run("nested-undone").cancel()
    assert refunds("nested-undone") == ["refunded room charged then now"]

    run("interrupted").cancel()
    assert refunds("interrupted") == ["refunded bed without a receipt now"]
    assert "NotUndone" in str(run("interrupted").status().warnings)

    failure = cli("tasks", "show", run("timed").id)
    key = run("timed").retry().result()
    assert key and f"the bank has not answered {key}" in failure, (key, failure)

    run("bar").send("go")
    assert runs("bar")[0].ask("order", key="cider") == "cider for table 2 now"


def resume_releases() -> None:
    """Bring the work of the first release to the second. The second argument is the lasting folder."""
    assert json.loads(cli("invoke", "inn/desk", "{}")) == ["bell", "build 2", ["release 1", "release 2"]]
    until(lambda: Path(sys.argv[2], "porter").read_text() == "checked now\n")

    run("restarted").send("go")
    assert run("restarted").result() == [1, "iron", 2]
    move_and_finish("removed-field")
    for key in "removed-field", "unknown-field":  # this program has the class of the first release
        assert run(key).result() == [2, "then", False, inn.Guest("ada", pets=2)], run(key).result()
    try:
        run("renamed-field").move()
    except yr.tasks.TaskError as error:
        assert "ChangedClass" in str(error) and "guilders" in str(error), error
    else:
        raise AssertionError("a task has moved although a field of its value was renamed")

    for name in "migrated", "unmigrated":
        assert actors.ref("inn.Tab", name).read() == {"cents": 300}, name
    actors.dead_letters()[0].retry()
    until(lambda: actors.ref("inn.Tab", "late").read() == {"cents": 1})
    assert actors.ref("inn.Lobby", "front").greeted() == ["ada then"], "the repeated request has its first key"


yr.init()
globals()[sys.argv[1]]()
yr.finalize()
