"""The dashboard's figures on a large cluster. It takes minutes, so it runs only with YR_LONG=1; add -s to see them."""

from __future__ import annotations

import os
import statistics
import time
from pathlib import Path

import pytest
import yr
from cluster import Cluster, visit
from node import until
from playwright.sync_api import Page, expect

INSTANCES, TASKS, BATCH = 10_000, 1_000_000, 10_000
WATCHED = 40  # seconds


def cpu_seconds(pid: int) -> float:
    user, system = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


def fill(cluster: Cluster) -> list[object]:
    """The instances wait for their argument, since a small machine cannot run that many processes."""

    @yr.task(name="nothing")
    def nothing(number: int) -> None: ...

    @yr.instance
    class Idle:
        def __init__(self, argument: None) -> None: ...

    @yr.invoke
    def never() -> None:
        time.sleep(3600)

    for _ in range(TASKS // BATCH):
        yr.tasks.results(nothing.map(range(BATCH)))
    argument = never.invoke()
    instances = [Idle.invoke(argument) for _ in range(INSTANCES)]
    until(lambda: sum(cluster.get("/yr/v1/overview")["instances"].values()) >= INSTANCES)
    return instances


@pytest.mark.skipif(not os.environ.get("YR_LONG"), reason="a benchmark of several minutes; YR_LONG=1 runs it")
@pytest.mark.timeout(3600)
def test_first_view_and_three_viewers(tab: Page, tmp_path: Path) -> None:
    cluster = Cluster(tmp_path)
    cluster.lead("large")
    daemon = cluster.session()["components"]["function_proxy"]["pid"]

    def share_of_a_core() -> float:
        before = cpu_seconds(daemon)
        time.sleep(WATCHED)
        return (cpu_seconds(daemon) - before) / WATCHED

    def first_view() -> float:
        tab.reload()
        expect(tab.get_by_text("Nothing has failed.")).to_be_visible()  # once every query is answered
        return float(tab.evaluate("Math.max(...performance.getEntriesByType('resource').map(r => r.responseEnd))"))

    try:
        with cluster.program():
            instances = fill(cluster)
            time.sleep(WATCHED)  # the records are compacted
            idle = share_of_a_core()
            cluster.log_in(tab)
            first = statistics.median(first_view() for _ in range(5))
            print(f"\n{len(instances)} instances: first view {first:.0f} ms; without viewers {idle:.2%} of a core")
            viewers, costs = [tab, tab.context.new_page(), tab.context.new_page()], []
            for view in ("", "instances"):
                for viewer in viewers:
                    viewer.goto(cluster.url)
                    visit(viewer, view)
                    expect(viewer.locator("tbody").first).to_be_visible()
                costs.append(share_of_a_core() - idle)
                print(f"three viewers of #/{view}: {costs[-1]:.2%} more")
            assert first < 1000 and max(costs) < 0.02
    finally:
        cluster.yr("stop")
