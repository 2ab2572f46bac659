"""The pages of applications and schedules, and the overview's groups of failures."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from email.utils import formatdate

import pytest
from cluster import Cluster, confirm, shows, visit
from node import until
from playwright.sync_api import Page, Route, expect

PROJECT = """
[project]
name = "news"

[tool.yr]
modules = ["news"]
secrets = ["MAIL_KEY"]

[tool.yr.services.web]
entry = "news:web"
public = true

[tool.yr.schedules.leap-day]
task = "digest"
cron = "0 4 29 2 *"
args = ["subscribers"]

[tool.yr.triggers.mail]
stream = "addresses"
task = "digest"
"""
CODE = """
import dataclasses, os, time, yr
from yr import actors

@yr.task(name="digest", retries=0)
def digest(to):
    raise ConnectionError(f"mail {time.time_ns()} was refused")

@dataclasses.dataclass
class Read:
    articles: int = 0

class Reader(actors.Actor[Read]):
    def read(self) -> None:
        self.state.articles += 1

def web(environ, start_response):
    start_response("500 Error" if environ["PATH_INFO"] == "/broken" else "200 OK", [("Content-Type", "text/plain")])
    return [os.environ["EDITION"].encode()]
"""
SECRET = "not-for-any-page"


@pytest.fixture(scope="module")
def news(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    cluster, project = Cluster(tmp_path_factory.mktemp("news")), tmp_path_factory.mktemp("project")
    (project / "pyproject.toml").write_text(PROJECT)
    (project / "news.py").write_text(CODE)
    cluster.lead("a")
    try:
        cluster.yr("secrets", "set", f"MAIL_KEY={SECRET}", "--app", "news")
        for edition in ("morning", "evening"):
            cluster.yr("deploy", str(project), "-e", f"EDITION={edition}")
        yield cluster
    finally:
        cluster.stop()


def act(page: Page, label: str) -> None:
    page.get_by_role("button", name=label).click()
    confirm(page, label)


def screenshot(page: Page, name: str) -> None:
    if directory := os.environ.get("YR_SCREENSHOTS"):
        page.screenshot(path=f"{directory}/{name}.png")


def test_an_application_shows_its_parts_and_is_rolled_back(tab: Page, news: Cluster) -> None:
    news.log_in(tab)
    visit(tab, "applications")
    shows(tab, "ready")
    screenshot(tab, "applications")
    tab.get_by_role("link", name="news", exact=True).click()
    act(tab, "Roll back")
    shows(tab, "rollback to release 1", "MAIL_KEY", "0 4 29 2 *", "subscribers", "stream addresses", "Dead letters")
    assert SECRET not in tab.content()
    screenshot(tab, "application")
    with tab.context.expect_page() as opened:
        tab.get_by_role("link", name="http://").click()
    expect(opened.value.locator("body")).to_have_text("morning")
    tab.get_by_role("link", name="Reader").click()
    expect(tab.get_by_role("heading", level=1)).to_have_text("news.Reader")


def test_a_schedule_is_controlled_and_its_failures_form_one_row(tab: Page, news: Cluster) -> None:
    news.log_in(tab)
    visit(tab, "schedules")
    for runs in (1, 2, 3):
        act(tab, "Run now")
        until(lambda: len(news.get("/yr/v1/tasks?state=failed")["items"] or ()) == runs)  # noqa: B023
    for label, paused in (("Pause", True), ("Resume", False)):
        act(tab, label)
        assert news.get("/yr/v1/tasks/schedules")[0]["paused"] == paused
    screenshot(tab, "schedules")
    act(tab, "Delete")
    shows(tab, "No schedules")

    visit(tab, "")
    failures = tab.get_by_role("region", name="Failed").get_by_role("row").filter(has_text="was refused")
    expect(failures).to_contain_text("\N{MULTIPLICATION SIGN}3")
    screenshot(tab, "grouped")

    def two_hours_later(route: Route) -> None:  # the page follows the daemon's clock
        response = route.fetch()
        route.fulfill(response=response, headers={"Date": formatdate(time.time() + 7200, usegmt=True)})

    tab.route("**/yr/v1/**", two_hours_later)
    shows(tab, "Nothing has failed in the last hour.")
    tab.unroute_all(behavior="ignoreErrors")


def test_an_application_whose_requests_fail_is_degraded(tab: Page, news: Cluster) -> None:
    url = news.get("/yr/v1/applications/news")["release"]["services"][0]["url"]
    assert [tab.request.get(url + "broken").status for _ in range(3)] == [500] * 3
    news.log_in(tab)
    visit(tab, "applications/default/news")
    shows(tab, "degraded", "requests have failed in the last 5 minutes")


def test_an_application_shows_traffic_logs_and_refused_releases(tab: Page, news: Cluster, tmp_path) -> None:
    project = '[tool.yr]\nname = "kiosk"\nbuild = "echo made $((6 * 7)) with $KEY"\nservices.web.entry = "web:handle"'
    (tmp_path / "pyproject.toml").write_text(project)
    (tmp_path / "web.py").write_text("def handle(event, context): print('a paper was sold', flush=True)")
    news.yr("deploy", str(tmp_path), "-e", f"KEY={SECRET}")
    news.yr("invoke", "kiosk/web")
    (tmp_path / "requirements.txt").write_text("--no-index\nno-such-package")
    with pytest.raises(Exception, match=r"no-such-package|exit status 1"):
        news.yr("deploy", str(tmp_path))
    news.log_in(tab)
    visit(tab, "applications/default/kiosk")
    shows(tab, "Requests per second", "a paper was sold", "install the packages")
    tab.locator("summary", has_text="build: echo").click()
    shows(tab, "made 42 with ${KEY}")
    assert SECRET not in tab.content()
    screenshot(tab, "activity")
    visit(tab, "")
    shows(tab, "instance of application kiosk")
