"""Metrics: what functions and instances report is on the page of their node, ``GET /metrics``."""

from __future__ import annotations

import http.client
import os
import re
import socket
import time

import pytest
import yr

pytestmark = pytest.mark.usefixtures("driver")


class Page:
    """The metrics of all nodes, one behind the other."""

    def __init__(self, cluster):
        self._sockets = [node.session()["api_socket"] for node in cluster.nodes]

    def read(self):
        """Return the text."""
        text = ""
        for path in self._sockets:
            connection = http.client.HTTPConnection("yr")
            try:
                connection.sock = socket.socket(socket.AF_UNIX)
                connection.sock.connect(path)
                connection.request("GET", "/metrics")
                response = connection.getresponse()
                text += response.read().decode()
                assert response.status == 200, text
            except (OSError, http.client.HTTPException):  # this daemon is being restarted
                continue
            finally:
                connection.close()
        return text

    def shows(self, *patterns):
        """Wait until there is a line for each pattern; return the text."""
        end = time.monotonic() + 60
        while True:
            text = self.read()
            missing = [p for p in patterns if not re.search(f"^{p}$", text, re.M)]
            if not missing:
                return text
            assert time.monotonic() < end, f"{missing} are missing in {re.findall('^user.*|^t_.*', text, re.M)}"
            time.sleep(0.05)


@pytest.fixture
def page(cluster):
    """What Prometheus would read."""
    return Page(cluster)


def test_every_kind_is_shown(page):
    counted = yr.UInt64Counter("t_calls", "calls", "", {"model": "small"})  # made in the driver, used elsewhere

    @yr.invoke
    def report():
        for _ in range(1000):
            counted.increase(1)
        assert counted.get_value() == 1000
        yr.DoubleCounter("t_cost", "cost", "s", {"model": "small"}).increase(0.25)
        yr.Gauge("t_temperature", "degrees", "C").set(21.5)
        depth = yr.CustomGauge("t_depth", "queue depth")
        depth.set(7)
        depth.dec(2)
        yr.CustomCounter("t_tokens", "tokens").inc(3)
        seconds = yr.Histogram("t_seconds", "latency", "s", {}, [0.1, 1])
        for value in (0.05, 0.5, 0.6, 5):
            seconds.record(value)
        alarm = yr.Alarm("t_alarm", "disks")
        alarm.set(yr.AlarmInfo("disk", yr.AlarmSeverity.MINOR, "sda", "90 %"))
        alarm.set(yr.AlarmInfo("disk", yr.AlarmSeverity.MAJOR, "sda", "97 %"))
        return os.environ["INSTANCE_ID"], os.environ["YR_JOB_ID"]

    instance, job = yr.get(report.invoke())
    who = f'instance_id="{instance}",job_id="{job}"'
    text = page.shows(
        f't_calls{{{who},model="small"}} 1000',
        f't_cost{{{who},model="small"}} 0.25',
        f"t_temperature{{{who}}} 21.5",
        f"t_depth{{{who}}} 5",
        f"t_tokens{{{who}}} 3",
        f't_seconds_bucket{{{who},le="0.1"}} 1',
        f't_seconds_bucket{{{who},le="1"}} 3',
        f't_seconds_bucket{{{who},le="\\+Inf"}} 4',
        f't_alarm{{alarm_name="disk",cause="97 %",{who},location_info="sda"}} 3',
        "# HELP t_temperature degrees \\(C\\)",
        "# TYPE t_calls counter",
    )
    assert "90 %" not in text, "an alarm that was raised again is replaced"


def test_names_that_are_taken_break_nothing(page):
    @yr.invoke
    def report():
        yr.Gauge("yr_node_workers", "mine", "", {"job_id": "my own"}).set(1)
        yr.Gauge("t_both", "as a gauge").set(2)
        yr.CustomCounter("t_both", "as a counter").inc(3)

    yr.get(report.invoke())
    page.shows('user_yr_node_workers{exported_job_id="my own",.*} 1', "t_both{.*} 3", "t_both_gauge{.*} 2")


def test_a_restarted_daemon_is_told_again(page, cluster):
    @yr.instance
    class Reporter:
        def report(self):
            yr.Gauge("t_kept", "told once").set(4)

    reporter = Reporter.invoke()
    yr.get(reporter.report.invoke())
    page.shows("t_kept{.*} 4")
    for node in cluster.nodes:
        node.crash()
    page.shows("t_kept{.*} 4")


def test_a_driver_cannot_report():
    for call in (
        lambda: yr.Gauge("a", "").set(1),
        lambda: yr.UInt64Counter("a", "", "", {}).increase(1),
        lambda: yr.DoubleCounter("a", "", "", {}).get_value(),
        lambda: yr.CustomGauge("a", "").inc(1),
        lambda: yr.CustomCounter("a", "").inc(),
        lambda: yr.Histogram("a", "", "", {}).record(1),
        lambda: yr.Alarm("a", "").set(yr.AlarmInfo("x")),
    ):
        with pytest.raises(ValueError, match="not support in driver"):
            call()
