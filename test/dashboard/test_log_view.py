"""Logs that are live, hostile or huge."""

from __future__ import annotations

import pytest
import yr
from cluster import HOSTILE, Shop, visit
from playwright.sync_api import Page, expect


def test_a_live_log_shows_colours_and_keeps_everything_else_as_text(page: Page, shop: Shop) -> None:
    def write(data: bytes) -> None:
        yr.get(shop.printer.write.invoke(data))

    write(b"\x1b[1;31malarm\x1b[0m \x1b[2J\x1b]8;;http://example.invalid\x07link\x1b]8;;\x07\n")
    write(HOSTILE.encode() + b"<script>alert(2)</script>\nbroken \xff\xc3 caf\xc3\xa9 \x00\n10%\r100%\r\n")
    visit(page, "instances?state=running")
    page.locator("tbody tr", has_text="Printer").get_by_role("link").first.click()
    log = page.get_by_role("log")
    expect(log).to_contain_text("100%")
    assert log.text_content() == f"alarm link\n{HOSTILE}<script>alert(2)</script>\nbroken \ufffd\ufffd café ␀\n100%\n"
    expect(log.locator("*")).to_have_text(["alarm"])
    expect(log.locator("span")).to_have_class("ansi1 bold")
    write(b"printed later\n")
    expect(log).to_contain_text("printed later")
    page.get_by_label("Filter lines").fill("LATER")
    expect(log).to_have_text("printed later")


@pytest.mark.parametrize("newline", [b"\n", b" "], ids=["lines", "no-newline"])
def test_a_log_of_10_gb_opens_at_its_end(page: Page, shop: Shop, newline: bytes) -> None:
    path = shop.cluster.prefix / "latest" / "logs" / "runtime-huge.out"
    try:
        with path.open("wb", buffering=0) as file:
            file.seek(10 << 30)  # the file is sparse
            file.write((b"filler" + newline) * 3 + b"the end" + newline)
            visit(page, "logs?name=huge")
            expect(page.locator("tbody")).to_contain_text("10 GiB")
            page.get_by_role("link", name="runtime-huge.out").click()
            log = page.get_by_role("log")
            expect(log).to_contain_text("the end")
            expect(page.get_by_text("Only the end is shown")).to_be_visible()
            file.write((b"flood" + newline) * 500_000 + b"after the flood")
            expect(log).to_contain_text("after the flood")
            assert len(log.text_content() or "") <= 128 << 10
    finally:
        path.unlink()
