"""Tasks that wait without a worker, groups, and versions that keep their code."""

import asyncio
import contextlib
import datetime
import shutil
import sys
import time

import pytest
import yr
from node import ROOT, TIMEOUT, until
from yr import tasks

pytestmark = pytest.mark.usefixtures("node")


@yr.task
def host(body, *args):
    return body(*args)


@yr.task(name="leaf")
def leaf(n):
    return n + tasks.wait_for("go")


def asleep(run):
    return until(lambda: "sleeps" in (reason := run.status().reason) and reason)


def test_sleeps_are_one_attempt_with_one_log():
    now = yr.step(time.time)

    def body():
        begun = now()
        for n in range(3):
            print("round", n)
            tasks.sleep(0.25)
        return now() - begun

    run = host.start(body)
    assert run.result(TIMEOUT) >= 0.75
    assert (run.status().attempts, run.logs()) == (1, "round 0\nround 1\nround 2\n")


def test_more_tasks_sleep_than_there_are_workers():
    nap = yr.task(name="long nap", project="naps")(lambda _: tasks.sleep(datetime.timedelta(days=30)))
    runs = nap.map(range(300))
    until(lambda: sum("sleeps" in one.reason for one in tasks.search(project="naps", state="waiting")) == len(runs))
    assert not list(tasks.search(project="naps", state="running"))


def test_events_come_before_and_after_the_wait_in_their_order(node):
    run = host.options(delay=0.3).start(lambda: [tasks.wait_for(name) for name in ("a", "b", "a", "a")])
    run.send("a", {1})
    run.send("a", 2)
    assert 'event "b"' in asleep(run)
    assert "no JSON" in node.yr("tasks", "send", run.id, "b", "yes", status=1)
    node.yr("tasks", "send", run.id, "b", '{"by": "ada"}')
    node.yr("tasks", "send", run.id, "a")
    assert run.result(TIMEOUT) == [{1}, {"by": "ada"}, 2, None]
    with pytest.raises(tasks.TaskError, match="has ended"):
        run.send("a")
    with pytest.raises(ValueError, match="at most 1048576 fit"):
        run.send("a", bytes(1 << 20))


def test_a_timeout_stays_one_when_the_event_comes_later():
    def body():
        try:
            said = tasks.wait_for("late", timeout=0.2)
        except TimeoutError:
            said = "nothing"
        return said, tasks.wait_for("end"), tasks.wait_for("late")

    run = host.start(body)
    until(lambda: '"end"' in run.status().reason)
    run.send("late", 1)
    run.send("end", 2)
    assert run.result(TIMEOUT) == ("nothing", 2, 1)


def test_a_parent_waits_for_its_children_without_a_worker():
    run = host.start(lambda: sum(tasks.join(leaf.map(range(20)))))
    assert "20 of the tasks" in asleep(run)
    for child in tasks.search(parent=run.id):
        tasks.Run(child.id).send("go", 1)
    assert run.result(TIMEOUT) == 210


def test_a_coroutine_sleeps_only_when_all_its_branches_do():
    async def helper(log):
        await asyncio.sleep(0.3)
        log.append((await leaf.start_async(1)).id)
        return await tasks.join([tasks.Run(log[0])])

    async def body():
        return await asyncio.gather(tasks.wait_for("a"), helper([]), tasks.sleep(0.2), return_exceptions=True)

    run = host.start(body)
    asleep(run)
    (child,) = tasks.search(parent=run.id)
    run.send("a", "said")
    tasks.Run(child.id).send("go", 1)
    assert run.result(TIMEOUT) == ["said", [2], None]


def test_a_timeout_of_asyncio_is_not_slept_through():
    async def body():
        try:
            await asyncio.wait_for(tasks.wait_for("never"), 0.3)
        except asyncio.TimeoutError:
            return "late"

    assert host.start(body).result(TIMEOUT) == "late"


def test_a_wait_that_is_not_awaited_is_an_error():
    async def body():
        tasks.sleep(5)

    with pytest.raises(tasks.Failed, match=r"must be awaited.*sleep\(5\)"):
        host.start(body).result(TIMEOUT)
    with pytest.raises(ValueError, match="only a task"):
        tasks.wait_for("a")
    with pytest.raises(ValueError, match="ten years"):
        tasks.sleep(float("nan"))


def test_a_task_that_catches_everything_in_a_loop_does_not_hang():
    @yr.task(crashes=0)
    def stubborn():
        while True:
            with contextlib.suppress(BaseException):
                tasks.sleep(5)

    run = stubborn.start()
    with pytest.raises(tasks.Failed):
        run.result(TIMEOUT)
    assert "catches BaseException" in run.logs()


def test_a_group_has_one_at_a_time_and_others_go_on():
    one, two, three = leaf.options(group="ada").map(range(3))
    other = leaf.options(group="grace").start(9)
    for run in (two, three, other):
        run.send("go", 0)
    assert other.result(TIMEOUT) == 9
    asleep(one)
    assert 'turn in group "ada"' in three.status().reason
    assert two.cancel()
    one.send("go", 0)
    assert tasks.results([one, three], TIMEOUT) == [0, 2]


def test_a_rate_spaces_the_beginnings_of_a_group(node):
    paced = yr.task(name="paced", group_rate=20, group_concurrency=9)(lambda _: time.time())
    begun = time.time()
    assert max(tasks.results(paced.options(group="api").map(range(8)), TIMEOUT)) - begun >= 7 / 20


SHOP = """
import yr

@yr.task
def rate():
    return {0}

@yr.task
def bill():
    yr.tasks.wait_for("go")
    from prices import cents
    return cents.NOW, rate.start().result()
"""


def program(node, folder, text):
    (folder / "main.py").write_text(f"import sys\nsys.path.append({str(ROOT / 'sdk/python')!r})\n{text}")
    return node.run(sys.executable, "-B", folder / "main.py")


def test_a_waiting_task_keeps_its_code_and_new_starts_get_the_new(node, tmp_path):
    def release(cents):
        (tmp_path / "app" / "prices").mkdir(parents=True)
        (tmp_path / "app" / "prices" / "cents.py").write_text(f"NOW = {cents}")
        (tmp_path / "app" / "shop.py").write_text(SHOP.format(cents))
        program(node, tmp_path / "app", "import yr, shop\nyr.init()\nshop.rate.deploy()\nshop.bill.deploy()")
        shutil.rmtree(tmp_path / "app")

    release(1)
    bill = tasks.find("bill")
    asleep(old := bill.start())
    release(2)
    new = bill.start()
    for run, cents in ((new, 2), (old, 1)):
        run.send("go")
        assert run.result(TIMEOUT) == (cents, cents)
    assert tasks.find("rate").start().result(TIMEOUT) == 2


def test_functions_of_one_name_in_two_modules_share_no_key_or_schedule(node, tmp_path):
    for name in ("billing", "shipping"):
        (tmp_path / f"{name}.py").write_text(f"import yr\n@yr.task(cron='@yearly')\ndef process(): return {name!r}")
    for order in ("billing, shipping", "shipping, billing"):
        program(node, tmp_path, f"import yr, {order}\nyr.init()\nfor m in {order}: m.process.deploy()")
    runs = [tasks.find(f"{name}.process").options(key="7").start() for name in ("billing", "shipping")]
    assert tasks.results(runs, TIMEOUT) == ["billing", "shipping"]
    assert node.yr("tasks", "projects").count("process: @yearly") == 2


DJANGO = {
    "site_/settings.py": "INSTALLED_APPS = ['shop']\n"
    "DATABASES = {'default': {'ENGINE': 'django.db.backends.sqlite3', 'NAME': __file__ + '.db'}}",
    "shop/__init__.py": "",
    "shop/models.py": "from django.db import models\nclass Order(models.Model):\n    cents = models.IntegerField()",
    "shop/tasks.py": "import yr\nfrom .models import Order\n"
    "@yr.task\ndef double(order):\n    Order.objects.filter(pk=order.pk).update(cents=2 * order.cents)",
}


def test_the_tasks_of_a_django_project(node, tmp_path):
    for name, text in DJANGO.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    main = """
import os, django, yr
os.environ["DJANGO_SETTINGS_MODULE"] = "site_.settings"
django.setup()
from django.core.management import call_command
from shop import models, tasks
call_command("migrate", run_syncdb=True, verbosity=0)
yr.init()
tasks.double.start(models.Order.objects.create(cents=4)).result()
print(models.Order.objects.get().cents)
"""
    assert program(node, tmp_path, main) == "8\n"
