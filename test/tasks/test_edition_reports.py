"""Commands show editions, and the old defaults that programs have met."""

import json
import sys

import pytest
from node import YR, Node, run, until

pytestmark = pytest.mark.edition("")

PROJECT = '[project]\nname = "shop"\n[tool.yr]\n{}\n[tool.yr.services.web]\nentry = "web:handler"\n'
SERVICE = "import yr\ndef handler(event, context):\n    return type(yr.get(yr.put(b'abc'))).__name__"
SCRIPT = "import yr\nyr.init()\nyr.invoke(lambda: 0).options(yr.InvokeOptions(cpu=400))"


def test_old_defaults_are_shown_to_their_tenant_and_survive_a_restart(tmp_path):
    project = tmp_path / "shop"
    project.mkdir()
    for name, text in ("pyproject.toml", PROJECT.format("")), ("web.py", SERVICE), ("script.py", SCRIPT):
        (project / name).write_text(text)

    def met(output):
        return sorted((e["tenant"], e.get("application", e["program"]), e["rule"]) for e in json.loads(output)["met"])

    of_shop, of_script = ("default", "shop", "exact-values"), ("red", "script.py", "options-copy")
    with Node(tmp_path, YR_PYTHON=sys.executable).start() as node:
        node.cwd = project
        node.yr("deploy", ".")
        assert "memoryview" in node.yr("invoke", "shop/web", "{}")
        node.run(sys.executable, "script.py", env={"YR_TENANT_ID": "red"})
        until(lambda: len(met(node.yr("edition", "-ojson"))) >= 2)
        node.stop()
        node.start()

        assert met(node.yr("edition", "-ojson")) == [of_shop, of_script]
        token = node.yr("token", "create", "--tenant", "red", "--role", "viewer").split()[0]
        assert met(node.run(YR, "edition", "-ojson", "--address", node.address, "--token", token)) == [of_script]
        assert met(node.yr("apps", "show", "-ojson")) == [of_shop]
        shown = node.yr("apps", "show")
        assert "Edition 0.4" in shown and "exact-values" in shown
        findings = node.run("sh", "-c", '"$0" doctor --log-dir-prefix "$1" || true', YR, tmp_path)
        assert "the old defaults of exact-values, options-copy" in findings

        (project / "pyproject.toml").write_text(PROJECT.format('edition = "0.6"'))
        node.yr("deploy", ".")
        assert "bytes" in node.yr("invoke", "shop/web", "{}")
        assert "Edition 0.6" in node.yr("apps", "show")


def test_a_project_needs_no_cluster_to_see_what_would_change(tmp_path):
    def show(line, **options):
        (tmp_path / "pyproject.toml").write_text(PROJECT.format(line))
        return run(YR, "edition", "--log-dir-prefix", tmp_path, cwd=tmp_path, **options)

    old, new = show(""), show('edition = "0.6"')
    assert "have edition 0.4" in old and "strict-tasks" in old and "Then: a task fails" in old
    assert "have edition 0.6" in new and "Then:" not in new
    assert "name one of 0.4, 0.5" in show('edition = "7"', fails=True)
