"""Schedules, lists and retention while masters of this release and of the last one take over from each other."""

import collections
import json
import os
import sys

import pytest
from node import YR, Node, until

RELEASED = os.environ.get("YR_TEST_RELEASED")
pytestmark = [
    pytest.mark.long,
    pytest.mark.edition(""),
    pytest.mark.skipif(not RELEASED, reason="YR_TEST_RELEASED names no binary of the last release"),
]

SCHEDULES, PERIOD = 60, 20
SCHEDULE = '[tool.yr.schedules.s{0}]\ntask = "desk:tick"\ncron = "@every {1}s"\nargs = [{0}]\n'


def node_of(binary, folder):
    folder.mkdir()
    node = Node(folder, YR_PYTHON=sys.executable)
    node.command = [binary]
    return node


def deploy(node, folder):
    folder.mkdir()
    (folder / "desk.py").write_text("import yr\n@yr.task\ndef tick(n):\n    pass\n")
    schedules = "".join(SCHEDULE.format(n, PERIOD) for n in range(SCHEDULES))
    (folder / "pyproject.toml").write_text('[tool.yr]\nname = "desk"\nmodules = ["desk"]\n' + schedules)
    node.yr("deploy", folder)


def listed(node):
    """Return all tasks, or None while they have no owner."""
    status, text = node.ask("GET", "/yr/v1/tasks?project=desk&limit=1000")
    return [item["invocation"] for item in json.loads(text)["items"]] if status == 200 else None


def await_round(node, rounds):
    """Wait until every schedule has run so often. No schedule may have run before its time."""

    def is_complete():
        times = collections.defaultdict(list)
        for task in listed(node) or []:
            times[task["call"]].append(task["created"] / 1e6)
        for own in times.values():
            assert all(later - earlier > PERIOD - 1 for later, earlier in zip(own, own[1:])), own
        return len(times) == SCHEDULES and min(map(len, times.values())) >= rounds

    until(is_complete)


def test_a_master_goes_back_to_the_last_release_and_returns(tmp_path):
    with node_of(RELEASED, tmp_path / "a").start() as node:
        deploy(node, tmp_path / "desk")
        for rounds, binary in enumerate([YR, RELEASED, YR], 1):
            node.stop()
            node.command = [binary]
            await_round(node.start(), rounds)
        stored = {task["id"] for task in listed(node)}
        until(
            lambda: node.yr("tasks", "retain", "desk", "--for", "1s") and not stored & {t["id"] for t in listed(node)}
        )


def test_older_masters_join_and_take_over_after_a_crash(tmp_path):
    ours, b, c = node_of(YR, tmp_path / "a"), node_of(RELEASED, tmp_path / "b"), node_of(RELEASED, tmp_path / "c")
    with ours.start(values={"host_ip": "127.0.0.11"}), b, c:
        deploy(ours, tmp_path / "desk")
        await_round(ours, 1)
        for older, host in (b, "127.0.0.12"), (c, "127.0.0.13"):
            older.start("--master", join=ours, values={"host_ip": host})
        await_round(b, 2)
        ours.power_off()
        await_round(b, 3)


def test_the_last_release_runs_schedules_that_nobody_has_handed_over(tmp_path):
    with node_of(YR, tmp_path / "a").start() as node:
        deploy(node, tmp_path / "desk")
        await_round(node, 1)
        node.power_off()
        node.command = [RELEASED]
        await_round(node.start(), 2)
        node.stop()
        node.command = [YR]
        await_round(node.start(), 3)
