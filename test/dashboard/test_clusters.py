"""The dashboard of clusters that are empty, insecure, encrypted, or losing nodes."""

from __future__ import annotations

import contextlib
import json
import socket
import ssl
import urllib.request
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import yr
from cluster import Cluster, shows, visit
from node import YR, until
from playwright.sync_api import Page, expect

Make = Callable[[str], Cluster]


@pytest.fixture
def make(tmp_path: Path) -> Iterator[Make]:
    with contextlib.ExitStack() as started:
        yield lambda name: started.enter_context(Cluster(tmp_path / name))


def test_empty_pages_say_how_to_begin_and_insecure_needs_no_login(tab: Page, make: Make) -> None:
    node = make("a")
    node.lead("a", "--insecure")
    tab.goto(node.url)
    begins = {"": "yr deploy", "services": "yr deploy", "tasks": "@yr.task", "actors": "Actor[", "jobs": "yr job"}
    begins |= {"nodes": "--join", "instances": "@yr.instance", "memory": "yr.put", "streams": "producer"}
    begins |= {"traces": "--enable_trace"}
    for view, code in begins.items():
        visit(tab, view)
        expect(tab.locator(".empty pre")).to_contain_text(code)
    visit(tab, "nodes/a")
    tab.get_by_role("button", name="Cordon").click()
    tab.get_by_role("dialog").get_by_role("button", name="Cordon").click()
    shows(tab, "Uncordon")


def test_the_page_of_pools_shows_demand_and_a_providers_failure(tab: Page, make: Make) -> None:
    node = make("a")
    pool = 'provider="command", command=["sh", "-c", "echo sold out >&2; false"], cpus=500, memory="1G", max=1'
    node.lead("a", "--insecure", "-s", f"pools.huge={{{pool}}}")
    tab.goto(node.url)
    visit(tab, "pools")
    with node.driver():
        call = yr.invoke(lambda: 1).with_options(cpu=400_000).invoke()
        shows(tab, "Pool huge", "sold out", "<lambda>")
        yr.cancel(call)
        shows(tab, "No work waits")


def test_yr_nodes_and_the_dashboard_show_drain_blockers(tab: Page, make: Make) -> None:
    node, reason = make("a"), "a driver does not move"
    node.lead("a", "--insecure")
    tab.goto(node.url)
    with ThreadPoolExecutor(1) as pool, node.driver():
        drain = pool.submit(node.yr, "drain", "a")
        until(lambda: reason in node.yr("nodes"))
        (listed,) = json.loads(node.yr("nodes", "-o", "json"))
        assert listed["state"] == "draining" and reason in listed["blockers"][0]["reason"]
        for view in ("nodes", "nodes/a"):
            visit(tab, view)
            expect(tab.get_by_role("region", name="Drain blockers of a")).to_contain_text(reason)
    assert "node a is empty" in drain.result()
    (listed,) = json.loads(node.yr("nodes", "-o", "json"))
    assert listed["state"] == "drained" and "blockers" not in listed


def test_https_and_no_dashboard(make: Make, tmp_path: Path) -> None:
    node, certs = make("a"), tmp_path / "certs"
    node.run(YR, "cert", "init", "--dir", certs)
    node.run(YR, "cert", "issue", "--dir", certs, "--host", "127.0.0.1", "web")
    files = f'cert_file="{certs}/web/module.crt", key_file="{certs}/web/module.key"'
    node.lead("a", "-s", f"values.dashboard.auth={{enable=true, {files}}}")
    https = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=certs / "ca.crt"))
    assert node.link().startswith(node.url + "/#login=") and node.url.startswith("https://")
    with urllib.request.build_opener(urllib.request.ProxyHandler({}), https).open(node.url) as answer:
        assert b"<title>yr</title>" in answer.read()

    without = make("b")
    without.lead("b", "-s", "mode.master.dashboard=false")
    assert "dashboard" not in without.endpoints
    assert "mode.master.dashboard=false" in without.yr("dashboard", status=1)


def test_a_node_that_is_gone_is_shown_as_unreachable_and_then_as_lost(tab: Page, make: Make) -> None:
    master, agent = make("m"), make("a")
    master.lead("m")
    agent.launch("a", join=master)
    (agent.prefix / "latest" / "logs" / "own.log").write_text("written on the agent\n")
    agent.log_in(tab, "--token", master.token)  # the agent gets the link from the master
    visit(tab, "logs/a/own.log")
    expect(tab.get_by_role("log")).to_contain_text("written on the agent")
    agent.power_off()
    shows(tab, "Node a is unreachable.")
    shows(tab, "yr give-up a")
    master.yr("give-up", "a")
    shows(tab, "Node a is lost.")
    expect(tab.get_by_role("region", name="Log")).to_contain_text("interrupted")
    expect(tab.get_by_role("log")).to_contain_text("written on the agent")
    visit(tab, "")
    tab.get_by_role("region", name="Failed").get_by_role("link", name="node a").click()
    expect(tab.locator(".head .state")).to_have_text("lost")
    expect(tab.locator(".why")).to_be_visible()


@pytest.mark.long
def test_the_leader_goes_then_the_majority_then_the_last_master(tab: Page, make: Make) -> None:
    ips = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
    masters = {f"m{i}": make(f"m{i}") for i in range(3)}
    with socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as two:
        ports = f"peer_port={one.getsockname()[1]}, global_scheduler_port={two.getsockname()[1]}"
    members = ", ".join(f'{{ip="{ip}", {ports}}}' for ip in ips)
    token = ["--token", "a-token-for-three-masters"]
    flags = [*token, "-s", f"values.etcd.address=[{members}]", "-s", "values.etcd.enable_multi_master=true"]
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(lambda name, ip: masters[name].launch(name, *flags, ip=ip), masters, ips))

    def voters() -> list[dict[str, str]]:
        return list(json.loads(masters["m0"].yr("masters", "list", "-o", "json")))

    until(lambda: [m["state"] for m in voters()] == ["ready"] * 3)
    (leader,) = [m["node"] for m in voters() if m["leader"]]
    second, last = (node for name, node in masters.items() if name != leader)
    last.log_in(tab, *token)
    visit(tab, "nodes")
    expect(tab.locator("tbody tr", has_text="leader")).to_contain_text(leader)
    masters[leader].power_off()
    shows(tab, f"Master {leader} is unreachable.")
    expect(tab.locator("tbody tr", has_text=leader).first.locator(".state")).to_have_text("unreachable")
    second.power_off()
    shows(tab, "The cluster has no leader")
    last.power_off()
    shows(tab, "The master that serves this page does not answer")


def test_a_service_that_fails_shows_its_url_and_its_exception(make: Make, tab: Page, tmp_path: Path) -> None:
    node, code = make("a"), tmp_path / "code" / "stock.py"
    code.parent.mkdir()
    code.write_text("def handler(event, context):\n    raise LookupError('no such shelf')\n")
    node.lead("a")
    url = json.loads(node.yr("deploy", f"{code}:handler", "-o", "json"))["url"]
    node.yr("invoke", "stock", status=1)
    node.log_in(tab)
    visit(tab, "services/default/default%2Fstock")
    shows(tab, url, "failing", "no such shelf")
    tab.locator("summary").click()
    expect(tab.get_by_text('stock.py", line 2')).to_be_visible()
    tab.set_viewport_size({"width": 390, "height": 800})
    visit(tab, "services")
    shows(tab, "no such shelf")
    box = tab.locator("td.text").first.bounding_box()
    assert box is not None and box["width"] > 250
