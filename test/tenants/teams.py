"""Two nodes, and tenants that have one of every kind of thing on them."""

import contextlib
import json
import re
import subprocess
import sys
from pathlib import Path

from node import TIMEOUT, Node, until

PROGRAMS = Path(__file__).with_name("programs")
LOG_LINE = re.compile(r'\[\d{4}-|[^[{"]')  # the SDK logs to standard output too

PROJECT = """
[project]
name = "app-TENANT"
version = "1"

[tool.yr]
edition = "0.6"
modules = ["site_code"]
secrets = ["PASSWORD"]
lasting = ["media"]

[tool.yr.services.web]
entry = "site_code:handler"
cpu = 300
memory = 128

[tool.yr.schedules.nightly]
task = "site_code:report"
cron = "0 3 1 1 *"

[tool.yr.triggers.orders]
stream = "orders-TENANT"
task = "site_code:report"
"""
SITE = """
import os, pathlib, yr

@yr.task(cpu=300, memory=128)
def report():
    return "secret-of-TENANT"

def handler(event, context):
    (pathlib.Path(__file__).parent / "media" / "upload").write_text(os.environ["PASSWORD"])
    print(os.environ["PASSWORD"], flush=True)
    return os.environ["PASSWORD"]
"""


@contextlib.contextmanager
def two_nodes(folder):
    """Yields a master and a node that has joined it. Each has a resource of its name."""
    with contextlib.ExitStack() as stack:
        nodes = {}
        for name in "first", "second":
            (folder / name).mkdir()
            node = stack.enter_context(Node(folder / name))
            values = {"node_id": name, "shared_memory_num": 256}
            nodes[name] = node.start(
                "--custom_resources", json.dumps({name: 100}), values=values, join=nodes.get("first")
            )
        yield nodes


class Team:
    """A tenant with a developer's token."""

    def __init__(self, name, node):
        self.name, self.node = name, node
        self.token = node.yr("token", "create", "--tenant", name, "--role", "developer").strip()

    def yr(self, *args, **options):
        return self.node.yr(*args, env={"YR_TOKEN": self.token}, **options)

    def ask(self, method, path, body=None, **headers):
        return self.node.ask(method, path, body, {"X-Auth": self.token, **headers})

    def json(self, method, path, body=None, **headers):
        status, text = self.ask(method, path, body, **headers)
        assert status < 300, text
        return json.loads(text)

    def variables(self, node, remote):
        """Returns the environment of a program that uses a node over TCP, or through its socket."""
        afar = {"YR_SERVER_ADDRESS": f"http://{node.server_address}", "YR_IN_CLUSTER": "false"}
        return {**node.env, "YR_EDITION": "0.6", "YR_TOKEN": self.token, **(afar if remote else {})}

    @contextlib.contextmanager
    def python(self, *argv, node=None, remote=False):
        """Starts a program. Yields a function that sends it a line, if given one, and returns its next line of JSON."""
        env = self.variables(node or self.node, remote)
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        with subprocess.Popen([sys.executable, "-u", *argv], env=env, cwd=PROGRAMS, **pipes) as process:

            def exchange(line=None):
                if line is not None:
                    print(line, file=process.stdin, flush=True)
                return json.loads(next(each for each in process.stdout if not LOG_LINE.match(each)))

            try:
                yield exchange
            finally:
                process.kill()
                process.wait(TIMEOUT)

    @contextlib.contextmanager
    def settled(self, folder):
        """Makes one of everything. Each value is "secret-of-TENANT", and `things` has the names and IDs."""
        name, secret = self.name, f"secret-of-{self.name}"
        folder.mkdir()
        (folder / "pyproject.toml").write_text(PROJECT.replace("TENANT", name))
        (folder / "site_code.py").write_text(SITE.replace("TENANT", name))
        (folder / "single.py").write_text(f"def handler(event, context):\n    return {secret!r}\n")
        with self.python("owner.py", name) as self.program:
            self.yr("secrets", "set", "PASSWORD", stdin=secret, cwd=folder)
            self.yr("deploy", ".", cwd=folder)
            self.yr("deploy", "single.py:handler", "--name", f"demo/single{name}", cwd=folder)
            job = ("--id", f"job-{name}", "--no-wait", "--working-dir", folder)
            self.yr("job", "submit", *job, "--", f"echo {secret}; sleep 3600")
            self.things = things = self.program()
            things["urn"] = f"sn:cn:yrk:{name}:function:0@demo@single{name}:latest"
            things["package"] = self.json("GET", f"/yr/v1/jobs/job-{name}")["working_dir"].replace("://", "/")
            things["queue"] = self.json("GET", f"/yr/v1/tasks/functions?project=project-{name}&name=order")["queue"]
            later = {"X-Invoke-Type": "async"}
            things["request"] = self.json("POST", f"/invocations/{name}/demo/single{name}/", "{}", **later)["requestId"]
            self.json(
                "POST", "/api/sandbox/v1/sandboxes", json.dumps({"name": f"box-{name}", "cpu": 300, "memory": 128})
            )
            things["sandbox"] = self.json("GET", "/api/sandbox/v1/sandboxes")["items"][0]["id"]
            self.json("POST", f"/actors/Till-{name}/one/fail?stored")
            until(lambda: self.json("GET", "/yr/v1/actors/dead-letters")["items"])
            until(lambda: secret in self.ask("GET", f"/yr/v1/jobs/job-{name}/log")[1])
            self.check_intact()
            yield self

    def check_intact(self):
        name, secret = self.name, f"secret-of-{self.name}"
        kinds = ("object", "large object", "instance", "key", "durable key", "stream", "task", "actor")
        assert self.program("check") == {**dict.fromkeys(kinds, secret), "call waits": True, "groups": 1}
        for service in f"app-{name}/web", f"demo/single{name}":
            assert self.json("POST", f"/invocations/{name}/{service}/", "{}") == secret
        assert self.json("GET", f"/yr/v1/jobs/job-{name}")["state"] == "RUNNING"
        assert self.json("GET", f"/yr/v1/tasks/{self.things['open_task']}")["invocation"]["state"] in (
            "running",
            "waiting",
        )
        assert [each.get("paused", False) for each in self.json("GET", "/yr/v1/tasks/schedules")] == [False]
        for path in (
            "/api/sandbox/v1/sandboxes",
            "/yr/v1/actors/dead-letters",
            f"/yr/v1/applications/app-{name}/secrets",
        ):
            assert len(self.json("GET", path)["items"]) == 1, path
        self.json("GET", f"/api/packages/{self.things['package']}")
