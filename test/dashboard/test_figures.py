"""The dashboard's figures on a large cluster. It takes minutes, so it runs only with YR_LONG=1; add -s to see them."""

from __future__ import annotations

import os
import re
import statistics
import subprocess
import time
from pathlib import Path

import pytest
import yr
from cluster import Cluster, visit
from node import until
from playwright.sync_api import Page, expect

INSTANCES, TASKS, BATCH = 10_000, 1_000_000, 10_000
WATCHED = 30  # seconds


def share_of_a_core(cluster: Cluster) -> float:
    """What the daemon spends on HTTP, by its profile. Its total is mostly the upkeep of the instances, and is noisy."""
    profile, url = cluster.prefix / "cpu.pprof", f"http://yr/debug/pprof/profile?seconds={WATCHED}"
    cluster.run("curl", "-sf", "--unix-socket", cluster.session()["api_socket"], "-o", profile, url)
    command = ["go", "tool", "pprof", "-top", "-unit=ms", "-nodefraction=0", "-focus=net/http", str(profile)]
    (milliseconds,) = re.findall(r"accounting for ([\d.]+)", subprocess.check_output(command, text=True))
    return float(milliseconds) / 1000 / WATCHED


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


@pytest.mark.long
@pytest.mark.skipif(not os.environ.get("YR_LONG"), reason="a benchmark of several minutes; YR_LONG=1 runs it")
@pytest.mark.timeout(3600)
def test_first_view_and_three_viewers(tab: Page, tmp_path: Path) -> None:
    cluster = Cluster(tmp_path)
    cluster.lead("large")

    def first_view() -> float:
        tab.reload()
        expect(tab.get_by_text("Nothing has failed in the last hour.")).to_be_visible()  # once every query is answered
        return float(tab.evaluate("Math.max(...performance.getEntriesByType('resource').map(r => r.responseEnd))"))

    try:
        with cluster.driver():
            instances = fill(cluster)
            cluster.log_in(tab)
            first = statistics.median(first_view() for _ in range(5))
            print(f"\n{len(instances)} instances: first view {first:.0f} ms")
            viewers, costs = [tab, tab.context.new_page(), tab.context.new_page()], []
            for view in ("", "instances"):
                for viewer in viewers:
                    viewer.goto(cluster.url)
                    visit(viewer, view)
                    expect(viewer.locator("tbody").first).to_be_visible()
                costs.append(share_of_a_core(cluster))
                print(f"three viewers of #/{view}: {costs[-1]:.2%} of a core")
            assert first < 1000 and max(costs) < 0.02
    finally:
        cluster.stop()
