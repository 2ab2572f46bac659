"""Chromium, and a cluster that runs examples/shop. `scripts/dashboard.sh test` runs these tests."""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
from node import ROOT, TIMEOUT

HERE = Path(__file__).resolve().parent
sys.path.append(str(ROOT / "build" / "tools" / "playwright"))

if TYPE_CHECKING:  # Playwright may be missing; importing `cluster` then skips the test file
    from cluster import Shop
    from playwright.sync_api import Browser, Page


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Runs these tests last: their fixtures keep an event loop and a driver in this process until the session ends."""
    items.sort(key=lambda item: HERE in item.path.parents)


@pytest.fixture(scope="session")
def browser() -> Iterator[Browser]:
    from playwright.sync_api import expect, sync_playwright

    path = os.environ.get("YR_CHROMIUM") or shutil.which("chromium-headless-shell") or shutil.which("chromium")
    if not path:
        pytest.skip("Chromium is not installed; type `scripts/setup.sh browser`")
    flags = [
        "--disable-gpu",
        "--disable-quic",
        "--no-proxy-server",
        "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.*",
    ]
    expect.set_options(timeout=TIMEOUT * 1000)
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=path, args=flags)


@pytest.fixture
def tab(browser: Browser) -> Iterator[Page]:
    """A tab that is not logged in. A script error or a violation of the security policy fails the test."""
    context = browser.new_context(viewport={"width": 1360, "height": 860}, locale="en-GB", timezone_id="UTC")
    context.set_default_timeout(TIMEOUT * 1000)
    tab, errors = context.new_page(), []
    tab.on("pageerror", lambda error: errors.append(str(error)))
    tab.on("console", lambda line: errors.append(line.text) if line.type == "error" else None)
    yield tab
    context.close()
    assert [text for text in errors if not text.startswith("Failed to load resource")] == []


@pytest.fixture(scope="session")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shop]:
    from cluster import Cluster, open_shop

    with Cluster(tmp_path_factory.mktemp("shop")) as cluster, open_shop(cluster) as shop:
        yield shop


@pytest.fixture
def page(tab: Page, shop: Shop) -> Page:
    """A tab that is logged in to the shop's dashboard."""
    shop.cluster.log_in(tab)
    return tab
