import contextlib
import os
import pickle
import unittest
from typing import Any

import pytest
import yr
from asgiref.sync import async_to_sync
from django.core.management import call_command
from django.db import connection, transaction
from django.http import HttpResponse
from django.test import Client, TestCase
from django.urls import path

from . import work
from .models import Order
from .work import read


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
    with refused("has committed, but"), transaction.atomic():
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


def dies_at_the_commit() -> None:
    with transaction.atomic():
        transaction.on_commit(lambda: os._exit(0))
        read.start(Order.objects.create(cents=77).pk)
    raise AssertionError("the process has outlived the commit")


def count_starts() -> None:
    print(started())
