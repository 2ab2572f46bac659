"""Backs up three masters of a released version in the middle of their work, and sees today's version finish that work.

python running.py write ADDRESS PID BACKUP    at master a; PID is the daemon of master c
python running.py read|resume ADDRESS         at a node that has been restored from the backup

Data of a released version stays as it is, so nothing here may change; more may follow.
"""

from __future__ import annotations

import io
import json
import os
import signal
import sys
import urllib.error
import urllib.request
import zipfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any, Callable

import yr
from shop import filler
from yr import actors

from workloads import TEN_YEARS, cli, folder, until, when

LARGE = filler("film", 2_200_000)  # two chunks
# A home passes over cancelled tasks in a group's line, and commits after each thousand. Until it has passed
# all of them, the records say that the group has room.
CANCELLED = 3000

HANDLER = """import os, time
def handler(event, context):
    while "SHOP_WHEN" not in os.environ:
        open("/srv/begun-" + event["name"], "w").close()
        time.sleep(1)
    return event["name"] + " " + os.environ["CURRENCY"]
"""


@yr.step
def weigh(parcel: str) -> str:
    return f"{parcel} weighed {when()}"


def pack() -> list[str]:
    """Take two steps and two events. The first step is only found again by its description."""
    parcels = ["small", "large"] if when() == "then" else ["large", "small"]
    weighed = sorted(weigh(parcel) for parcel in parcels)
    return [*weighed, yr.tasks.wait_for("late"), yr.tasks.wait_for("early")]


def child() -> str:
    return f"{yr.tasks.wait_for('go')} {when()}"


def parent(project: str) -> str:
    (result,) = yr.tasks.join([task(child, project).options(key="child").start()])
    return f"{result}, joined {when()}"


def label(text: str) -> str:
    return f"{text} {os.environ.get('SHOP_WHEN', 'then')}"


def in_line(text: str) -> str:
    if text == "first":
        yr.tasks.wait_for("go")
    return label(text)


def watch(task_id: str) -> int:
    return len(yr.tasks.join([yr.tasks.Run[Any](task_id)])[0])


def task(function: Callable[..., Any], project: str, resource: str = "front") -> yr.tasks.Task[..., Any]:
    """Declare a task that runs on master a."""
    return yr.task(project=project, cpu=300, resources={resource: 1})(function)


@dataclass
class Entries:
    texts: list[str] = field(default_factory=list)


class Clerk(actors.Actor[Entries]):
    message_attempts = 1

    def node(self) -> str:
        return os.environ["NODE_ID"]

    def note(self, text: str) -> int:
        self.state.texts.append(text)
        return len(self.state.texts)

    def note_now(self, text: str) -> None:
        self.note(f"{text} {os.environ['SHOP_WHEN']}")

    def delegate(self, project: str, text: str) -> None:
        if not hasattr(sys, "labeling"):  # its version is registered once, while its home answers
            vars(sys)["labeling"] = task(label, project)
        actors.tell(vars(sys)["labeling"].options(key=text), text)


class Retired(actors.Actor[Entries]):
    def note(self, text: str) -> None:
        self.state.texts.append(text)


def http(request: str, token: str, body: bytes | None = None, **headers: str) -> tuple[int, str]:
    """Send "METHOD /path" to the node, and return the status and the body of its answer."""
    method, path = request.split()
    headers["Authorization"] = f"Bearer {token}"
    try:
        answer = urllib.request.urlopen(
            urllib.request.Request(f"http://{sys.argv[2]}{path}", body, headers, method=method)
        )
    except urllib.error.HTTPError as refusal:
        return refusal.code, refusal.read().decode()
    return answer.status, answer.read().decode(errors="replace")


def run(key: str) -> yr.tasks.Run[Any]:
    """Wait until a task has that key, and return it."""
    until(lambda: any(yr.tasks.search(key)))
    return yr.tasks.Run(next(iter(yr.tasks.search(key))).id)


def write_tenants() -> dict[str, str]:
    """Store tokens and what belongs to their tenants. Return the tokens and the IDs of calls."""
    notes = {
        name: cli("token", "create", "--tenant", tenant, "--role", "developer", "--ttl", "0", "--name", name)
        for name, tenant in {"shop": "shop", "bank": "bank", "revoked": "shop"}.items()
    }
    cli("token", "revoke", notes["revoked"])
    package = io.BytesIO()
    with zipfile.ZipFile(package, "w") as files:
        files.writestr("stock", "12 apples")
    assert http("PUT /api/packages/ds/stock", notes["shop"], package.getvalue())[0] == 200

    code = folder({"app.py": HANDLER})
    for name, more in {"again": ["--idempotent"], "once": []}.items():
        options = ["--tenant", "shop", "--cpu", "300", "--resource", "front=1", "-e", "CURRENCY=florins", *more]
        cli("deploy", f"{code}/app.py:handler", "--name", f"slow/{name}", *options)
        event, later = json.dumps({"name": name}).encode(), {"X-Invoke-Type": "async"}
        _, accepted = http(f"POST /invocations/shop/slow/{name}/", notes["shop"], event, **later)
        notes[name] = json.loads(accepted)["requestId"]
        until(lambda name=name: os.path.exists(f"/srv/begun-{name}"))

    yr.init(yr.Config(tenant_id="shop"))
    actors.register(Retired)
    Retired.named("ada").note("farewell")
    assert http("DELETE /actors/Retired", notes["shop"])[0] == 200
    yr.finalize()
    return notes


def projects_by_home() -> dict[str, str]:
    """Deploy projects until tasks are spread, and return a project of each master."""
    for number in range(19):
        task(label, f"p{number}").deploy()
        cli("tasks", "retain", f"p{number}", "--for", TEN_YEARS)

    def found() -> dict[str, str]:
        return {one["home"]: one["name"] for one in json.loads(cli("tasks", "projects", "-o", "json"))}

    until(lambda: len(found()) == 3)
    return found()


def write() -> None:
    notes = write_tenants()
    yr.init()
    homes = projects_by_home()
    here, there = homes["a"], homes["c"]

    cli("job", "submit", "--no-wait", "--id", "running", "--resource", "till=1", "echo begun; sleep 86400")
    until(lambda: cli("job", "logs", "running") == "begun")
    cli("job", "submit", "--no-wait", "--id", "pending", "--resource", "till=1", "echo $SHOP_WHEN")
    for home, key in {"a": "crowded", "b": "cramped"}.items():  # a request for room is stored for a second at a time
        task(label, homes[home], "till").options(key=key).start(key)

    packing = task(pack, here).options(key="packing").start()
    packing.send("early", "sent then")
    joining = task(parent, there).options(key="parent").start(here)
    watching = task(watch, there).options(key="watching").start(packing.id)
    grouped = task(in_line, there).options(group="ada")
    first = grouped.start("first")
    for sleeper in packing, joining, watching, first:
        until(lambda run=sleeper: run.status().attempts and run.status().state == "waiting")
    joined = run("child")
    with ThreadPoolExecutor(32) as threads:
        list(threads.map(yr.tasks.Run.cancel, grouped.map(["cancelled"] * CANCELLED)))
    grouped.options(key="last").start("last")

    actors.register(Clerk)
    notes["clerk"] = next(name for name in map(str, range(100)) if Clerk.named(name).node() == "a")
    clerk = Clerk.named(notes["clerk"])
    assert clerk.note.options(key="first")("first") == 1
    actors.tell_stored(clerk.note_now, "retried")
    until(actors.dead_letters)
    for key, value in {"notes": json.dumps(notes).encode(), "film": LARGE}.items():
        yr.kv_write(key, value, write_mode=yr.WriteMode.WRITE_THROUGH_L2_CACHE)
    clerk.delegate(there, "delivered")

    # Master c stands still, and keeps its projects for 5 s. What is sent to them stays in the records.
    first.send("go")
    first.result()
    os.kill(int(sys.argv[3]), signal.SIGSTOP)
    joined.send("go", "went")
    joined.result()
    clerk.delegate(there, "delegated")
    cli("backup", sys.argv[4])
    os.kill(int(sys.argv[3]), signal.SIGCONT)


def read() -> None:
    """Read what every version of Python can."""
    yr.init()
    notes = json.loads(bytes(yr.kv_read("notes", timeout=60)))
    assert bytes(yr.kv_read("film", timeout=60)) == LARGE

    shop, bank = notes["shop"], notes["bank"]
    assert '"shop"' in http("GET /yr/v1/whoami", shop)[1]
    assert "was revoked" in http("GET /yr/v1/whoami", notes["revoked"])[1]
    assert "/api/packages/ds/stock" in cli("audit", "--tenant", "shop")
    assert [http("GET /api/packages/ds/stock", token)[0] for token in (shop, bank)] == [200, 404]
    assert [http("GET /actors/Retired", token)[0] for token in (shop, bank)] == [200, 403]

    def result(name: str, token: str = shop) -> tuple[int, str]:
        return http(f"GET /serverless/v1/functions/async-results/{notes[name]}", token)

    until(lambda: all(json.loads(result(name)[1])["status"] != "running" for name in ("again", "once")))
    assert cli("result", notes["again"]) == '"again florins"'
    assert "may have run" in result("once")[1]
    assert result("again", bank)[0] == 403

    assert "echo $SHOP_WHEN" in cli("job", "status", "pending")
    assert cli("job", "logs", "running") == "begun"

    assert next(iter(yr.tasks.search(state="cancelled"))).name == "in_line"
    assert run("child").result() == "went then"
    (dead,) = actors.dead_letters()
    assert (dead.action, dead.payload, dead.attempts) == ("note_now", ["retried"], 1), dead


def resume() -> None:
    """See unfinished work go on. Its code is pickled, and needs the version of Python that wrote it."""
    yr.init()
    run("packing").send("late", "sent now")
    assert run("packing").result() == ["large weighed then", "small weighed then", "sent now", "sent then"]
    assert run("watching").result() == 4
    assert run("parent").result() == "went then, joined now"
    for key in "last", "crowded", "delegated":
        assert run(key).result() == f"{key} now"

    name = json.loads(bytes(yr.kv_read("notes")))["clerk"]
    assert actors.call("Clerk", name, "note", ["again"], key="first") == 1
    actors.dead_letters()[0].retry()
    until(lambda: actors.history(actors.ref("Clerk", name))[0].state["texts"] == ["first", "retried now"])


{"write": write, "read": read, "resume": resume}[sys.argv[1]]()
yr.finalize()
