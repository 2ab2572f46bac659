"""Java and Go use Python's tasks and actors, on a node and from a machine without one, while the daemon crashes."""

from __future__ import annotations

import contextlib
import json
import subprocess
from pathlib import Path

import bookings
import pytest
import yr
from node import BRIEF_JVM, until
from peers import BUILT, CLASS_PATH, HERE, PeerNode
from yr import actors

COMMANDS = {
    "java": ["java", *BRIEF_JVM, "-cp", f"{CLASS_PATH}:{BUILT}/jars/peers.jar", "peers.Clients"],
    "go": [f"{BUILT}/clients"],
}
EXPECTED = """\
same key true
timeout true
failed true
not found true
pickled 4003
cancelled
raised true
other fields 4003
once each true
true 240.30 2030-01-04t10:00:00z
succeeded 4206
"""


def deploy(node: PeerNode) -> str:
    """Returns the ID of a task whose result is a pickle."""
    yr.init(yr.Config(server_address=node.bus, tenant_id="hotel", load_paths=[str(HERE / "python")]))
    try:
        for task in bookings.extend, bookings.divide, bookings.count, bookings.hold:
            task.deploy()
        actors.register(bookings.Till)
        return bookings.divide.start(4, 2).id
    finally:
        yr.finalize()


def started_counts(node: PeerNode) -> list[str]:
    calls, page = [], {"next": ""}
    while True:
        page = json.loads(node.http(f"/yr/v1/tasks?project=hotel&name=count&limit=100&from={page['next']}"))
        calls += [item["invocation"]["call"] for item in page["items"]]
        if not page.get("next"):
            return calls


@pytest.mark.usefixtures("node")  # it builds the programs
def test_each_request_takes_effect_once(tmp_path: Path) -> None:
    """The four programs run together, so that one crash serves all."""
    shared = tmp_path / "shared"  # the tasks write into the programs' folders
    shared.mkdir()
    with PeerNode(tmp_path, f'-svalues.tenants.writable_dirs=["{shared}"]') as own, contextlib.ExitStack() as stack:
        pickled = deploy(own)
        token = own.yr("token", "create", "--tenant", "hotel", "--role", "developer").strip()
        programs = {}
        for language, command in COMMANDS.items():
            for place, address in ("local", own.bus), ("remote", f"http://{own.bus}"):
                folder = shared / f"{language}-{place}"
                folder.mkdir()
                folder.chmod(0o777)  # the tenant may be another user
                env = {**own.env, "YR_TOKEN": token}
                program = subprocess.Popen(
                    [*command, address, pickled], cwd=folder, env=env, stdout=subprocess.PIPE, text=True
                )
                programs[folder] = stack.enter_context(program)
                stack.callback(program.kill)

        def all_have(name: str) -> bool:
            assert all(program.poll() is None for program in programs.values())
            return all((folder / name).exists() for folder in programs)

        until(lambda: all_have("ready"))
        (shared / "loop").touch()
        until(lambda: all_have("round 5"))
        own.crash()
        for folder in programs:
            (folder / "stop").touch()

        for folder, program in programs.items():
            assert program.communicate(timeout=180)[0].lower() == EXPECTED, folder.name
            rounds = len(list(folder.glob("round *")))
            assert sum(folder.name in call for call in started_counts(own)) == rounds
            held = json.loads(own.http("/yr/v1/tasks/" + (folder / "canceled twice").read_text()))
            undo = held["invocation"]["attempts"][-1]
            assert (undo["undo"], undo["outcome"]) == (True, "succeeded")
