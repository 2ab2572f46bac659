"""Tasks, actors, services, jobs and applications get their edition, and keep it."""

import json
import sys

import pytest
import yr
import yr.testing
from node import TIMEOUT
from test_rules import asleep, ended
from yr import actors, tasks
from yr._base import edition as _edition

NO_VARIABLE = {"YR_EDITION": ""}


@pytest.fixture(params=["simulator", "node"])
def controller(request):
    if request.param == "node":
        yield request.getfixturevalue("node")
    else:
        with yr.testing.Simulator() as simulator:
            yield simulator


def call(body, *args):
    return body(*args)


def diverge():
    yr.step(lambda items: items.append(1))([])
    tasks.wait_for("go")


def after_replay(task):
    run = asleep(task.start(diverge))
    run.send("go")
    ended(run)
    return run


def count_inner_keys():
    inner = yr.step(lambda: tasks.step_key())
    return yr.step(lambda: len({inner(), inner()}))()


def test_a_task_is_strict_unless_it_says_otherwise(controller):
    with pytest.raises(tasks.Failed, match="ChangedArgument"):
        after_replay(yr.task(call)).result()
    status = after_replay(yr.task(strict=False)(call)).status()
    assert status.state == "succeeded" and status.warnings[0].startswith("ChangedArgument")


@pytest.mark.parametrize(
    ("variable", "option", "state"), [("", False, "succeeded"), ("0", None, "succeeded"), ("0", True, "failed")]
)
def test_a_child_obeys_its_option_and_its_programs_variable(controller, monkeypatch, variable, option, state):
    monkeypatch.setenv("YR_STRICT", variable)
    parent = yr.task(call).start(lambda: yr.task(name="child", strict=option)(lambda: diverge()).start().id)
    child = asleep(tasks.Run(parent.result(TIMEOUT)))
    child.send("go")
    assert ended(child) == state


@pytest.mark.edition("")
@pytest.mark.parametrize("option", [None, False])
def test_without_an_edition_a_task_goes_on_and_its_log_names_the_rule(node, option):
    run = after_replay(yr.task(strict=option)(call))
    assert run.status().state == "succeeded"
    assert run.logs().count("rule strict-tasks") == (option is None)


@pytest.mark.parametrize(("option", "keys"), [(None, 2), (False, 1)])
def test_steps_nest_unless_the_task_says_otherwise(controller, option, keys):
    assert yr.task(nested_steps=option)(call).start(count_inner_keys).result(TIMEOUT) == keys


@pytest.mark.edition("")
def test_a_repeated_inner_step_and_a_guessed_undo_speak_once(monkeypatch, capsys):
    monkeypatch.setattr(_edition, "met", set())
    undone = []

    @yr.step(retries=2, backoff=0, undo=lambda result: undone.append(result is tasks.UNKNOWN))
    def outer():
        yr.step(int)()
        raise tasks.StepTimedOut("too slow")

    with yr.testing.Simulator():
        assert ended(yr.task(lambda: outer()).start()) == "failed"
    said = capsys.readouterr().err
    assert (undone, _edition.met) == ([True], {"nested-steps", "explicit-undo"})
    assert said.count("rule nested-steps") == said.count("rule explicit-undo") == 1


def test_a_step_with_undo_does_not_run_without_undo_interrupted(controller, tmp_path):
    run = yr.task(retries=3)(call).start(yr.step(undo=print)(call), (tmp_path / "effect").touch)
    with pytest.raises(tasks.Failed, match="needs undo_interrupted"):
        run.result(TIMEOUT)
    assert run.status().attempts == 1 and not (tmp_path / "effect").exists()


def test_a_stored_task_keeps_its_edition_until_it_is_moved(node, monkeypatch):
    def later():
        tasks.wait_for("go")
        return count_inner_keys()

    old, new = (yr.task(name="kept")(call) for _ in range(2))
    monkeypatch.setenv("YR_EDITION", "0.4")  # after the decorators, like yr.init
    old.deploy()
    monkeypatch.setenv("YR_EDITION", "0.5")
    stays, moves = (
        asleep(old.start(lambda: tasks.wait_for("go") or tasks.restart(count_inner_keys))),
        asleep(old.start(later)),
    )
    diverges, failed = asleep(old.start(diverge)), old.start(int, "no number")
    child = new.start(lambda: tasks.find("kept").start(count_inner_keys).result())
    assert (child.result(TIMEOUT), ended(failed)) == (1, "failed")

    new.deploy()
    with pytest.raises(tasks.TaskError, match=r"has edition 0\.4 and the new code has 0\.5"):
        failed.move()
    with pytest.raises(tasks.TaskError, match="ChangedArgument"):
        diverges.move()
    moves.move()
    for run in stays, moves:
        run.send("go")
    assert (stays.result(TIMEOUT), moves.result(TIMEOUT)) == (1, 2)


def test_an_actor_has_the_edition_that_registered_its_class(node, monkeypatch):
    class Witness(actors.Actor):
        def edition(self) -> str:
            return _edition.current()

    for registered, calling in ("0.6", "0.4"), ("0.4", "0.6"):
        monkeypatch.setenv("YR_EDITION", registered)
        actors.register(Witness)
        monkeypatch.setenv("YR_EDITION", calling)
        assert Witness.named("a").edition() == registered
    with pytest.raises(ValueError, match="get their program's edition"):
        actors.register(Witness, env={"YR_EDITION": "0.4"})


PARTS = """
import dataclasses, yr
from yr._edition import current

@dataclasses.dataclass
class Cart:
    size: int = 0

class Clerk(yr.actors.Actor):
    def edition(self) -> str:
        return current()

@yr.task
def edition():
    return [current(), Clerk.named("a").edition(), yr.get(yr.invoke(lambda: current()).invoke())]

def handler(event, context):
    return current()
"""


def release(node, folder, line, *options, source=PARTS, status=0):
    settings = 'name = "parts"\nmodules = ["parts"]\ncpu = 300\nservices.api.entry = "parts:handler"'
    (folder / "pyproject.toml").write_text(f"[tool.yr]\n{line}\n{settings}\n")
    (folder / "parts.py").write_text(source)
    return node.yr("deploy", folder, *options, env=NO_VARIABLE, status=status)


def test_a_release_gives_its_edition_to_all_parts_and_a_rollback_restores_it(node, tmp_path):
    def editions():
        shown = json.loads(node.yr("apps", "show", "parts", "-o", "json")).get("edition", "0.4")
        command = node.yr("apps", "run", "--app", "parts", "--", "echo ${YR_EDITION:-0.4}").strip()
        service = json.loads(node.yr("invoke", "parts/api", "{}"))
        return {shown, command, service, *tasks.find("edition", "parts").start().result(TIMEOUT)}

    release(node, tmp_path, "")
    assert 'edition "0.4" -> "0.6"' in release(node, tmp_path, 'edition = "0.6"')
    assert editions() == {"0.6"}
    node.yr("apps", "rollback", "parts")
    assert editions() == {"0.4"}


def test_without_an_edition_changed_classes_are_only_a_warning(node, tmp_path):
    release(node, tmp_path, "", "--name", "classes")
    tasks.find("edition", "classes").options(delay=86400).start()
    options, changed = ("--name", "classes", "-o", "json"), PARTS.replace("int = 0", "str = ''")
    assert "Nothing was released" in release(node, tmp_path, "", *options, "--strict-classes", source=changed, status=1)
    assert "rule strict-classes" in json.loads(release(node, tmp_path, "", *options, source=changed))["warnings"][-1]


@pytest.mark.parametrize(
    ("line", "code", "error"),
    [
        ('edition = "0.9"', "", "name one of 0.4, 0.5"),
        ('env.YR_EDITION = "0.6"', "", "set edition in [tool.yr]"),
        ('edition = "0.6"', "@yr.step(undo=print)\ndef pay(): ...", "step parts:pay has undo"),
    ],
)
def test_a_mistake_refuses_the_release(node, tmp_path, line, code, error):
    assert error in release(node, tmp_path, line, source=PARTS + code, status=1)


@pytest.mark.parametrize(
    ("options", "variable", "expected"), [((), "", "0.6"), ((), "0.4", "0.4"), (("--edition=0.6",), "0.4", "0.6")]
)
def test_a_service_and_a_job_take_the_option_or_the_variable_or_the_project(
    node, tmp_path, options, variable, expected
):
    (tmp_path / "pyproject.toml").write_text('[tool.yr]\nedition = "0.6"\n')
    code, env = tmp_path / "code", {"YR_EDITION": variable}
    code.mkdir()
    (code / "single.py").write_text(PARTS)
    node.yr("deploy", code / "single.py", *options, env=env)
    assert json.loads(node.yr("invoke", "single", "{}")) == expected
    assert (
        node.yr("job", "submit", "--working-dir", code, *options, "--", "echo $YR_EDITION", env=env).strip() == expected
    )


def test_the_workers_of_a_job_follow_the_argument_of_init(node):
    program = "import yr; yr.init(edition='0.4'); print(yr.get(yr.invoke(lambda: yr._edition.current()).invoke()))"
    assert node.yr("job", "submit", "--edition=0.6", "--", "python", "-c", program).strip() == "0.4"


def test_the_node_refuses_an_unknown_edition(node):
    job = {"entrypoint": "true", "runtime_env": {"env_vars": {"YR_EDITION": "0.9"}}}
    service = {"name": "0@a@b", "runtime": "python3", "handler": "a.b", "environment": {"YR_EDITION": "0.9"}}
    for path, body in ("/api/jobs/", job), ("/serverless/v1/functions", service):
        status, text = node.ask("POST", path, json.dumps(body))
        assert status >= 400 and "name one of 0.4, 0.5" in text


def test_pytest_takes_the_edition_of_each_tests_project(node, tmp_path):
    for name, edition in ("old", "0.4"), ("new", "0.5"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "pyproject.toml").write_text(f'[tool.yr]\nedition = "{edition}"\n')
        check = f"assert yr.task(yr._edition.current).start().result() == '{edition}'"
        (tmp_path / name / f"test_{name}.py").write_text(f"import yr\ndef test_it(yr_sim): {check}\n")
    env = {**NO_VARIABLE, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    assert "2 passed" in node.run(sys.executable, "-m", "pytest", "-p", "yr._pytest_plugin", cwd=tmp_path, env=env)
