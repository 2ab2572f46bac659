"""The time of a release with unchanged packages and no build, of a rollback and of a one-off command.

    make bench-releases [ARGS=ROUNDS]

The application has a FastAPI service, a scheduled task, an actor and a dependency. Four clients each send a request
every 5 ms. The exit status is 1 if a request fails or a median misses its target.
"""

from __future__ import annotations

import collections
import contextlib
import http.client
import json
import os
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlsplit

BINARY = os.environ.get("YR_BIN") or str(Path(__file__).resolve().parents[1] / "build" / "yr")
TARGETS = {"release": 2.0, "rollback": 1.0, "one-off command": 1.0}  # seconds
CLIENTS = 4

PYPROJECT = """
[project]
name = "shop"
requires-python = ">=3.9"
dependencies = ["fastapi"]

[tool.yr]
modules = ["orders"]
services.web = { entry = "web:app", public = true }
"""

ORDERS = """
import yr
from yr import actors

@yr.task(cron="0 0 1 1 *")
def report(): ...

class Cart(actors.Actor[dict]):
    def add(self): ...
"""

WEB = """
import fastapi, orders
app = fastapi.FastAPI()

@app.get("/")
async def version():
    return {version}
"""


def yr(prefix: Path, *words: str) -> str:
    """Run a command, and return its output."""
    env = {**os.environ, "YR_PYTHON": sys.executable, "PIP_NO_INDEX": "1"}
    return subprocess.check_output([BINARY, "--log-dir-prefix", str(prefix), *words], env=env, text=True, input="")


def ask(connection: http.client.HTTPConnection) -> int | None:
    """Return the version that answers a request, or None if the request fails."""
    try:
        connection.request("GET", "/")
        response = connection.getresponse()
        body = response.read()
    except (OSError, http.client.HTTPException):
        connection.close()
        return None
    return int(body) if response.status == 200 else None


def send_requests(address: str, done: threading.Event) -> list[tuple[bool, float]]:
    """Return whether each request succeeded, and its seconds."""
    results = []
    with contextlib.closing(http.client.HTTPConnection(address, timeout=30)) as connection:
        while not done.wait(0.005):
            began = time.perf_counter()
            results.append((ask(connection) is not None, time.perf_counter() - began))
    return results


def measure(prefix: Path, project: Path, address: str, rounds: int) -> dict[str, list[float]]:
    """Time each command from its start until the right version has answered."""
    seconds = collections.defaultdict(list)
    connection = http.client.HTTPConnection(address, timeout=30)
    for version in range(1, rounds + 1):
        (project / "web.py").write_text(WEB.format(version=version))
        steps = {"release": (["deploy", str(project)], version), "rollback": (["apps", "rollback", "shop"], 0)}
        for name, (command, expected) in steps.items():
            began = time.perf_counter()
            yr(prefix, *command)
            if ask(connection) != expected:
                raise SystemExit(f"another version answers after the {name}")
            seconds[name].append(time.perf_counter() - began)
        began = time.perf_counter()
        if yr(prefix, "apps", "run", "--app", "shop", "python", "-c", "print(6 * 7)") != "42\n":
            raise SystemExit("the one-off command has printed something else")
        seconds["one-off command"].append(time.perf_counter() - began)
    return seconds


def main(rounds: int = 5) -> None:
    """Measure and report."""
    with contextlib.ExitStack() as cleanup:
        top = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        prefix, project = top / "node", top / "shop"
        project.mkdir()
        for name, text in {"pyproject.toml": PYPROJECT, "orders.py": ORDERS, "web.py": WEB.format(version=0)}.items():
            (project / name).write_text(text)
        yr(prefix, "start", "--master", "--host", "127.0.0.1", "-s", f'values.packages.dir="{top}/environments"')
        cleanup.callback(yr, prefix, "stop")
        release = json.loads(yr(prefix, "deploy", str(project), "-o", "json"))["application"]["release"]
        address, done = urlsplit(release["services"][0]["url"]).netloc, threading.Event()
        pool = cleanup.enter_context(ThreadPoolExecutor(CLIENTS))
        cleanup.callback(done.set)
        clients = [pool.submit(send_requests, address, done) for _ in range(CLIENTS)]
        seconds = measure(prefix, project, address, rounds)
    requests = [request for client in clients for request in client.result()]
    failed = sum(not succeeded for succeeded, _ in requests)
    for name, times in seconds.items():
        print(f"{name}: median {statistics.median(times):.2f} s, at most {max(times):.2f} s, target {TARGETS[name]} s")
    print(f"{failed} of {len(requests)} requests failed; the slowest took {max(took for _, took in requests):.3f} s")
    sys.exit(failed > 0 or any(statistics.median(seconds[name]) >= target for name, target in TARGETS.items()))


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
