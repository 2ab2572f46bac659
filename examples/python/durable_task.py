"""A durable task: it goes on where it was, also after `yr stop` and `yr start`

python durable_task.py --leave      # starts it, and ends when it is under way
python durable_task.py              # finds it by its key, or starts it, and waits
"""

import sys
import time

import yr


@yr.step
def pay():
    return f"paid in attempt {yr.tasks.current().number}"


@yr.step
def pack(box):
    time.sleep(0.5)
    print(f"packed {box} of 3")


@yr.task(retries=3)
def ship(order):
    receipt = pay()
    yr.tasks.progress(receipt)
    for box in (1, 2, 3):
        pack(box)
    return f"order {order}: {receipt}, sent in attempt {yr.tasks.current().number}"


yr.init(edition="0.6")
run = ship.options(key="order 7").start(7)
if "--leave" in sys.argv:
    print(run.id, next(run.progress(), "has ended"))
else:
    result = run.result()
    print(run.logs() + result)
