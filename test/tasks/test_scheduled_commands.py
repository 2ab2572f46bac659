"""The keys command, timeout and overlap of a schedule, and the warning about time zones."""

from __future__ import annotations

import json

import pytest
from node import until
from test_refused_releases import WEB, Project, project  # noqa: F401

# ruff: noqa: F811

WAITING = "import yr\n@yr.task\ndef slow():\n    yr.tasks.wait_for('never')\n"


def schedule(name: str, **keys: object) -> str:
    lines = [f"{key} = {json.dumps(value)}\n" for key, value in {"cron": "0 3 29 2 *", **keys}.items()]
    return f"[tool.yr.schedules.{name}]\n" + "".join(lines)


def run(project: Project, name: str) -> str:
    return project.node.yr("schedules", "run", f"{project.name}/{name}").split()[-1]


def log_after(project: Project, task: str, outcome: str) -> str:
    until(lambda: outcome in project.node.yr("tasks", "show", task))
    return project.node.yr("tasks", "logs", task)


def test_a_command_runs_in_the_current_release(project: Project) -> None:
    command = "echo $YR_RELEASE $TOKEN >>media/runs; cat media/runs; python -c 'import shop'; echo end >/dev/stderr"
    tables = 'lasting = ["media"]\n' + WEB + schedule("note", command=command)
    tables += schedule("bad", command="echo oh; (exit 3); echo not reached")
    project.deploy(tables, "-e", "TOKEN=first")
    assert log_after(project, run(project, "note"), "is succeeded") == "1 first\nend\n"
    project.deploy(tables, "-e", "TOKEN=second")
    assert log_after(project, run(project, "note"), "is succeeded") == "1 first\n2 second\nend\n"
    log = log_after(project, failed := run(project, "bad"), "the command exited with status 3")
    assert log.startswith("oh\n") and "not reached" not in log
    assert failed in project.node.yr("tasks", "list", "--state", "failed")


@pytest.mark.long
def test_a_command_does_not_overlap_and_can_be_stopped(project: Project) -> None:
    command = "trap 'echo stopping' EXIT; trap exit TERM; setsid sleep 600 & echo $! >$MARKS/child; wait"
    tables = schedule("slow", command=command) + schedule("limited", command="sleep 600", timeout=1)
    project.deploy(tables)
    task = run(project, "slow")
    until((project.marks / "child").exists)
    project.deploy(tables)
    assert "last run has not ended" in project.node.yr("schedules", "run", f"{project.name}/slow", status=1)
    project.node.yr("tasks", "cancel", task)
    assert "stopping" in log_after(project, task, "is cancel")
    assert not project.is_running("child")
    log_after(project, run(project, "limited"), "is timed")


def test_overlap_decides_whether_runs_pile_up(project: Project) -> None:
    keys = {"unsaid": {}, "allowed": {"overlap": True}, "alone": {"overlap": False}}
    project.deploy("".join(schedule(name, task="shop:slow", **more) for name, more in keys.items()), code=WAITING)
    for name in *keys, "allowed":
        assert "RunsPileUp" not in project.node.yr("tasks", "show", run(project, name))
    assert "RunsPileUp" in project.node.yr("tasks", "show", run(project, "unsaid"))
    assert "last run has not ended" in project.node.yr("schedules", "run", f"{project.name}/alone", status=1)


def test_a_schedule_in_another_zone_than_its_code_gets_a_warning(project: Project) -> None:
    crons = {"utc": "0 3 * * *", "same": "CRON_TZ=Europe/Dublin 0 3 * * *", "often": "*/5 * * * *", "gap": "@every 9h"}
    tables = "".join(schedule(name, command="true", cron=cron) for name, cron in crons.items())
    said = project.deploy('env.TZ = "Europe/London"\n' + tables, "--dry-run")
    assert said.count("follows the time zone") == 1 and 'cron = "CRON_TZ=Europe/London 0 3 * * *"' in said


def test_keys_that_do_not_go_together_are_refused(project: Project) -> None:
    for error, table in {
        "command excludes task": schedule("a", command="true", task="shop:slow"),
        "timeout describes a command": schedule("a", task="shop:slow", timeout=5),
        "at most 4096 bytes": schedule("a", command="a" * 4097),
        "the name of a task": schedule("slow", command="true"),
    }.items():
        assert error in project.deploy('modules = ["shop"]\n' + table, code=WAITING, status=1)
