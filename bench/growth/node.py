"""A master with default settings, and the ways to fill and to measure it."""

from __future__ import annotations

import asyncio
import contextlib
import http.client
import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

BINARY = os.environ.get("YR_BIN") or str(Path(__file__).resolve().parents[2] / "build" / "yr")
Post = tuple[str, Any]  # a path, and a body to send as JSON


async def post_once(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, path: str, text: str) -> bool:
    """Send a request. Return False if the node asks to send it again later."""
    writer.write(f"POST {path} HTTP/1.1\r\nHost: node\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())
    head = await reader.readuntil(b"\r\n\r\n")
    length = re.search(rb"Content-Length: (\d+)", head)
    answer = await (reader.readexactly(int(length[1])) if length else reader.readuntil(b"\r\n0\r\n\r\n"))
    if not head.startswith((b"HTTP/1.1 2", b"HTTP/1.1 429")):
        raise RuntimeError(f"{path}: {head[:12]!r} {answer[:300]!r}")
    return head.startswith(b"HTTP/1.1 2")


class Node:
    """A cluster of one node, whose files are in ``folder``."""

    def __init__(self, folder: Path, host: str) -> None:
        self.folder = folder
        self.host = host  # a loopback address, at which it has the default ports
        self.connection = http.client.HTTPConnection("node")
        self.socket_path = ""
        self.daemon = 0  # its process ID

    def yr(self, *words: str) -> str:
        """Run a command, and return its output."""
        command = [BINARY, "--log-dir-prefix", str(self.folder / "node"), *words]
        return subprocess.check_output(command, env={**os.environ, "YR_PYTHON": sys.executable}, text=True, input="")

    def start(self) -> None:
        """Start the node with the data that it has."""
        self.yr("start", "--master", "--host", self.host)
        self.daemon = json.loads(self.yr("health", "-o", "json"))["components"][0]["pid"]
        self.socket_path = str(max(self.folder.glob("node/*/run/api.sock"), key=os.path.getmtime))
        self.connect()

    def connect(self) -> None:
        """Replace the connection, which the node closes when it is idle."""
        self.connection.close()
        self.connection.sock = socket.socket(socket.AF_UNIX)
        self.connection.sock.connect(self.socket_path)

    def deploy(self, name: str, module: str, more_manifest: str = "") -> None:
        """Release an application that has one module, which has its name."""
        project = self.folder / name
        project.mkdir(exist_ok=True)
        (project / f"{name}.py").write_text(module)
        manifest = f'[project]\nname = "{name}"\n[tool.yr]\nmodules = ["{name}"]\n'
        (project / "pyproject.toml").write_text(manifest + more_manifest)
        self.yr("deploy", str(project))

    def ask(self, path: str, body: Any = None, method: str = "") -> Any:
        """Return the answer to a GET, or to a POST of JSON."""
        text = None if body is None else json.dumps(body)
        self.connection.request(method or ("GET" if body is None else "POST"), path, text)
        response = self.connection.getresponse()
        answer = response.read().decode()
        if response.status >= 300:
            raise RuntimeError(f"{path}: {response.status} {answer[:300]}")
        return json.loads(answer) if "json" in response.getheader("Content-Type", "") else answer

    def post_all(self, series: Iterable[list[Post]], connections: int = 256) -> None:
        """Send many series of requests at once. The requests of a series are sent one after the other."""
        remaining = iter(series)

        async def send() -> None:
            reader, writer = await asyncio.open_unix_connection(self.socket_path)
            for path, body in (post for posts in remaining for post in posts):
                while not await post_once(reader, writer, path, json.dumps(body)):
                    await asyncio.sleep(0.1)
            writer.close()

        async def send_all() -> None:
            await asyncio.gather(*(send() for _ in range(connections)))

        asyncio.run(send_all())
        self.connect()

    def cpu_seconds(self) -> float:
        """Return the CPU time of the daemon."""
        return time.clock_gettime(~self.daemon << 3 | 2)  # the clock that clock_getcpuclockid(3) returns

    def heap_bytes(self) -> int:
        """Return the daemon's heap and stacks after a garbage collection."""
        self.ask("/debug/pprof/heap?debug=1&gc=1")  # pools keep their buffers for one collection
        profile = self.ask("/debug/pprof/heap?debug=1&gc=1")
        return sum(map(int, re.findall(r"# (?:HeapAlloc|Stack) = (\d+)", profile)))


@contextlib.contextmanager
def running(host: str) -> Iterator[Node]:
    """Run a new node."""
    with tempfile.TemporaryDirectory() as folder:
        node = Node(Path(folder), host)
        node.start()
        try:
            yield node
        finally:
            node.yr("stop")
