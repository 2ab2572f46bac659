"""yr.task and `yr tasks` on a node with room for four workers."""

import asyncio
import base64
import json
import os
import signal
import subprocess
import sys
import time

import pytest
import yr
from node import TIMEOUT, YR, until
from yr import tasks

pytestmark = pytest.mark.usefixtures("node")


@yr.task
def echo(value=None):
    return value


def ask(node, method, path, body=None, token=True):
    return node.ask(method, path, body and json.dumps(body), None if token else {})


def test_start_and_wait_in_every_way():
    run = echo.start({"a": {1}})
    assert run.result() == tasks.Run(run.id).result() == echo({"a": {1}})
    assert tasks.results(echo.map(range(3000))) == list(range(3000))
    assert tasks.find("echo").start(value=7).result() == 7

    async def many():
        return await asyncio.gather(*echo.map(range(20)))

    assert asyncio.run(many()) == list(range(20))
    assert not run.cancel()
    with pytest.raises(tasks.TaskError, match="only a task that has failed"):
        run.retry()


def test_a_key_starts_once():
    first, second = (echo.options(key="order 7").start(n) for n in (1, 2))
    assert (second.id, second.result()) == (first.id, 1)
    assert [status.id for status in tasks.search("der 7")] == [first.id]


def test_retries_and_a_retry_by_hand(node):
    @yr.task(retries=1, backoff=0.01)
    def moody():
        subprocess.run(["echo", str(tasks.current().number)], check=True)
        if tasks.current().number < 4:
            raise KeyError("not \x1b[2Jyet \udc80")
        return "now"

    run = moody.start()
    with pytest.raises(tasks.Failed, match=r"(?s)KeyError.*in moody"):
        run.result()
    assert "attempt 2" in node.yr("tasks", "show", run.id)
    assert run.id in node.yr("tasks", "list", "--state", "failed", "--search", "KeyError")
    node.yr("tasks", "retry", run.id)
    assert node.yr("tasks", "logs", "-f", run.id) == run.logs() == "1\n2\n3\n4\n"
    assert (run.result(), run.status().attempts) == ("now", 4)
    metrics = ask(node, "GET", "/metrics")[1]
    assert 'yr_tasks_failed_attempts_total{function="moody",outcome="failed",project="default"} 3' in metrics
    assert 'yr_tasks_queue_seconds_count{function="moody",project="default"} 1' in metrics


def test_text_of_users_does_not_steer_a_terminal(node):
    @yr.task(name="\x1b[2J")
    def rude():
        raise ValueError("\x1b[2J")

    run = rude.options(key="\x1b[2J").start()
    until(lambda: run.status().state == "failed")
    assert "\x1b" not in node.yr("tasks", "show", run.id) + node.yr("why", run.id) + node.yr("tasks", "list")


def test_steps_are_not_taken_again_after_a_crash():
    @yr.step
    def take(n):
        print("step", n)
        return n, tasks.current().number

    @yr.step
    async def later(n):
        return take(n)

    @yr.task
    async def walk():
        taken = [take(1), await later(2), take(3)]
        if tasks.current().number == 1:
            os.kill(os.getpid(), signal.SIGKILL)
        return [*taken, take(4)]

    run = walk.start()
    assert run.result() == [(1, 1), (2, 1), (3, 1), (4, 2)]
    assert run.logs() == "step 1\nstep 2\nstep 3\nstep 4\n"


def test_a_task_that_kills_workers_fails_alone():
    @yr.task(crashes=1)
    def poison(n):
        return os._exit(3) if n == 400 else n

    runs = poison.map(range(500))
    with pytest.raises(tasks.Failed):
        runs.pop(400).result()
    assert len(tasks.results(runs)) == 499


def test_a_child_from_its_parents_function_has_its_own_name_and_options():
    def work(is_parent):
        if not is_parent:
            raise ValueError("the child fails")
        child = yr.task(name="child of one function")(work).start(False)
        with pytest.raises(tasks.Failed):
            child.result(TIMEOUT)
        return child.status().name, child.status().attempts

    parent = yr.task(name="parent of one function", retries=2, backoff=0)(work)
    assert parent.start(True).result(TIMEOUT) == ("child of one function", 1)


def test_quick_tasks_do_not_wait_behind_a_slow_one():
    nap = yr.task(name="nap")(lambda seconds: time.sleep(seconds))
    runs = nap.map([0] * 400 + [3600] + [0] * 100)
    slow = runs.pop(400)
    tasks.results(runs, TIMEOUT)
    assert {status.attempts for status in tasks.search(name="nap", state="succeeded")} == {1}
    assert slow.cancel()


def test_progress_and_cancellation_with_children(node):
    @yr.task
    def parent():
        try:
            yield echo.options(delay=3600).start()
            time.sleep(3600)
        except tasks.Cancelled:
            print("tidied")

    run = parent.start()
    child = next(run.progress())
    assert "delayed until" in node.yr("why", child.id)
    with pytest.raises(yr.GetTimeoutError, match="yr why"):
        run.result(timeout=0)
    node.yr("tasks", "cancel", run.id)
    for one in (run, child):
        with pytest.raises(tasks.Cancelled):
            one.result()
    assert run.logs() == "tidied\n"
    assert [status.id for status in tasks.search(parent=run.id)] == [child.id]


def test_a_timeout_is_raised_and_who_ignores_it_is_killed():
    @yr.task(timeout=0.1, retries=1, backoff=0)
    def slow():
        time.sleep(3600)

    @yr.task(grace=0.1)
    def deaf():
        signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
        tasks.progress(os.getpid())
        time.sleep(3600)

    late, stubborn = slow.start(), deaf.start()
    pid = next(stubborn.progress())
    stubborn.cancel()
    with pytest.raises(tasks.TimedOut, match="attempt 2 was told to stop"):
        late.result()
    with pytest.raises(tasks.Cancelled, match="it was killed"):
        stubborn.result()
    assert not os.path.exists(f"/proc/{pid}")


def test_concurrency_and_priority(node, tmp_path):
    @yr.task(concurrency=1)
    def single():
        until((tmp_path / "go").exists)
        return time.monotonic_ns()

    first = single.start()
    until(lambda: first.status().state == "running")
    low, plain, high = (single.options(priority=p).start() for p in (-100, 0, 100))
    assert "concurrency" in high.status().reason
    metrics = ask(node, "GET", "/metrics")[1]
    assert 'yr_tasks_waiting{function="single",project="default"} 3\n' in metrics
    assert float(metrics.split('oldest_waiting_seconds{function="single",project="default"}')[1].split()[0]) > 0
    (tmp_path / "go").touch()
    times = tasks.results([first, high, plain, low])
    assert times == sorted(times)


def test_tasks_wait_for_more_tasks_and_calls_than_there_is_room_for():
    one = yr.invoke(lambda: 1)

    @yr.task
    def depth(n):
        return 1 + depth.start(n - 1).result() if n else yr.get(one.invoke())

    assert depth.start(6).result(TIMEOUT) == 7


def test_a_backlog_does_not_keep_other_functions_out(node):
    hog = yr.task(name="hog", project="hogs")(lambda _: time.sleep(0.1))
    hog.map(range(6000))
    until(lambda: len(list(tasks.search(name="hog", state="running"))) == 4)
    assert echo.start(1).result(TIMEOUT) == 1
    node.yr("tasks", "undeploy", "hogs")
    until(lambda: "hogs" not in node.yr("tasks", "projects"))
    assert hog.start(0).result() is None, "it declares itself again"


def test_large_values_and_their_limits():
    @yr.task
    def sized(data, n=0):
        return bytes(n) if n else len(data)

    shared = yr.put(bytes(3 << 20))
    assert tasks.results(sized.map([shared] * 3 + [bytes(2 << 20)])) == [3 << 20] * 3 + [2 << 20]
    assert tasks.results(sized.map([bytes(60_000)] * 20)) == [60_000] * 20
    assert [len(r) for r in tasks.results(sized.map("abc", [5 << 20] * 3))] == [5 << 20] * 3
    with pytest.raises(tasks.Failed, match="at most 8388608 fit"):
        sized.start("", 8 << 20).result()
    with pytest.raises(ValueError, match="at most 62914560 fit"):
        sized.start(bytes(60 << 20))
    with pytest.raises(ValueError, match="holds an ObjectRef"):
        sized.start([shared])

    loud = yr.task(name="loud")(lambda: print("x" * (5 << 20))).start()
    loud.result()
    assert loud.logs()[4 << 20 :] == "\nyr: the log of this attempt has reached 4 MiB; the rest is left out\n"


def test_a_schedule_runs_until_it_is_taken_away(node):
    yr.task(name="tick", cron="@every 1s")(lambda: 1).deploy()
    until(lambda: list(tasks.search(name="tick", state="succeeded")))
    assert "tick: @every 1s" in node.yr("tasks", "retain", "default", "--for", "48h")
    yr.task(name="tick")(lambda: 1).deploy()
    assert "tick" not in node.yr("tasks", "projects")


@pytest.mark.parametrize(
    ("option", "value"),
    [
        ("retries", 101),
        ("crashes", -1),
        ("concurrency", 1001),
        ("priority", 101),
        ("timeout", float("nan")),
        ("project", "p" * 65),
        ("cron", "often"),
        ("retries", "3"),
    ],
)
def test_a_bad_option_is_named(option, value):
    with pytest.raises(ValueError, match=option):
        yr.task(**{option: value})(len).start("")


def test_what_cannot_run_says_why():
    class Broken:
        def __reduce__(self):
            return __import__, ("no_such_module",)

    broken = Broken()
    with pytest.raises(tasks.Failed, match="no_such_module"):
        yr.task(lambda: broken).start().result()
    homeless = yr.task(resources={"unicorn": 1})(len).start("")
    until(lambda: "unicorn" in homeless.status().reason)
    assert homeless.cancel()
    for unknown in (lambda: tasks.find("nobody"), tasks.Run("inv-" + "0" * 32).result):
        with pytest.raises(tasks.NotFound):
            unknown()


def test_json_over_http_needs_the_token(node):
    echo.deploy()
    queue = json.loads(ask(node, "GET", "/yr/v1/tasks/functions?project=default&name=echo")[1])["queue"]
    start = {"queue": queue, "inputs": [base64.b64encode(b'[[], {"value": [1]}]').decode()]}
    assert ask(node, "POST", "/yr/v1/tasks", start, token=False)[0] == 401
    wait = {"ids": json.loads(ask(node, "POST", "/yr/v1/tasks", start)[1]), "seconds": 10}
    (ended,) = until(lambda: json.loads(ask(node, "POST", "/yr/v1/tasks/wait", wait)[1]))
    assert base64.b64decode(ended["output"]) == b"[1]"


def test_a_program_on_another_machine(node):
    program = f"""
import sys
sys.path.insert(0, {os.path.dirname(yr.__path__[0])!r})
import yr
yr.init(yr.Config(server_address={node.bus!r}, auth_token={node.token!r}, enable_tls=False, in_cluster=False))
run = yr.task(name="far")(lambda data: len(data)).start(bytes(1 << 20))
print(run.result(), run.result(30))
"""
    assert node.run(sys.executable, "-c", program) == "1048576 1048576\n"


def test_the_tasks_of_a_job_have_its_code_and_variables(node, tmp_path):
    (tmp_path / "main.py").write_text(
        "import os, yr\n"
        "word = yr.invoke(lambda: os.environ['WORD'])\n"
        "yr.init()\n"
        "print(yr.task(lambda: (os.path.exists('main.py'), yr.get(word.invoke()))).start().id)\n"
    )
    submit = ["job", "submit", "--log-dir-prefix", node.prefix, "--working-dir", tmp_path, "-e", "WORD=hi"]
    said = node.run(YR, *submit, "python main.py")
    assert tasks.Run(said[said.index("inv-") :][:36]).result(TIMEOUT) == (True, "hi")
