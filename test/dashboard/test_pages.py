"""Every page, on examples/shop. With YR_SCREENSHOTS=DIRECTORY, test_every_page saves a picture of each."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator

import yr
from cluster import HOSTILE, Shop, confirm, shows, visit
from node import until
from playwright.sync_api import Page, expect
from yr import actors


def tour(page: Page, shop: Shop) -> Iterator[tuple[str, list[str]]]:
    """Go through the views. Each comes with a name and with texts that it must have."""

    def follow(link: str) -> None:
        page.locator("main").get_by_role("link", name=link, exact=True).first.click()

    yield "overview", ["refused the invoice", 'event "approval"', "no mailbox for bob", "job nightly", "scheduling"]
    visit(page, "nodes")
    yield "nodes", ["leader", " of 8 CPU"]
    follow("node-1")
    yield "node", ["CPU in use", "Shared memory"]
    shop.front("GET", "/openapi.json")  # the service has no instance after a while without requests
    visit(page, "services")
    yield "services", ["latest", "running"]
    follow("default/shop")
    yield "service", ["Latency", "Last printed"]
    visit(page, "tasks")
    yield "tasks", ["succeeded", "invoice"]
    visit(page, "tasks?search=1002")
    page.locator("tbody tr", has_text="sleeps").get_by_role("link").first.click()
    yield "task", ["Steps", "take", "it sleeps until"]
    visit(page, f"tasks/{shop.invoice}")
    yield "failed-task", ["ConnectionError", "sending the invoice"]
    visit(page, "actors")
    yield "actors", ["Courier", "ship"]
    follow("Account")
    yield "system", ["ada"]
    follow("ada")
    yield "actor", ["Saved state", '"left"', "Restore"]
    visit(page, "dead-letters")
    yield "dead-letters", ["news", "no mailbox for bob"]
    visit(page, "jobs")
    yield "jobs", ["exit 3", "failed"]
    follow("nightly")
    yield "job", ["counting the stock\n", "Exit code"]
    visit(page, "instances")
    yield "instances", ["Printer", "7.9 CPU"]
    page.locator("tbody tr", has_text="7.9 CPU").get_by_role("link").first.click()
    yield "instance", ["Why", "scheduling", "7.9 CPU"]
    visit(page, "editions")
    yield "editions", ["The cluster has edition 0.6", "Old defaults that programs have met"]
    visit(page, "storage")
    yield "storage", ["Disks of the masters", "registry", "tasks"]
    visit(page, "memory")
    yield "memory", ["3 MiB", "Printer", "Keys by tier"]
    page.locator("tbody tr", has_text="3 MiB").get_by_role("link").first.click()
    yield "objects", ["3 MiB", "shm"]
    visit(page, "streams")
    yield "streams", ["clicks", "42"]
    follow("clicks")
    yield "stream", ["analytics", "42"]
    visit(page, "traces?name=shop")
    yield "traces", ["shop", "ok"]
    page.locator("tbody tr", has_text="PUT").get_by_role("link").last.click()
    page.get_by_role("link", name="Stock.take").first.click()
    yield "trace", ["order", "Account.take", "Began after"]
    visit(page, "logs?name=function_master")
    page.locator("tbody").get_by_role("link").first.click()
    yield "log", ["following"]
    visit(page, "logs")
    yield "logs", ["runtime-"]


def test_every_page(page: Page, shop: Shop) -> None:
    asked: list[str] = []
    page.on("request", lambda request: asked.append(request.url))
    page.reload()
    for name, texts in tour(page, shop):
        shows(page, *texts)
        expect(page.get_by_role("alert")).to_have_count(0)
        if directory := os.environ.get("YR_SCREENSHOTS"):
            page.screenshot(path=f"{directory}/{name}.png")
    assert {url.startswith(shop.cluster.url + "/") for url in asked} == {True}, "no request goes to another host"


def test_what_has_failed_is_one_click_away_and_can_be_retried(page: Page, shop: Shop) -> None:
    page.get_by_role("region", name="Failed").get_by_role("link", name="task invoice").click()
    why = shop.cluster.yr("why", shop.invoice).partition(": ")[2].strip()
    expect(page.locator(".why")).to_contain_text(why)
    shop.gate.touch()
    page.get_by_role("button", name="Retry", exact=True).click()
    confirm(page, "Retry")
    shows(page, "succeeded")
    assert yr.tasks.Run(shop.invoice).status().state == "succeeded"


def test_a_task_is_cancelled_only_after_a_confirmation(page: Page, shop: Shop) -> None:
    run = yr.tasks.Run(shop.order("to-cancel"))
    visit(page, f"tasks/{run.id}")
    page.get_by_role("button", name="Cancel task").click()
    page.keyboard.press("Escape")
    expect(page.locator("dialog")).to_have_count(0)
    assert run.status().state == "waiting"
    page.get_by_role("button", name="Cancel task").click()
    confirm(page, "Cancel task")
    until(lambda: run.status().state == "cancelled")


def test_a_task_shows_its_arguments_and_events_and_is_sent_one(page: Page, shop: Shop) -> None:
    run = yr.tasks.Run(shop.order("to-approve"))
    run.send("unexpected", "größe")
    visit(page, f"tasks/{run.id}")
    expect(page.locator(".facts")).to_contain_text("'ada'")
    expect(page.get_by_role("row").filter(has_text="unexpected")).to_contain_text("größe")
    bars = page.locator(".lane .bar")
    expect(bars).to_have_count(3)
    for bar in bars.all():
        bar.locator("..").scroll_into_view_if_needed()
        expect(bar).to_be_in_viewport(ratio=0.5)  # a bar that its parent clips still counts as visible
    page.get_by_role("button", name="Send event").click()
    page.get_by_label("Name").fill("approval")
    page.get_by_label("Value").fill("false")
    confirm(page, "Send event")
    assert run.result(60) == "refunded"
    expect(page.locator(".facts")).to_contain_text("'refunded'")


def test_an_actor_is_restored_and_its_name_stays_text(page: Page) -> None:
    name = f"{HOSTILE} #?%"
    account = actors.ref("Account", name)
    account.add(2**62 + 1)
    account.add(-5)
    visit(page, "actors/Account")
    page.get_by_role("link", name=name).click()
    page.get_by_role("row").filter(has_text=str(2**62 + 1)).get_by_role("button", name="Restore").click()
    confirm(page, "Restore")
    assert account.left() == 2**62 + 1
    expect(page.get_by_role("heading", level=1)).to_have_text(name)
    expect(page.locator("main img")).to_have_count(0)


def test_a_dead_letter_is_retried_and_discarded(page: Page, shop: Shop) -> None:
    def letters() -> list[dict[str, str]]:
        return list(shop.cluster.get("/yr/v1/actors/dead-letters")["items"])

    first = letters()[0]["time"]
    visit(page, "dead-letters")
    page.get_by_role("button", name="Retry").click()
    confirm(page, "Retry")
    until(lambda: [letter for letter in letters() if letter["time"] != first])
    page.reload()
    page.get_by_role("button", name="Discard").click()
    confirm(page, "Discard")
    assert letters() == []


def test_use_and_traffic_are_measured(page: Page, shop: Shop) -> None:
    assert shop.front("GET", "/runs/no-such-run") is None  # the application answers 500
    traffic = "/yr/v1/services/traffic?name=0@default@shop"
    until(
        lambda: any(p["errors"] > 0 and p["p99"] > 0 for t in shop.cluster.get(traffic)["items"] for p in t["points"])
    )
    machine = shop.cluster.get("/yr/v1/usage?samples=720")["items"][0]
    assert 0 < max(sample["cpu"] for sample in machine["samples"]) <= machine["cores"]
    assert 3 << 20 <= machine["samples"][-1]["store"] < machine["samples"][-1]["memory"] < machine["memory"]
    visit(page, "services/default/default%2Fshop")
    expect(page.get_by_role("img", name="Latency").locator(".line").first).to_be_attached()


def test_keyboard_themes_and_urls(page: Page) -> None:
    for key in "gt":
        page.keyboard.press(key)
    expect(page).to_have_title("Tasks · yr")
    page.keyboard.press("/")
    page.keyboard.type("invoice")
    expect(page).to_have_url(re.compile(r"#/tasks\?name=invoice$"))
    page.reload()
    expect(page.get_by_label("Name")).to_have_value("invoice")
    expect(page.locator("tbody tr")).to_have_count(1)
    for key in ("j", "Enter"):
        page.keyboard.press(key)
    expect(page).to_have_title("invoice · yr")
    page.go_back()
    expect(page).to_have_title("Tasks · yr")

    light, dark = "rgb(246, 247, 249)", "rgb(15, 18, 23)"
    expect(page.locator("body")).to_have_css("background-color", light)
    page.emulate_media(color_scheme="dark")
    expect(page.locator("body")).to_have_css("background-color", dark)
    page.keyboard.press("d")
    page.reload()
    expect(page.locator("body")).to_have_css("background-color", light)


def test_a_hidden_tab_does_not_poll(page: Page) -> None:
    def set_hidden(hidden: bool) -> None:
        page.evaluate(
            """hidden => {
                Object.defineProperty(document, "hidden", { value: hidden, configurable: true });
                document.dispatchEvent(new Event("visibilitychange"));
            }""",
            hidden,
        )

    page.clock.install()
    page.reload()
    expect(page.get_by_role("region", name="Services")).to_be_visible()
    expect(page.locator(".chart").first).to_be_visible()
    set_hidden(True)
    page.evaluate("() => { const real = fetch; window.asked = 0; fetch = (...a) => (window.asked++, real(...a)) }")
    page.clock.run_for(120_000)
    assert page.evaluate("asked") == 0
    set_hidden(False)
    assert page.evaluate("asked") > 0
