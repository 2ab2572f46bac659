"""Chromium, and a cluster that runs examples/shop. `scripts/dashboard.sh test` runs these tests."""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Page, expect, sync_playwright

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tasks"))

from cluster import Cluster, Shop, open_shop
from node import PATIENCE


@pytest.fixture(scope="session")
def browser() -> Iterator[Browser]:
    flags = [
        "--disable-gpu",
        "--disable-quic",
        "--no-proxy-server",
        "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.*",
    ]
    expect.set_options(timeout=PATIENCE * 1000)
    with sync_playwright() as playwright:
        path = os.environ.get("YR_CHROMIUM") or shutil.which("chromium")
        yield playwright.chromium.launch(executable_path=path, args=flags)


@pytest.fixture
def tab(browser: Browser) -> Iterator[Page]:
    """A tab that is not logged in. A script error or a violation of the security policy fails the test."""
    context = browser.new_context(viewport={"width": 1360, "height": 860}, locale="en-GB", timezone_id="UTC")
    context.set_default_timeout(PATIENCE * 1000)
    tab, errors = context.new_page(), []
    tab.on("pageerror", lambda error: errors.append(str(error)))
    tab.on("console", lambda line: errors.append(line.text) if line.type == "error" else None)
    yield tab
    context.close()
    assert [text for text in errors if not text.startswith("Failed to load resource")] == []


@pytest.fixture(scope="session")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shop]:
    cluster = Cluster(tmp_path_factory.mktemp("shop"))
    try:
        with open_shop(cluster) as shop:
            yield shop
    finally:
        cluster.yr("stop")


@pytest.fixture
def page(tab: Page, shop: Shop) -> Page:
    """A tab that is logged in to the shop's dashboard."""
    shop.cluster.log_in(tab)
    return tab
