"""Tasks and actors in a cluster: warnings, undo steps, restarts, pausing, moves, and the environment of a version."""

import json
import os
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
import yr
from node import TIMEOUT, until
from yr import actors, tasks

pytestmark = pytest.mark.usefixtures("node")


@yr.task
def host(body, *args):
    return body(*args)


def append(path, line):
    with open(path, "a") as file:
        print(line, file=file)
    return line


write = yr.step(append)


def asleep(run):
    until(lambda: "sleeps" in run.status().reason)
    return run


@pytest.mark.edition("0.4")
def test_a_warning_is_in_the_status_the_log_and_the_command_and_strict_makes_it_a_failure(node, monkeypatch):
    def body():
        os.urandom(1)
        return tasks.wait_for("go")

    task = yr.task(name="warned")(lambda function: function())
    run = asleep(task.start(body))
    monkeypatch.setenv("YR_STRICT", "1")
    strict = asleep(task.start(body))
    for one in (run, strict):
        one.send("left over", {"n": 1})
        one.send("go", "on its way")
    assert run.result(TIMEOUT) == "on its way"
    (warning,) = run.status().warnings
    shown = node.yr("tasks", "show", run.id)
    assert warning.startswith("UnrecordedValue: body calls urandom()")
    assert run.logs().count(warning) == shown.count(warning) == 1
    assert all(text in shown for text in ("<function", "'on its way'", 'event "left over"', "{'n': 1}", "TOOK"))
    with pytest.raises(tasks.Failed, match="UnrecordedValue"):
        strict.result(TIMEOUT)


def test_undo_steps_run_after_a_failure_and_a_cancellation_and_a_retry_repeats_the_steps(tmp_path):
    book = yr.step(undo=lambda line, path, _: append(path, f"un{line}"), undo_interrupted=False)(append)

    def body(path):
        book(path, "a")
        book(path, "b")
        return 1 / tasks.wait_for("go") if tasks.current().number == 1 else "retried"

    failed, cancelled = (asleep(host.start(body, tmp_path / name)) for name in "fc")
    failed.send("go", 0)
    cancelled.cancel()
    for run, name, error in ((failed, "f", "ZeroDivisionError"), (cancelled, "c", "cancelled")):
        with pytest.raises(tasks.TaskError, match=error):
            run.result(TIMEOUT)
        assert (tmp_path / name).read_text().split() == ["a", "b", "unb", "una"]
    assert cancelled.retry().result(TIMEOUT) == "retried"
    assert (tmp_path / "c").read_text().split()[4:] == ["a", "b"]


def test_a_task_that_is_cancelled_twice_cleans_up(tmp_path):
    @yr.task
    def reserve(path):
        write(path, "reserved")
        try:
            tasks.wait_for("go")
        finally:
            write(path, "released")

    run = asleep(reserve.start(tmp_path / "book"))
    reserve.pause()  # so that the task cannot wake between the two requests
    run.cancel()
    run.cancel()
    reserve.resume()
    with pytest.raises(tasks.Cancelled):
        run.result(TIMEOUT)
    assert (tmp_path / "book").read_text().split() == ["reserved", "released"]


def test_a_restart_keeps_the_pending_events_and_a_key_drops_a_second_event(node):
    @yr.task
    def inbox(seen):
        print(len(seen))
        item = tasks.wait_for("item")
        return tasks.restart([*seen, item]) if item else seen

    run = inbox.start([])
    for item in ("a", "a", "b"):
        run.send("item", item, key=item)
    node.yr("tasks", "send", run.id, "item", '"b"', "--key", "b")
    run.send("item")
    assert (run.result(TIMEOUT), run.logs(), run.status().attempts) == (["a", "b"], "0\n1\n2\n", 1)
    assert len(json.loads(node.yr("tasks", "show", run.id, "-o", "json"))["steps"]) == 1


def test_a_step_is_interrupted_at_its_timeout():
    with pytest.raises(tasks.Failed, match="StepTimedOut"):
        host.start(yr.step(timeout=0.05)(lambda: tasks.sleep(600))).result(TIMEOUT)


def test_a_paused_task_or_function_gets_no_worker(node):
    echo = yr.task(name="echo")(lambda: tasks.wait_for("go"))
    run = asleep(echo.start())
    node.yr("tasks", "pause", run.id)
    run.send("go", 1)
    assert (run.status().paused, run.status().reason) == (True, "it is paused until `yr tasks resume`")
    assert "paused: echo" in node.yr("tasks", "pause", "--name", "echo")
    run.resume()
    until(lambda: "function is paused" in run.status().reason)
    echo.resume()
    assert run.result(TIMEOUT) == 1


def test_tasks_move_to_corrected_code_only_if_their_journals_replay(node, tmp_path):
    def release(first, divisor):
        @yr.task(name="order")
        def order(path):
            write(path, first)
            return write(path, 6 // (tasks.wait_for("go") - divisor))

        order.deploy()
        return order

    order = release("charge", 3)
    waiting, failed = (asleep(order.start(tmp_path / name)) for name in "wf")
    failed.send("go", 3)
    until(lambda: failed.status().state == "failed")
    old = waiting.status().version
    release("charge twice", 0)
    with pytest.raises(tasks.TaskError, match=r"StepMismatch.*charge twice"):
        waiting.move()
    release("charge", 0)
    assert node.yr("tasks", "move", "--version", old, "--dry-run").count("can move") == 2
    assert waiting.status().version == old
    assert node.yr("tasks", "move", "--version", old).count("has moved") == 2
    waiting.send("go", 3)
    assert tasks.results([waiting, failed.retry()], TIMEOUT) == [2, 2]
    assert [(tmp_path / name).read_text().split() for name in "wf"] == [["charge", "2"]] * 2
    assert waiting.status().version != old
    with pytest.raises(tasks.TaskError, match="only a task that waits"):
        waiting.move()


def test_a_task_gets_the_variables_that_it_names_and_a_read_of_another_is_reported(monkeypatch):
    monkeypatch.setenv("SHOP_DATABASE", "production")
    monkeypatch.setenv("SHOP_REGION", "north")
    run = yr.task(name="settings", strict=False, env=["SHOP_DATABASE"])(
        lambda: [os.getenv(f"SHOP_{n}") for n in ("DATABASE", "REGION")]
    ).start()
    assert run.result(TIMEOUT) == ["production", None]
    assert "MissingVariable: the task's code reads SHOP_REGION" in run.status().warnings[0]
    with pytest.raises(ValueError, match="needs the variable SHOP_UNSET"):
        yr.task(env=["SHOP_UNSET"])(print).start()


def test_code_of_another_python_waits_and_says_why(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(sys, "version_info", (3, 99))
        run = yr.task(name="future")(int).start()
        with pytest.raises(actors.ActorError, match=r"stored by python3\.99"):
            actors.register(Future)
        patch.setenv("YR_SKIP_CODE_CHECK", "1")
        actors.register(Future)
    until(lambda: "stored by python3.99" in run.status().reason)
    assert (run.status().state, run.status().attempts, run.cancel()) == ("waiting", 0, True)
    with pytest.raises(actors.ActorError, match=r"stored by python3\.99"):
        Future.named("a").ping()


class Future(actors.Actor):
    def ping(self) -> None:
        pass


class Till(actors.Actor):
    def add(self, cents: int) -> int:
        self.state["cents"] = self.state.get("cents", 0) + cents
        return self.state["cents"]

    def renew(self, outage: str) -> None:
        Till.named("fees").add(5)
        tasks.find("invoice").start()
        if os.path.exists(outage):
            os.unlink(outage)
            raise ConnectionError
        self.add(1)

    def forward(self, cents: int) -> None:
        Till.named("forwarded").add(cents)

    def relay(self, names: list) -> None:
        Till.named(names[0]).relay(names[1:])

    def meet(self, other: str, folder: str) -> None:
        append(f"{folder}/{self.name}", "here")
        while not os.path.exists(f"{folder}/{other}"):
            tasks.sleep(0.01)
        Till.named(other).add(1)


def test_the_calls_and_starts_of_a_retried_message_take_effect_once(tmp_path):
    yr.task(name="invoice")(int).deploy()
    actors.register(Till)
    (tmp_path / "outage").touch()
    for _ in range(2):
        actors.tell_stored(Till.named("plan").renew, str(tmp_path / "outage"))
    until(lambda: Till.named("plan").add(0) == 2)
    assert (Till.named("fees").add(0), len(list(tasks.search(name="invoice")))) == (10, 2)


def test_a_retried_task_does_not_repeat_a_call_that_changed_only_another_actor():
    actors.register(Till)
    till = actors.ref("Till", "front")
    yr.task(name="forward", retries=1, backoff=0)(
        lambda: till.forward(5) or 1 / (tasks.current().number - 1)
    ).start().result(TIMEOUT)
    assert Till.named("forwarded").add(0) == 5


def test_a_circle_of_calls_fails_and_is_named(tmp_path):
    actors.register(Till)
    with pytest.raises(actors.ActorError, match="circle: Till/a -> Till/b -> Till/c -> Till/a"):
        Till.named("a").relay(["b", "c", "a"])
    with ThreadPoolExecutor() as pool:
        calls = [pool.submit(Till.named(one).meet, other, str(tmp_path)) for one, other in ("xy", "yx")]
    failures = [str(call.exception()) for call in calls if call.exception()]
    assert failures
    assert all("circle: Till/" in text for text in failures)
    assert Till.named("x").add(0) + Till.named("y").add(0) == 2 - len(failures)
