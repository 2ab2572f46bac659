"""Clusters for the dashboard's tests, and work that fills every page."""

from __future__ import annotations

import contextlib
import json
import os
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest
import yr
from node import ROOT, Node, until
from yr import actors

pytest.importorskip("playwright", reason="Playwright is not installed; type `scripts/setup.sh browser`")

from playwright.sync_api import Page, expect

HOSTILE = "<img src=x onerror=alert(1)>"


class Cluster(Node):
    """One node of a cluster. Its requests go to the dashboard's port."""

    def launch(self, name: str, *flags: str, ip: str = "127.0.0.1", join: Node | None = None) -> None:
        values = {"node_id": name, "host_ip": ip, "shared_memory_num": 512}
        self.start(*flags, cpu=8000, memory=16384, values=values, join=join)

    def lead(self, name: str, *flags: str) -> None:
        self.launch(name, *flags)
        self.endpoints = json.loads(self.yr("status", "-o", "json"))["endpoints"]
        self.url = self.endpoints.get("dashboard", "")

    def link(self, *flags: str) -> str:
        return str(json.loads(self.yr("dashboard", "-o", "json", *flags))["url"])

    def log_in(self, page: Page, *flags: str) -> None:
        page.goto(self.link(*flags))
        expect(page.get_by_role("heading", name="Overview")).to_be_visible()

    def ask(self, *request: Any, at: str = "", **options: Any) -> tuple[int, str]:
        headers = {"Authorization": f"Bearer {self.token}"}
        return super().ask(*request, headers=headers, at=at or urlsplit(self.url).netloc, **options)

    def get(self, path: str) -> Any:
        return json.loads(self.http(path))


def visit(page: Page, view: str) -> None:
    page.goto(f"{page.url.partition('#')[0]}#/{view}")


def confirm(page: Page, label: str) -> None:
    page.get_by_role("dialog").get_by_role("button", name=label, exact=True).click()
    expect(page.get_by_role("dialog")).to_have_count(0)


def shows(page: Page, *texts: str) -> None:
    """Refresh with the keyboard until the page has shown each text."""
    missing = list(texts)

    def there() -> bool:
        page.keyboard.press("r")
        page.wait_for_timeout(300)
        body = page.locator("body").inner_text()
        missing[:] = [text for text in missing if text not in body]
        return not missing

    try:
        until(there)
    except AssertionError:
        pytest.fail(f"the page lacks {missing}:\n{page.locator('body').inner_text()}")


@dataclass
class Shop:
    cluster: Cluster
    gate: Path  # the task `invoice` fails until this file exists
    invoice: str
    printer: Any  # an instance that prints what it is given

    def front(self, method: str, path: str) -> Any:
        status, text = self.cluster.ask(method, "/apps/shop" + path, at=self.cluster.address)
        return json.loads(text) if status == 200 else None

    def order(self, number: str) -> str:
        """Place an order, and wait until it waits for its approval."""
        run = until(lambda: self.front("PUT", f"/orders/{number}?customer=ada&item=tea"))
        until(lambda: "sleeps" in yr.tasks.Run(run).status().reason)
        return str(run)


@contextlib.contextmanager
def open_shop(cluster: Cluster) -> Iterator[Shop]:
    """Run examples/shop, and beside it one thing of each kind that waits or has failed."""
    cluster.lead("node-1", "--enable_trace")
    example, gate = ROOT / "examples" / "shop", cluster.prefix / "gate"

    @yr.task(name="invoice", retries=1, backoff=0.01)
    def invoice(gate: str) -> None:
        print("sending the invoice")
        if not Path(gate).exists():
            raise ConnectionError("the mail server refused the invoice")

    @yr.instance
    class Printer:
        __module__, __qualname__ = "labels", "Printer"  # as the pages show it

        def write(self, data: bytes) -> None:
            sys.stdout.buffer.write(data)
            sys.stdout.flush()

    @dataclass
    class Sent:
        mails: int = 0

    class Mailer(actors.Actor[Sent]):
        message_attempts = 1

        def send(self, to: str) -> None:
            raise ValueError(f"no mailbox for {to}")

    with cluster.driver():
        cluster.env["PYTHONPATH"] += os.pathsep + str(example)
        parts = "from shop import *; yr.init(); actors.register(Stock, Account, Courier); order.deploy()"
        cluster.run(sys.executable, "-c", parts)
        cluster.yr("deploy", f"{example / 'front.py'}:app", "--name", "shop")
        actors.ref("Account", "ada").add(100_000)
        actors.ref("Stock", "tea").add(100)
        actors.register(Mailer)
        actors.tell_stored(Mailer.named("news").send, "bob")
        shop = Shop(cluster, gate, invoice.start(str(gate)).id, Printer.invoke())
        job = {"id": "nightly", "command": "echo counting the stock; exit 3"}
        assert cluster.ask("POST", "/yr/v1/jobs", body=json.dumps(job))[0] == 200
        shop.front("POST", f"/runs/{shop.order('1001')}/approval")
        shop.order("1002")
        producer = yr.create_stream_producer("clicks", yr.ProducerConfig())
        kept = [
            yr.create_stream_consumer("clicks", yr.SubscriptionConfig("analytics")),
            yr.put(bytes(3 << 20)),
            Printer.options(yr.InvokeOptions(cpu=7900, schedule_timeout_ms=-1)).invoke(),
        ]
        for _ in range(42):
            producer.send(b"click")
        producer.flush()
        until(lambda: yr.tasks.Run(shop.invoice).status().state == "failed")
        until(lambda: cluster.get("/yr/v1/actors/dead-letters")["items"])
        until(lambda: cluster.get("/yr/v1/jobs/nightly")["state"] == "FAILED")
        yield shop
        del kept
