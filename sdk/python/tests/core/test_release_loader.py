"""How the tasks, schedules and actor classes of a release are found."""

import json
import sys

import pytest
from yr._workloads.releases.loader import Loader


@pytest.fixture
def describe(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("ENV_DELEGATE_DOWNLOAD", str(tmp_path))

    def describe(listed, imported="", entries=(), schedules=()):
        (tmp_path / "listed.py").write_text(f"import yr, imported\n{listed}")
        (tmp_path / "imported.py").write_text(f"import yr\n{imported}")
        request = {"entries": [*entries, {"name": "listed"}], "schedules": schedules}
        return json.loads(Loader().describe(json.dumps(request)))

    yield describe
    for name in ("listed", "imported"):
        sys.modules.pop(name, None)


def test_an_imported_module_adds_its_parts_without_schedules(describe):
    found = describe(
        "@yr.task(cron='@daily')\ndef a(): ...\nurgent = a.options(priority=5)\nfrom flask import request",
        "@yr.task(cron='@daily')\ndef b(): ...\nfrom yr.actors import Actor\nclass Till(Actor):\n def add(self): ...",
    )
    assert [part["entry"] for part in found["tasks"] + found["actors"]] == ["listed:a", "imported:b", "imported:Till"]
    assert [schedule["name"] for schedule in found["schedules"]] == ["a"]
    assert found["warnings"] == ["task b has a cron and no schedule; add imported to [tool.yr] modules"]


def test_the_project_overrides_the_code(describe):
    found = describe(
        "@yr.task(cron='@daily', memory='2GiB', gpu=1, env={'A': '1', 'B': '1'})\ndef a(n=0): ...",
        entries=[{"name": "listed:a", "env": {"B": "2"}}],
        schedules=[{"name": "a", "task": "listed:a", "cron": "@hourly", "kwargs": {"n": 3}}],
    )
    [task], [schedule] = found["tasks"], found["schedules"]
    assert (task["memory"], task["resources"], task["env"]) == (2048, {"GPU/.+/count": 1}, {"A": "1", "B": "2"})
    assert "cpu" not in task
    assert (schedule["cron"], schedule["arguments"]) == ("@hourly", "n=3")


@pytest.mark.parametrize(
    ("code", "more", "error"),
    [
        ("raise SystemExit(3)", {}, 'listed.py", line 2'),
        ("@yr.task\ndef a(): ...", {"imported": "@yr.task\ndef a(): ..."}, "listed:a and imported:a are both"),
        ("@yr.task(pip=['six'])\ndef a(): ...", {}, "one environment"),
        ("@yr.task(env=['NOT_SET'])\ndef a(): ...", {}, "needs the variable NOT_SET"),
        ("@yr.task(cron='@daily')\ndef a(n): ...", {}, "missing a required argument"),
        ("@yr.task(cron='@daily', cron_args=[bytes(16384)])\ndef a(n): ...", {}, "at most 16384"),
        ("a = 1", {"entries": [{"name": "listed:a"}]}, "name a task"),
        ("", {"schedules": [{"name": "s", "task": "a", "cron": "@daily"}]}, "not among the release's tasks"),
    ],
)
def test_mistakes(describe, code, more, error):
    assert error in describe(code, **more)["error"]
