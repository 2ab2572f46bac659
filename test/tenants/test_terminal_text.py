"""Every command shows users' names and messages as text: they neither act on the terminal nor begin a line.

A node holds one thing of each kind, with hostile text wherever yr accepts it. `COMMANDS` needs a row for each command.
"""

from __future__ import annotations

import contextlib
import json
import os
import pty
import re
import shlex
import subprocess
import sys
import unicodedata
from collections.abc import Iterator
from pathlib import Path

import pytest
from node import TIMEOUT, YR, Node, run, until

# Sets the window's title, clears the screen, reverses the text, and begins a line.
HOSTILE = "é\x1b]0;title\x07\x9b2J\u202e\r\nFORGED"

MODULE = f"""
import yr
from yr import actors

HOSTILE = {HOSTILE!r}

@yr.task(name=HOSTILE)
def fail(text):
    print(HOSTILE.split()[0])
    yr.tasks.wait_for(text) if text == HOSTILE else None
    raise ValueError(HOSTILE)

class Box(actors.Actor[dict]):
    def put(self):
        self.state[HOSTILE] = HOSTILE
        return HOSTILE

    def fail(self):
        raise ValueError(HOSTILE)

def handle(event, context):
    print(HOSTILE.split()[0])
    if event == 2:
        raise ValueError(HOSTILE)
    return HOSTILE
"""
MANIFEST = '[tool.yr]\nname = "shop"\nmodules = ["shop"]\nservices.web.entry = "shop:handle"\n'
PROGRAM = """
import json, yr
from shop import HOSTILE, fail

@yr.instance
class Thing:
    def ready(self):
        pass

yr.init()
consumer = yr.create_stream_consumer("news", yr.SubscriptionConfig(HOSTILE, persistent=True))
consumer.close()
yr.kv_write("key", HOSTILE.split()[0].encode())  # a value, like a log, keeps its own lines
failed = fail.options(key=HOSTILE, group=HOSTILE).start("now")
waiting = fail.start(HOSTILE)
scarce = yr.InvokeOptions(custom_resources={HOSTILE: 1})
holder = Thing.options(scarce).invoke()
yr.get(holder.ready.invoke())
echo = lambda text: text
echo.__name__ = echo.__qualname__ = HOSTILE
blocked = yr.invoke(invoke_options=scarce)(echo).invoke(HOSTILE)
print(json.dumps({"FAILED": failed.id, "WAITING": waiting.id}), flush=True)
input()
"""

# The arguments of each run. H is the hostile text, and FAILED and WAITING are tasks. A run that ends with "!" must show
# the stored text. The rows run in this order, so the commands that delete something come after those that show it.
COMMANDS = {
    "list": [""],
    **{f"list {kind}": [""] for kind in ["actors", "calls", "devices", "functions", "groups", "instances"]},
    **{f"list {kind}": [""] for kind in ["nodes", "objects"]},
    **{f"list {kind}": [""] for kind in ["sandboxes", "services", "streams", "workers"]},
    "list jobs": ["!"],
    "list tasks": ["!"],
    "status": ["!"],
    "top": ["--once"],
    "why": ["H", "FAILED !", "WAITING !"],
    "logs": ["H", "shop/web"],
    "health": [""],
    "doctor": ["H"],
    "audit": ["", "--tenant H"],
    "version": ["H"],
    "dashboard": ["H"],
    "bench": ["--help"],  # it runs a program that shows no stored text
    "new": ["H H"],
    "start": ["H", "--master -s H"],
    "stop": ["H"],
    "leave": ["H"],
    "deploy": ["H"],
    "apps": [""],
    **{f"apps {verb}": ["H", "shop"] for verb in ["history", "move", "show"]},
    "apps list": [""],
    **{f"apps {verb}": ["H"] for verb in ["relocate", "remove", "rollback"]},
    "apps restore": ["H --from H", "shop --from H --into H --token H"],
    "apps run": ["--app H true"],
    "secrets": ["H"],
    "secrets list": ["--app H"],
    "secrets set": ["--app shop H"],
    "secrets delete": ["--app shop H"],
    "invoke": ["H", "shop/web 1 !", "shop/web 2 !"],
    **{command: ["H"] for command in ["alias", "publish", "result", "rollback", "undeploy"]},
    "actors": [""],
    "actors call": ["H H", "shop.Box/a put !", "shop.Box/a fail !"],
    "actors history": ["H", "shop.Box/a"],
    "actors import": ["--env-file H"],
    "actors list": ["H", "shop.Box"],
    "actors types": [""],
    "actors operator": ["H"],
    "actors dead-letters": ["", "H"],
    **{f"actors {verb}": ["H --all"] for verb in ["discard", "retry"]},
    "actors restore": ["H --revision 1"],
    **{f"actors {verb}": ["H"] for verb in ["delete", "run", "schema", "unregister"]},
    "job": [""],
    "job list": ["!"],
    "job status": ["H", "one !"],
    "job logs": ["H", "one"],
    "job submit": ["--id H true"],
    **{f"job {verb}": ["H", "one"] for verb in ["stop", "delete"]},
    "multinode": ["H"],
    "ray": ["--address H x"],
    "schedules": [""],
    "schedules list": [""],
    **{f"schedules {verb}": ["H"] for verb in ["delete", "pause", "resume", "run"]},
    "triggers": [""],
    "triggers list": ["", "--tenant H"],
    "triggers dead-letters": ["H", "shop/H"],
    "triggers discard": ["H --through 1"],
    "tasks": [""],
    "tasks list": ["!"],
    "tasks show": ["H", "FAILED !", "WAITING !", "FAILED -o json !"],
    "tasks logs": ["H", "FAILED"],
    "tasks pause": ["H", "--project shop --name H"],
    "tasks projects": [""],
    "tasks resume": ["H", "--project shop --name H"],
    "tasks start": ["H"],
    "tasks send": ["H H", "FAILED H"],
    "tasks retain": ["H --for 1h"],
    **{f"tasks {verb}": ["H", "FAILED"] for verb in ["move", "undo", "retry", "cancel"]},
    "tasks undeploy": ["H"],
    "ds": ["get key !", "get H", "set H H", "keys", "keys H", "stat H", "del H", "H"],
    "stream": [""],
    "stream show": ["H", "news !", "news -o json !"],
    "stream unsubscribe": ["news H !"],
    "stream delete": ["H"],
    "config": ["H"],
    "config dump": ["-s H"],
    "config template": ["H"],
    "config set": ["H", "BUCKET !"],
    "config show": ["!"],
    "config reset": ["H", "code-bucket"],
    "nodes": [""],
    **{command: ["H"] for command in ["cordon", "uncordon", "drain", "evict", "give-up", "move"]},
    "edition": [""],
    "edition set": ["H"],
    "images": [""],
    "images list": [""],
    **{f"images {verb}": ["H"] for verb in ["pull", "remove"]},
    "masters": [""],
    "masters list": [""],
    **{f"masters {verb}": ["H"] for verb in ["add", "remove", "replace"]},
    "pools": ["!"],
    **{f"pools {verb}": ["H"] for verb in ["empty", "pause", "reset", "resume"]},
    "pools set": ["H H"],
    "backup": ["H H"],
    "backup verify": ["H"],
    **{command: ["H"] for command in ["recover", "reset-node", "restore", "login", "logout"]},
    **{f"cert {verb}".strip(): ["H"] for verb in ["", "init", "issue", "renew", "show", "rotate"]},
    **{f"cert rotate {step}": ["H"] for step in ["begin", "switch", "finish"]},
    "credentials": [""],
    **{f"credentials {verb}": ["H"] for verb in ["revoke", "rotate"]},
    "tenants": [""],
    "tenants quota": ["H H", "lab QUOTA !"],
    "tenants show": ["H", "lab !"],
    "tenants list": [""],
    **{f"tenants {verb}": ["H"] for verb in ["suspend", "resume", "remove"]},
    "token": [""],
    "token create": ["--tenant H --role H"],
    "token list": [""],
    "token revoke": ["H"],
    "token whoami": [""],
}


def subcommands(*path: str) -> Iterator[str]:
    """Yields the commands below one, as the binary's help lists them."""
    for name in re.findall(r"(?m)^([a-z][a-z-]*)\t", run(YR, "__complete", *path, "")):
        if name not in ("help", "completion"):  # they print only the binary's own text
            yield " ".join([*path, name])
            if re.search(r"\[command\]", run(YR, "help", *path, name)):
                yield from subcommands(*path, name)


def test_every_command_has_a_row() -> None:
    assert set(subcommands()) == set(COMMANDS)


def on_terminal(node: Node, folder: Path, words: list[str]) -> str:
    """Returns what a command writes to a terminal, whatever its status."""
    screen, terminal = pty.openpty()
    env = {**node.env, "NO_COLOR": "1"}
    command = [YR, *words]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=terminal, stderr=terminal, env=env, cwd=folder):
        os.close(terminal)
        shown = b""
        with contextlib.suppress(OSError), open(screen, "rb", buffering=0) as reader:  # EIO at the command's end
            while chunk := reader.read(1 << 16):
                shown += chunk
    return shown.decode().replace("\r\n", "\n")


def faults_in(shown: str) -> list[str]:
    """Returns the lines that a user's text has begun, or that have a control character."""

    def is_control(character: str) -> bool:
        return (character != "\t" and unicodedata.category(character) == "Cc") or character == "\u202e"

    return [line for line in shown.split("\n") if line.startswith("FORGED") or any(map(is_control, line))]


@pytest.fixture
def names(node: Node, tmp_path: Path) -> Iterator[dict[str, str]]:
    """Fills the node, and yields what the words in `COMMANDS` stand for."""
    (tmp_path / "shop.py").write_text(MODULE)
    (tmp_path / "pyproject.toml").write_text(MANIFEST)
    node.yr("deploy", tmp_path)
    node.yr("job", "submit", "--id", "one", "--", "true", HOSTILE)
    env = {**node.env, "YR_APPLICATION": "shop"}
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", PROGRAM], env=env, cwd=tmp_path, text=True, **pipes) as program:
        tasks = json.loads(program.stdout.readline())
        until(lambda: "ValueError" in node.yr("tasks", "show", tasks["FAILED"]))
        until(lambda: "FORGED" in node.yr("pools"))
        bucket = f"values.code.obs_bucket={json.dumps(HOSTILE)}"
        yield {"H": HOSTILE, "QUOTA": f"max_resource.{HOSTILE}=1", "BUCKET": bucket, **tasks}
        program.communicate("\n", timeout=TIMEOUT)


@pytest.fixture
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    with Node(tmp_path_factory.mktemp("yr"), YR_PYTHON=sys.executable).start("--resource", f"{HOSTILE}=1") as node:
        yield node


def test_no_command_lets_a_name_act_on_the_terminal(node: Node, names: dict[str, str], tmp_path: Path) -> None:
    (empty := tmp_path / "empty").mkdir()
    failures = []
    for command, runs in COMMANDS.items():
        for arguments in runs:
            words = [names.get(word, word) for word in shlex.split(f"{command} {arguments.removesuffix('!')}")]
            shown = on_terminal(node, empty, [*words, "--log-dir-prefix", str(node.prefix)])
            if "unknown flag: --log-dir-prefix" in shown:  # the command needs no node
                shown = on_terminal(node, empty, words)
            if "unknown flag" in shown:
                failures.append(f"yr {command} {arguments} does not run: {shown}")
            if faults := faults_in(shown):
                failures.append(f"yr {command} {arguments}: {faults}")
            if arguments.endswith("!") and "]0;title" not in shown:
                failures.append(f"yr {command} {arguments} does not show the text: {shown!r}")
    assert not failures, "\n".join(failures)
