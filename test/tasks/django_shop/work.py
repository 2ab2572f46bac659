from typing import Any

import yr
from django.db import transaction
from yr import actors

from .models import Order


@yr.task
def read(pk: int, takes_event: bool = False) -> int:
    if takes_event:
        yr.tasks.wait_for("go")
    return Order.objects.get(pk=pk).cents


@yr.step
def double(order: Order) -> int:
    order.cents *= 2
    order.save()
    return order.cents


@yr.step
def double_and_sleep(pk: int) -> int:
    cents = double(Order.objects.get(pk=pk))
    yr.tasks.sleep(1)
    return cents


@yr.task
def doubles(pk: int) -> list[int]:
    order = Order.objects.get(pk=pk)
    return [double(order), double(order), double_and_sleep(pk)]


@yr.task
def doubles_the_smallest() -> None:
    double(Order.objects.earliest("cents"))
    yr.tasks.sleep(1)


@yr.task(strict=True)
def creates() -> None:
    Order.objects.create(cents=77)
    yr.tasks.sleep(1)


@yr.step
def order_and_start() -> Any:
    with transaction.atomic():
        return read.start(Order.objects.create(cents=5).pk)


@yr.tasks.transaction("postgresql://yr@/postgres")
def start_in_database_step(db: Any, pk: int) -> Any:
    return read.start(pk)


@yr.task
def parent(pk: int) -> list[int]:
    with transaction.atomic():
        run = read.start(pk)
    runs = [run, order_and_start(), start_in_database_step(pk)]
    yr.tasks.sleep(1)
    return yr.tasks.results(runs)


@yr.task(worker_concurrency=2)
async def count_on_shared_loop() -> int:
    return await Order.objects.acount()


@yr.task(worker_concurrency=2)
async def size(data: str) -> int:
    return len(data)


class Counter(actors.Actor[dict]):
    def count(self) -> int:
        return Order.objects.count() + Order.objects.using("other").count()

    async def count_async(self) -> int:
        return await Order.objects.acount()


@yr.instance
class Reader:
    def count(self) -> int:
        return Order.objects.count()


@yr.task
def checks_an_instance() -> None:
    from .checks import recovers

    reader = Reader.invoke()
    recovers(lambda: yr.get(reader.count.invoke()))
