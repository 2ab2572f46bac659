"""The task for Celery. It is acknowledged when it has run, so that it would outlive its worker."""

import os

from celery import Celery

app = Celery(broker=os.environ["BENCH_REDIS"], backend=os.environ["BENCH_REDIS"])
app.conf.update(task_acks_late=True, worker_prefetch_multiplier=0)


@app.task(name="echo", shared=False)
def echo(n):
    return n
