"""The manual's site in a browser: what its search finds first, and where old addresses lead."""

import re

import pytest
from node import ROOT

pytest.importorskip("playwright", reason="Playwright is not installed; type `scripts/setup.sh browser`")

from playwright.sync_api import expect

SITE = ROOT / "build" / "docs" / "site"
pytestmark = pytest.mark.skipif(not SITE.exists(), reason="the manual's site is not built; type `make docs`")


@pytest.mark.parametrize(
    "question, page, answer",
    [
        ("Will this key survive a reboot?", "datasystem", "DURABLE"),
        ("How do I run Java on two machines?", "java", "--join"),
        ("Why does my task wait?", "tasks", "yr why"),
        ("How do I install pip packages for a function?", "environments", "runtime_env"),
        ("How do I roll back a release?", "releases", "yr apps rollback"),
        ("How do I give a password to my code?", "releases", "yr secrets"),
        ("How do I use a GPU?", "placement", "--gpus"),
        ("How do I restore a backup?", "disaster-recovery", "yr restore"),
        ("Where are the logs?", "monitoring", "yr logs"),
        ("How do I add a machine to the cluster?", "nodes", "--join"),
        ("How do I give a team four GPUs?", "security", "max_gpus=4"),
        ("Why does my service answer 503?", "services", "150430"),
        ("How large must the masters' disks be?", "production", "three times"),
        ("What fails when a certificate expires?", "security", "yr cert renew"),
    ],
)
def test_the_first_page_found_has_the_answer(tab, question, page, answer):
    tab.goto((SITE / "index.html").as_uri())
    tab.get_by_role("button", name="Search").first.click()
    tab.get_by_placeholder("Search").fill(question)
    tab.get_by_role("listbox", name="Search results").get_by_role("option").first.click()
    expect(tab).to_have_url(re.compile(rf"/site/{page}\.html"))
    expect(tab.locator("article")).to_contain_text(answer)


@pytest.mark.parametrize(
    "old, new",
    [
        ("https.html", "production.html#serve-a-domain-over-https"),
        ("https.html#limits", "production.html#limits-of-https"),
        ("wire.html", "source/pkg/wire/PROTOCOL.html"),
        ("upgrading.html#from-040", "source/CHANGELOG.html#"),
    ],
)
def test_an_old_address_leads_to_the_new_one(tab, old, new):
    tab.goto(f"{SITE.as_uri()}/{old}", wait_until="commit")
    expect(tab).to_have_url(re.compile(re.escape(f"{SITE.as_uri()}/{new}")))
