"""Tasks that share workers although their options differ."""

import os

import pytest
from node import until

from . import call, only_yr, ray, strategies

pytestmark = [only_yr, pytest.mark.usefixtures("node")]

MB = 1 << 20


def test_one_worker_runs_them_and_reserves_what_each_asks_for():
    def describe():
        return os.getpid(), ray.get_runtime_context().get_assigned_resources()["memory"]

    sizes = [5 * MB, 300 * MB, 7 * MB + 1, 100 * MB]
    pids, assigned = zip(*(ray.get(call.options(memory=size).remote(describe)) for size in sizes))
    assert (len(set(pids)), list(assigned)) == (1, sizes)

    running = call.options(memory=200 * MB).remote(until, bool)
    until(lambda: round((ray.cluster_resources()["memory"] - ray.available_resources()["memory"]) / MB) == 200)
    ray.cancel(running)


def test_waiting_tasks_get_the_workers_of_finished_ones():
    pids = ray.get([call.options(memory=size * MB).remote(os.getpid) for size in range(1, 41)])
    assert len(set(pids)) <= 20


@pytest.mark.parametrize(("origin", "shares"), [("ray.data._internal.shuffle", True), ("program", False)])
def test_the_reducers_of_ray_data_have_the_environment_of_its_mappers(origin, shares):
    def reduce():
        return os.environ["POLARS_MAX_THREADS"], ray.get_runtime_context().runtime_env

    reduce.__module__ = origin
    threads, env = ray.get(ray.remote(runtime_env={"env_vars": {"POLARS_MAX_THREADS": "1"}})(reduce).remote())
    assert threads == "1"
    assert (env == ray.get_runtime_context().runtime_env) == shares


def test_a_preference_for_the_only_node_needs_no_other_worker():
    task = call.options(resources={"ssd": 2})  # so that there is only one worker
    here = strategies.NodeAffinitySchedulingStrategy(ray.get_runtime_context().get_node_id(), soft=True)
    assert ray.get(task.remote(os.getpid)) == ray.get(task.options(scheduling_strategy=here).remote(os.getpid))
