"""Backups, restores and relocations of applications with lasting folders, on real nodes."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from node import YR, Node, run, until

PROJECT = """
[tool.yr]
name = "shop"
modules = ["shop"]
lasting = ["media", "var/db.sqlite3"]
services.web = { entry = "shop:handler" }
"""
SHOP = """
import contextlib, os, pathlib, sqlite3, yr
from yr import actors
BASE = pathlib.Path(__file__).parent
assert os.environ["NODE_ID"] != "unfit", "this node lacks a library"

def order():
    with contextlib.closing(sqlite3.connect(BASE / "var/db.sqlite3", timeout=60)) as db, db:
        db.executescript("pragma journal_mode=wal; create table if not exists orders (n)")
        number = db.execute("insert into orders values (1)").lastrowid
    (BASE / "media" / f"order{number}").write_text("paid")
    return [os.environ["NODE_ID"], number]

@yr.task
def later():
    return order()

@yr.task
def endless_on_b():
    (BASE / "media/begun").touch()
    while os.environ["NODE_ID"] == "b":
        __import__("time").sleep(1)
    return order()

class Till(actors.Actor[dict]):
    def order(self):
        return order()

def handler(event, context):
    return {"value": eval(event["run"])}
"""
TASK, ACTOR = "later.start().result()", "Till.named('one').order()"
Machines = Callable[[str], "Machine"]


class Machine(Node):
    def boot(self, join: Node | None = None, token: Node | None = None, **values: Any) -> Machine:
        options = ("--token-file", token.data / "token") if token else ()
        values = {"node_id": self.prefix.name, "frontend.public_port": 0, "actors.ports": "", **values}
        return self.start(*options, values=values, join=join)

    def said(self, *args: object, status: int = 0) -> str:
        """Returns both streams of a command."""
        command = *self.command, *args, "--log-dir-prefix", self.prefix
        return self.run("sh", "-c", '"$@" 2>&1', "sh", *command, status=status)

    def deploy(self, *flags: str, on: str = "", more: str = "", status: int = 0) -> str:
        (project := self.prefix / "project").mkdir(exist_ok=True)
        (project / "shop.py").write_text(SHOP)
        (project / "pyproject.toml").write_text(PROJECT + more + (f'lasting-node = "{on}"' if on else ""))
        return self.said("deploy", project, *flags, status=status)

    def call(self, expression: str = "order()", tenant: str = "default") -> Any:
        event = json.dumps({"run": expression})
        return json.loads(self.yr("invoke", "shop/web", event, "--tenant", tenant))["value"]

    def files(self, tenant: str = "default") -> Path:
        return self.data / "apps" / tenant / "_applications" / "shop"

    def log(self) -> str:
        return (self.prefix / "latest/logs/yr_daemon.log").read_text()


@pytest.fixture
def top() -> Iterator[Path]:
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o777)  # for nodes of another user
        yield Path(folder)


@pytest.fixture
def machine(top: Path) -> Iterator[Machines]:
    with contextlib.ExitStack() as stack:

        def make(name: str) -> Machine:
            (top / name).mkdir()
            return stack.enter_context(Machine(top / name, YR_PYTHON=sys.executable))

        yield make


def listing(folder: Path) -> str:
    script = r"find . -type l -printf '%p %l\n' -o -printf '%p %M %T@\n' -type f -exec cksum {} + | sort"
    return run("sh", "-c", script, cwd=folder)


def newest(folder: Path) -> Path:
    return max(folder.glob("yr-*.tar"))


def stored(folder: Path) -> int:
    return sum(chunk.stat().st_size for chunk in folder.glob("lasting-*/*"))


def test_a_restore_on_an_empty_machine_brings_the_sites_back(machine: Machines, top: Path) -> None:
    a, new, backups = machine("a").boot(), machine("new"), top / "backups"
    b = machine("b").boot(join=a)
    a.deploy(on="b")
    a.deploy("--tenant", "team", on="a")
    assert [a.call(), a.call(tenant="team")] == [["b", 1], ["a", 1]]
    media, photo = b.files() / "media", os.urandom(6_000_000)
    (media / "passport").write_bytes(photo)
    (media / "withdrawn").write_bytes(os.urandom(6_000_000))
    run("sh", "-ec", "mkdir empty; ln -s passport link; chmod 640 passport; chmod 750 empty", cwd=media)

    assert "always copy both" in b.yr("backup", f"{backups}/")
    first, size = newest(backups), stored(backups)
    assert "warning" not in b.said("backup", backups)
    assert stored(backups) == size
    (media / "withdrawn").unlink()
    newest(backups).unlink()
    first.unlink()
    a.yr("backup", backups)
    assert 6_000_000 < stored(backups) < 6_100_000
    a.yr("backup", top / "whole.tar")
    whole = (top / "whole.tar").read_bytes()
    assert len(whole) > len(photo) and photo[5000:5032] not in whole and b"passport" not in whole
    assert "application shop of tenant team" in a.yr("backup", "verify", top / "whole.tar")

    alone = shutil.copy(newest(backups), top)
    assert f"needs the folder {top}/lasting-manual" in new.yr("restore", alone, fails=True)
    chunk = max(backups.glob("lasting-*/*"), key=os.path.getsize)
    chunk.write_bytes(chunk.read_bytes()[::-1])
    refusal = new.yr("restore", newest(backups), fails=True)
    assert f"application shop lack 1 of their chunks: chunk {chunk.name} is damaged" in refusal
    chunk.unlink()
    a.yr("backup", backups)

    assert "If node b will join" in new.said("restore", newest(backups))
    new.boot(token=a)
    assert listing(new.files() / "media") == listing(media)
    assert not (new.data / "restored").exists()
    assert [new.call(), new.call(TASK), new.call(ACTOR)] == [["new", 2], ["new", 3], ["new", 4]]
    assert new.call("[order(), os.stat('media/order1').st_uid == os.getuid()]", "team") == [["new", 2], True]
    assert "remove lasting-node" in new.deploy(on="b", status=1)
    new.deploy()
    new.yr("apps", "rollback", "shop")
    assert new.call() == ["new", 5]


def test_one_applications_files_are_restored_alone(machine: Machines, top: Path) -> None:
    a, file, folder = machine("a").boot(), top / "yr.tar", top / "backups"
    b, c = machine("b").boot(join=a), machine("c").boot(join=a)
    a.deploy(on="b")
    a.deploy("--tenant", "team", on="a")
    assert [a.call(), a.call(tenant="team")] == [["b", 1], ["a", 1]]
    (b.files() / "media/photo").write_bytes(os.urandom(4_000_000))
    (b.files() / "media/zeros").write_bytes(bytes(5_000_000))  # one chunk, several times
    saved = listing(b.files() / "media")
    a.yr("backup", file)
    a.yr("backup", f"{folder}/")
    old_token = shutil.copy(a.data / "token", top)
    a.yr("credentials", "rotate")
    assert [a.call(), a.call(tenant="team")] == [["b", 2], ["a", 2]]

    def restore(backup: Path, *more: object, status: int = 0) -> str:
        return a.said("apps", "restore", "shop", "--from", backup, *more, status=status)

    assert "needs another token" in restore(file, "--into", top / "files", "--token-file", a.data / "token", status=1)
    assert not list(top.glob("*files")) + list(top.glob(".yr-*"))
    restore(file, "--into", top / "files", "--token-file", old_token)
    assert listing(top / "files/media") == saved
    assert "exists" in restore(file, "--into", top / "files", "--token-file", old_token, status=1)
    assert "it has those of [application shop, " in restore(file, "--tenant", "other", status=1)
    assert "absent, not ready" in restore(file, "--to", "nowhere", status=1)
    developer = a.yr("token", "create", "--tenant", "team", "--role", "developer").strip()
    address = json.loads(a.yr("nodes", "-o", "json"))[0]["address"]
    assert "needs the cluster's token" in restore(file, "--address", address, "--token", developer, status=1)

    chunk = max(folder.glob("lasting-*/*"), key=os.path.getsize)
    chunk.rename(top / "chunk")
    assert "lack a chunk" in restore(newest(folder), status=1)
    assert a.call() == ["b", 3]
    (top / "chunk").rename(chunk)

    assert "the former working directory is now" in restore(newest(folder))
    assert listing(b.files() / "media") == saved
    assert list(b.files().parent.glob("shop.former-*/media/order3"))
    assert [a.call(), a.call(TASK), a.call(tenant="team")] == [["b", 2], ["b", 3], ["a", 3]]
    restore(file, "--tenant", "team", "--to", "c")
    assert a.call("[order(), os.stat('media/order1').st_uid == os.getuid()]", "team") == [["c", 2], True]

    b.stop("--no-handover")
    assert "name another with --to" in restore(file, status=1)
    assert "remove lasting-node" in restore(file, "--to", "c")
    assert listing(c.files() / "media") == saved
    assert a.call() == ["c", 2]

    other = machine("other").boot()
    other.deploy()
    assert "another cluster took it" in other.said("apps", "restore", "shop", "--from", file, status=1)


def test_a_backup_names_its_token_and_a_rotation_makes_a_new_one_due(machine: Machines, top: Path) -> None:
    folder, schedule = top / "scheduled", {"backup.dir": top / "scheduled"}
    a = machine("a").boot(None, None, **schedule)
    until(lambda: list(folder.glob("yr-*.tar")))
    first, old_token = newest(folder), shutil.copy(a.data / "token", top)
    assert "the token with the fingerprint" in a.yr("backup", "verify", first, "--token-file", old_token)

    a.yr("credentials", "rotate")
    assert "needs another token" in a.yr("backup", "verify", first, "--token-file", a.data / "token", fails=True)
    until(lambda: newest(folder) != first)
    a.yr("backup", "verify", newest(folder), "--token-file", a.data / "token")
    assert "was verified, and unpacked" in a.said("doctor", "--production", status=1)
    assert "scheduled backup failed" not in a.log()
    newest(folder).unlink()
    assert f"{first.name} needs a former token" in a.said("doctor", "--production", status=1)


def test_an_incomplete_backup_fails_and_replaces_nothing(machine: Machines, top: Path) -> None:
    file, rest, folder = top / "yr.tar", top / "yr.tar.incomplete", top / "manual"
    schedule: dict[str, Any] = {"backup.dir": top / "scheduled", "backup.interval_seconds": 1, "backup.keep": 1}
    a = machine("a").boot(**schedule)
    b = machine("b").boot(join=a)
    a.deploy(on="b")
    a.call()
    a.yr("backup", file)
    a.yr("backup", f"{folder}/")
    complete = file.read_bytes()

    def check_every_destination(reason: str) -> None:
        said = a.said("backup", file, status=1)
        assert reason in said and f"{file} is unchanged, and the new backup in {rest} is incomplete" in said
        assert file.read_bytes() == complete
        assert reason in a.said("backup", folder, status=1)
        assert "the backup is incomplete" in a.yr("backup", "-", fails=True)
        for backup in rest, newest(folder):
            said = a.said("backup", "verify", backup, status=1)
            assert reason in said and f"{backup} is incomplete" in said and "intact" not in said

    media = b.files() / "media"
    media.rename(top / "elsewhere")
    media.symlink_to(top / "elsewhere")
    check_every_destination("is a link")
    b.stop("--no-handover")
    check_every_destination("node b is down")

    until(lambda: "node b is down" in a.http("/yr/v1/health"))
    assert "is incomplete, and the last complete backup is" in a.said("doctor", "--production", status=1)
    a.stop()
    assert "is intact" in a.yr("backup", "verify", min((top / "scheduled").glob("yr-*.tar")))
    assert "LACKS the lasting folders" in machine("new").said("restore", rest)


def test_a_relocation_loses_no_write_and_fails_no_request(machine: Machines) -> None:
    a = machine("a").boot()
    b = machine("b").boot(join=a)
    a.deploy(on="b")
    a.call("pathlib.Path('undeclared').write_text('kept')")
    orders, done = [], threading.Event()

    def visit(expression: str) -> None:
        while not done.is_set():
            orders.append(a.call(expression))

    orders += [a.call(TASK), a.call(ACTOR)]
    with ThreadPoolExecutor() as threads:
        visitors = [threads.submit(visit, each) for each in ("order()", "__import__('time').sleep(.3) or order()")]
        try:
            assert "from node b to node a" in a.yr("apps", "relocate", "shop", "--to", "a")
            assert not b.files().exists()
            orders += [a.call(TASK), a.call(ACTOR)]
            a.yr("apps", "relocate", "shop", "--to", "b")
            orders += [a.call(TASK), a.call(ACTOR)]
        finally:
            done.set()
            for visitor in visitors:
                visitor.result()
    assert sorted(number for _, number in orders) == list(range(1, len(orders) + 1))
    assert {node for node, _ in orders} == {"a", "b"}
    assert a.call("[len(os.listdir('media')), open('undeclared').read()]") == [len(orders), "kept"]
    a.yr("apps", "remove", "shop", "--yes")
    a.deploy()
    assert a.call() == ["b", len(orders) + 1]


@pytest.mark.long
def test_a_failed_relocation_leaves_the_application_where_it_was(machine: Machines) -> None:
    a = machine("a").boot()
    b, c, _ = (machine(name).boot(join=a) for name in ("b", "c", "unfit"))
    a.deploy("--tenant", "team", on="b")
    relocate = "apps", "relocate", "shop", "--tenant", "team", "--to"
    assert "is absent" in a.yr(*relocate, "typo", fails=True)
    assert "this node lacks a library" in a.yr(*relocate, "unfit", fails=True)
    assert "node c lacks" in a.yr(*relocate, "c", "--no-copy", fails=True)
    with open(b.files("team") / "media/import", "w"), ThreadPoolExecutor() as threads:
        assert f"it stays on node b: process {os.getpid()} has" in a.yr(*relocate, "c", fails=True)
        assert a.call(tenant="team") == ["b", 1]
        for number, crashing in enumerate((c, b, a), 2):
            moving = threads.submit(a.yr, *relocate, "c", fails=True)
            until(lambda: any(b.data.glob("relocating/*")))
            crashing.crash()
            moving.result()
            until(lambda: a.run("sh", "-c", f"{YR} nodes --log-dir-prefix {a.prefix} || true").count("ready") == 4)
            assert a.call(tenant="team") == ["b", number]
    assert not any(c.data.glob("apps/+incoming-*/*"))
    assert "yr apps relocate" in a.yr("drain", "b", fails=True)
    a.yr(*relocate, "c")
    a.yr("drain", "b")
    assert a.call(tenant="team") == ["c", 5]


@pytest.mark.long
def test_a_relocation_stops_commands_and_repeats_an_interrupted_task(machine: Machines) -> None:
    a = machine("a").boot()
    b = machine("b").boot(join=a)
    writer = "sh -c 'while sleep .01; do echo $NODE_ID; done >>media/log'"
    a.deploy(on="b", more=f'services.writer = {{ command = "{writer}", no-port = true, min = 1, min-uptime = 1 }}\n')
    a.call("bool(endless_on_b.start())")
    until((b.files() / "media/begun").exists)
    a.yr("apps", "relocate", "shop", "--to", "a")
    until((a.files() / "media/order1").exists)
    until(lambda: "a" in (a.files() / "media/log").read_text())
    [old] = b.files().parent.glob("shop.relocated-*/media/log")
    assert (a.files() / "media/log").read_text().startswith(old.read_text() + "a")


@pytest.mark.long
def test_scheduled_backups_keep_the_last_copy_of_a_node_that_is_down(machine: Machines, top: Path) -> None:
    backups = top / "backups"
    schedule: dict[str, Any] = {"backup.dir": backups, "backup.interval_seconds": 2, "backup.keep": 2}
    a = machine("a").boot(**schedule)
    b = machine("b").boot(join=a)

    def await_other_backups(staying: int = 0) -> None:
        old = set(backups.glob("yr-*.tar"))
        until(lambda: len(old & set(backups.glob("yr-*.tar"))) <= staying)

    a.deploy(on="b")
    a.call()
    until(lambda: any(backups.glob("lasting-*/*")))
    await_other_backups()
    before = set(backups.glob("lasting-*/*"))
    a.yr("credentials", "rotate")
    until(lambda: not before & set(backups.glob("lasting-*/*")))  # the former key opens no kept chunk
    b.stop("--no-handover")
    until(lambda: "yr_backup_incomplete_applications 1" in a.http("/metrics"))
    assert "only an OLD copy" in a.http("/yr/v1/health")
    assert "LACKS the lasting folders of application shop: node b" in a.said("backup", top / "b.tar", status=1)
    await_other_backups(staying=1)
    a.stop()
    assert "is intact" in a.yr("backup", "verify", min(backups.glob("yr-*.tar")))

    new = machine("new")
    assert "only an OLD copy" in new.said("restore", newest(backups))
    assert new.boot(token=a).call() == ["new", 2]

    twin = machine("twin")  # it has the lost node's name, and not its files
    assert "LACKS" in twin.said("restore", top / "b.tar.incomplete")
    assert "down until you use `yr apps restore`" in twin.boot(token=a, node_id="b").log()
    assert "lasting folders are missing" in twin.yr("invoke", "shop/web", fails=True)
    assert "lasting folders are missing" in twin.deploy(status=1)
    shutil.copytree(b.files(), twin.files())
    twin.deploy()
    assert twin.call() == ["b", 2]


@pytest.mark.long
def test_a_restore_without_root_keeps_newer_files(machine: Machines, top: Path) -> None:
    a, new = machine("a"), machine("new")
    if os.geteuid() == 0:
        binary = shutil.copy(YR, top)
        for node in a, new:
            os.chown(node.prefix, 65534, 65534)
            node.command, node.cwd = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", binary], top
            del node.env["XDG_CACHE_HOME"]
    a.boot().deploy()
    a.call("os.system('cd media; mkdir closed; touch closed/file hidden; chmod 500 closed; chmod 0 hidden'), order()")
    assert '"shop/media/hidden" is not copied' in a.said("backup", "--local", top / "yr.tar", status=1)
    new.yr("restore", top / "yr.tar.incomplete")
    assert new.boot(token=a).call() == ["new", 2]
    assert listing(new.files() / "media/closed") == listing(a.files() / "media/closed")

    new.stop()
    new.yr("reset-node")
    new.yr("restore", top / "yr.tar.incomplete")
    assert "it keeps the files" in new.boot(token=a, node_id="again").log()
    assert new.call() == ["again", 3]


@pytest.mark.long
@pytest.mark.edition("")
@pytest.mark.skipif(not os.environ.get("YR_TEST_RELEASED"), reason="needs the released yr in YR_TEST_RELEASED")
def test_released_nodes_and_their_backups_are_reported(machine: Machines, top: Path) -> None:
    old, b, new = machine("old"), machine("b"), machine("new")
    old.command = b.command = [os.environ["YR_TEST_RELEASED"]]
    b.boot(join=old.boot())
    old.deploy(on="b")
    assert old.call() == ["b", 1]
    port: dict[str, Any] = {"function_master.global_scheduler_port": int(old.bus.rpartition(":")[2])}
    b.stop("--no-handover")
    old.yr("backup", top / "lacking.tar")
    old.command = [YR]
    assert "is incomplete" in old.yr("backup", "verify", top / "lacking.tar", fails=True)
    assert "is incomplete" in old.yr("backup", top / "old.tar", fails=True)
    old.stop()
    b.boot(join=old.boot(**port))
    assert "It has the files of application shop" in old.yr("backup", top / "mixed.tar")
    (b.files() / "media").rename(b.files() / "elsewhere")
    (b.files() / "media").symlink_to("elsewhere")
    assert "is a link" in old.said("backup", top / "mixed.tar", status=1)
    (b.files() / "media").unlink()
    (b.files() / "elsewhere").rename(b.files() / "media")

    assert "LACKS the lasting folders" in new.said("restore", top / "lacking.tar")
    assert "yr apps relocate shop --to new --no-copy" in new.boot(token=old).log()
    shutil.copytree(b.files(), new.files())
    new.yr("apps", "relocate", "shop", "--to", "new", "--no-copy")
    assert new.call() == ["new", 2]
