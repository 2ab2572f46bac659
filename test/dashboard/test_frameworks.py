"""Gradio, Streamlit and an MCP server, with their real packages and two instances each."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from cluster import Cluster
from node import ROOT, TIMEOUT, until
from playwright.sync_api import Browser, Page, expect

PYTHON = ROOT / "build" / "tools" / "frameworks" / "bin" / "python"
pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(not PYTHON.exists(), reason="Gradio is not installed; type `scripts/setup.sh frameworks`"),
]

GRADIO = """
import os, gradio

def count(text, seen):
    return f"{text} is number {seen + 1} in {os.getpid()}", seen + 1

demo = gradio.Interface(count, ["text", gradio.State(0)], ["text", gradio.State()], analytics_enabled=False)
"""
STREAMLIT = """
import os, streamlit

if upload := streamlit.file_uploader("A file"):
    streamlit.write(f"{upload.read().decode()} in {os.getpid()}")
"""
MCP_SERVER = """
import os
from mcp.server import MCPServer

server = MCPServer("processes")

@server.tool()
def pid() -> int:
    return os.getpid()
"""
MCP_CLIENTS = """
import asyncio, json, sys
from mcp import Client
from mcp.client.sse import sse_client

async def session():
    url = sys.argv[1]
    async with Client(sse_client(url) if url.endswith("/sse") else url, mode="legacy") as client:
        return [(await client.call_tool("pid", {})).content[0].text for _ in range(5)]

async def main():
    print(json.dumps(await asyncio.gather(*(session() for _ in range(8)))))

asyncio.run(main())
"""


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    cluster = Cluster(tmp_path_factory.mktemp("frameworks"))
    cluster.env |= {"YR_PYTHON": str(PYTHON), "GRADIO_ANALYTICS_ENABLED": "False"}
    cluster.lead("a")
    yield cluster
    cluster.stop()


@pytest.fixture
def deploy(node: Cluster, tmp_path: Path) -> Iterator:
    def deploy(code: str, *words: str) -> str:
        (tmp_path / "app.py").write_text(code)
        options = [
            "--name",
            "app",
            "--working-dir",
            str(tmp_path),
            "--min",
            "2",
            "--pre-stop-timeout",
            "1",
            "-o",
            "json",
        ]
        url = json.loads(node.yr("deploy", *words, *options))["url"]
        until(lambda: node.get("/yr/v1/services")["items"][0]["instances"] == 2)
        return url

    yield deploy
    node.yr("undeploy", "app")


@pytest.fixture
def visitors(browser: Browser) -> Iterator[list[Page]]:
    contexts = [browser.new_context() for _ in range(2)]
    for context in contexts:
        context.set_default_timeout(TIMEOUT * 1000)
    yield [context.new_page() for context in contexts]
    for context in contexts:
        context.close()


def test_gradio_keeps_the_state_of_each_visitor(deploy, visitors: list[Page]) -> None:
    url = deploy(GRADIO, "app:demo")
    for page in visitors:
        page.goto(url)
    for number in (1, 2, 3):
        for name, page in zip(("ada", "bob"), visitors):
            page.get_by_role("textbox").first.fill(name)
            page.get_by_role("button", name="Submit").click()
            until(lambda: f"{name} is number {number} in" in page.get_by_role("textbox").last.input_value())  # noqa: B023


def test_streamlit_gets_the_upload_of_each_visitor(deploy, visitors: list[Page]) -> None:
    command = "streamlit run app.py --server.port $PORT --server.address $HOST --server.headless true"
    url = deploy(STREAMLIT, "--command", command + " --browser.gatherUsageStats false")
    for page in visitors:  # its WebSocket holds a slot, so the next visitor gets the other instance
        page.goto(url)
        expect(page.get_by_text("A file")).to_be_visible()
    processes = set()
    for name, page in zip(("ada", "bob"), visitors):
        page.locator("input[type=file]").set_input_files(
            {"name": "a", "mimeType": "text/plain", "buffer": name.encode()}
        )
        processes.add(page.get_by_text(f"{name} in ").inner_text().split()[-1])
    assert len(processes) == 2


@pytest.mark.parametrize(("factory", "path"), [("streamable_http_app", "mcp"), ("sse_app", "sse")])
def test_each_session_of_mcp_stays_at_its_instance(deploy, factory: str, path: str) -> None:
    url = deploy(f"{MCP_SERVER}\napp = server.{factory}()", "app:app") + path
    sessions = json.loads(subprocess.check_output([PYTHON, "-c", MCP_CLIENTS, url], timeout=TIMEOUT))
    assert [len(set(processes)) for processes in sessions] == [1] * 8
