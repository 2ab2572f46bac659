import contextlib
import os
import pickle
import subprocess
import sys
import unittest
from collections.abc import Container
from typing import Any, Callable

import pytest
import yr
from asgiref.sync import async_to_sync
from django.core.management import call_command
from django.db import connection, connections, transaction
from django.http import HttpResponse
from django.test import Client, TestCase
from django.urls import path
from yr._workloads.tasks.handles import task as task_module

from . import work
from .models import Order
from .work import read

APPLICATION = os.environ["YR_APPLICATION"]
COMMITTED = "the transaction has committed"


def prepare() -> None:
    call_command("migrate", run_syncdb=True, verbosity=0)
    Order.objects.all().delete()
    yr.init()


def started() -> int:
    return len(list(yr.tasks.search(name="read")))


def refused(text: str) -> Any:
    return pytest.raises(yr.tasks.TaskError, match=text)


def start_in_every_way() -> list[Any]:
    pk = Order.objects.create().pk
    with_event = read.options(key=str(pk)).send_or_start("go", args=(pk, True))
    return [read.start(pk), *read.map([pk, pk]), async_to_sync(read.start_async)(pk), with_event]


def view(request: Any) -> HttpResponse:
    request.runs = start_in_every_way()
    transaction.set_rollback("fail" in request.GET)
    return HttpResponse()


urlpatterns = [path("", view)]


def starts() -> None:
    before = started()
    with transaction.atomic():
        runs = start_in_every_way()
        with transaction.atomic():
            dropped = start_in_every_way()
            transaction.set_rollback(True)
        with transaction.atomic(using="other"):
            runs += start_in_every_way()
        for use in yr.tasks.Run.result, yr.tasks.Run.cancel, pickle.dumps:
            with refused("starts when the transaction commits"):
                use(runs[-1])
        assert started() == before
    with transaction.atomic(using="other"), transaction.atomic():
        dropped += start_in_every_way()
        transaction.set_rollback(True, using="other")
    runs += Client().get("/").wsgi_request.runs
    dropped += Client().get("/?fail").wsgi_request.runs
    assert yr.tasks.results(pickle.loads(pickle.dumps(runs))) == [1] * 15
    assert started() == before + 15
    for run in dropped:
        with refused("rolled back"):
            run.result()
    with transaction.atomic(), refused("DoesNotExist"):
        read.options(on_commit=False).start(Order.objects.create().pk).result()
    with refused("was rolled back, because"), transaction.atomic():
        run = read.options(priority=1000).start(Order.objects.create(cents=9).pk)
    assert not Order.objects.filter(cents=9).exists()
    with refused("priority"):
        run.result()
    with refused("has committed, but.*standby"), transaction.atomic():
        work.size.options(key="k" * 10_000).start("")
    for run in yr.tasks.search(project=APPLICATION, name="size", state="waiting"):
        yr.tasks.Run(run.id).cancel()


def without_standby() -> None:
    with refused("has committed, but.*start these tasks again"), transaction.atomic():
        run = read.options(priority=1000).start(Order.objects.create(cents=9).pk)
    assert Order.objects.filter(cents=9).exists()
    with refused("priority"):
        run.result()


def old_defaults() -> None:
    with transaction.atomic():
        pk = Order.objects.create().pk
        at_commit = read.options(on_commit=True).start(pk)
        with refused("DoesNotExist"):
            read.start(pk).result()
    assert at_commit.result() == 1
    run = work.creates.start()
    run.result()
    assert "RepeatedWrite" in run.status().warnings[0]


def in_tasks() -> None:
    before = started()
    assert work.parent.start(Order.objects.create().pk).result() == [1, 5, 1]
    assert started() == before + 3


def in_test_case() -> None:
    pk = Order.objects.create().pk  # a simulated task has its own connection

    class Orders(TestCase):
        def runTest(self) -> None:
            with yr.testing.Simulator():
                assert read.start(pk).result() == 1
                with self.captureOnCommitCallbacks(execute=True), transaction.atomic():
                    run = read.start(pk)
                    with refused("captureOnCommitCallbacks"):
                        run.result()
                assert run.result() == 1

    assert unittest.TextTestRunner().run(unittest.TestSuite([Orders()])).wasSuccessful()


def replays() -> None:
    large, _, _ = (Order.objects.create(cents=cents) for cents in (100, 2, 3))
    same_row, other_row, creates = work.doubles.start(large.pk), work.doubles_the_smallest.start(), work.creates.start()
    assert same_row.result() == [200, 400, 800]
    assert Order.objects.get(pk=large.pk).cents == 800
    with refused("StepMismatch"):
        other_row.result()
    with refused('RepeatedWrite: the task runs INSERT INTO "shop_order" outside of a step, at work.py'):
        creates.result()
    assert Order.objects.filter(cents=77).count() == 1


def drop_connections() -> None:
    others = "from pg_stat_activity where datname = 'postgres' and pid <> pg_backend_pid()"
    connection.cursor().execute(f"select pg_terminate_backend(pid, 60000) {others}")


def lost_actor() -> None:
    for _ in range(3):
        assert work.Counter.named("one").count() == 0
        drop_connections()


def recovers(count: Any) -> None:
    assert count() == 0
    drop_connections()
    with contextlib.suppress(Exception):  # this query finds the connection broken
        count()
    assert count() == 0


def lost_others() -> None:
    recovers(work.Counter.named("one").count_async)
    recovers(lambda: work.count_on_shared_loop.start().result())
    work.checks_an_instance.start().result()


def new_runs(known: Container[str] = ()) -> list[Any]:
    return [yr.tasks.Run(one.id) for one in yr.tasks.search(project=APPLICATION) if one.id not in known]


def new_results(action: Callable[[], None]) -> list[str]:
    """Return the sorted results and errors of the runs that an action and its standbys start."""
    known, results = {run.id for run in new_runs()}, []
    action()
    while new := new_runs(known):
        known.update(run.id for run in new)
        for run in new:
            try:
                results.append(str(run.result()).partition(", and has started")[0])
            except yr.tasks.Failed as e:
                results.append(str(e).splitlines()[0])
    return sorted(results)


def die(moment: str, database: str) -> None:
    """Start tasks in a transaction, and end the process just before or after the commit."""
    task_module._STANDBY_DELAY = 0
    if moment == "before":
        connections[database]._commit = lambda: os._exit(0)
    with transaction.atomic(using=database):
        transaction.on_commit(lambda: os._exit(0), using=database)
        start_in_every_way()
        work.size.start("x" * 100_000)
        with transaction.atomic(using=database):
            start_in_every_way()
            transaction.set_rollback(True, using=database)
    raise AssertionError("the process has outlived the commit")


def results_after_death(moment: str, database: str = "default") -> list[str]:
    program = f"import django, yr; django.setup(); yr.init(); import shop.checks as c; c.die({moment!r}, {database!r})"
    return new_results(lambda: subprocess.run([sys.executable, "-c", program], check=True))


def dies_after_the_commit() -> None:
    assert results_after_death("after") == ["1"] * 5 + ["100000"] + [COMMITTED] * 5


def dies_before_the_commit() -> None:
    assert results_after_death("before") == ["the transaction was rolled back, so nothing has started"] * 5


def dies_with_sqlite() -> None:
    print(*results_after_death("after", "lite"), sep="\n")


def is_overtaken_by_standbys() -> None:
    """The standbys make the starts first, and the process then gets the same runs."""
    task_module._STANDBY_DELAY, known = 0, {run.id for run in new_runs()}

    def start() -> None:
        with transaction.atomic():
            transaction.on_commit(lambda: [run.result() for run in new_runs(known)])
            runs = start_in_every_way()
        assert yr.tasks.results(runs) == [1] * 5

    assert new_results(start) == ["1"] * 5 + [COMMITTED] * 4
