"""Build, release and one-off commands, used over TCP from a machine that has only the binary."""

from __future__ import annotations

import fcntl
import json
import os
import pty
import signal
import struct
import sys
import termios
from pathlib import Path

import pytest
from node import Node, until
from test_applications import ORDERS, PYPROJECT, SECRET, Shop, publish, shop, write  # noqa: F401

# ruff: noqa: F811
pytestmark = pytest.mark.long

BUILD = "mkdir static; python -c 'import shop; print(shop.VERSION)' >static/a; ln -s a static/b; echo built"
BUILT = "[(pathlib.Path(top) / 'static/b').read_text() for top in ('.', pathlib.Path(__file__).parents[2])]"


def declare(shop: Shop, rest: str = "", **keys: object) -> None:
    lines = "".join(f"{key} = {json.dumps(value)}\n" for key, value in keys.items())
    write(shop.folder, {"pyproject.toml": PYPROJECT.replace("[tool.yr]\n", f"[tool.yr]\n{lines}") + rest})


def has_ended(pid: str) -> bool:
    return not Path("/proc", pid.strip(), "cwd").exists()


def test_built_files_reach_another_node_and_return_with_a_rollback(shop, tmp_path_factory):
    runs = shop.folder.parent / "runs"
    write(shop.folder, {".yrignore": "static\n"})
    release = f"cat static/a >>{runs}; echo with $PASSWORD"
    declare(shop, "resources.far = 1", build=f"{BUILD}; echo build >>{runs}", release=release)
    with Node(tmp_path_factory.mktemp("yr"), YR_PYTHON=sys.executable).start("--resource", "far=9", join=shop.node):
        output = shop.yr("deploy", ".")
        assert "\nbuilt\n" in output and "\nwith ${PASSWORD}\n" in output
        assert shop.run(BUILT) == ["1\n", "1\n"]
        assert "no differences" in shop.yr("deploy", ".", "--dry-run")
        shop.edit(2)
        shop.yr("deploy", ".")
        assert shop.run(BUILT) == ["2\n", "2\n"]
        shop.yr("apps", "rollback")
        assert shop.run(BUILT) == ["1\n", "1\n"]
        assert runs.read_text().split() == ["build", "1", "build", "build", "2"]

        declare(shop, build=BUILD, **{"resources.far": 1})
        shop.yr("deploy", ".")
        far = shop.run("os.environ['NODE_ID']")
        assert shop.yr("apps", "run", "cat; echo $NODE_ID", stdin="on ") == f"on {far}\n"
        assert_only_developers_of_the_tenant_reach_a_command(shop)


def test_a_failed_or_interrupted_command_releases_nothing(shop):
    shop.yr("deploy", ".")
    shop.edit(2)
    for key in "build", "release":
        declare(shop, **{key: "cat; printf 'no %s' table\n(exit 3)\ntrue"})
        output = shop.yr("deploy", ".", status=1)
        assert "no table\n" in output and f"the {key} command failed with exit status 3" in output
        shop.assert_runs(1)
    entries = json.loads(shop.yr("audit", "-o", "json"))["items"]
    failure, start, *_ = [entry["status"] for entry in entries if "/releases" in entry["path"]]
    assert start == 200 and failure >= 400
    declare(shop, build="truncate -s 2G large")
    assert "let the build delete" in shop.yr("deploy", ".", status=1)

    declare(shop, release="echo $$; exec sleep 600")
    with shop.begin("deploy", ".") as deploying:
        pid = next(line for line in deploying.stdout if line.strip().isdigit())
        assert shop.run("seen()[0]") == 1
        deploying.kill()
    until(lambda: has_ended(pid) and shop.shown()["state"] == "ready")
    shop.assert_runs(1)


def test_a_one_off_command_has_the_release_its_input_and_its_status(shop):
    assert "not deployed" in shop.yr("apps", "run", "true", status=1)
    shop.yr("deploy", ".")
    program = "from shop.orders import *; yr.init(); print(seen(), order.start(False).result()); exit(7)"
    expected = [1, "live", SECRET[::-1], "$1"]
    assert shop.yr("apps", "run", "python", "-c", program, status=7) == f"{expected} {expected}\n"
    text = os.urandom(3 << 20).hex()
    assert shop.yr("apps", "run", "cat", stdin=text) == text
    assert shop.yr("apps", "run", "head -c 3", stdin=text) == text[:3]
    assert shop.yr("apps", "run", stdin="echo $MODE") == "live\n"
    assert "not found" in shop.yr("apps", "run", "absent", "--help", status=127)
    assert "48 KiB" in shop.yr("apps", "run", "echo", "x" * 50_000, status=1)
    assert has_ended(shop.yr("apps", "run", "setsid sleep 600 & echo $!"))
    assert_only_developers_of_the_tenant_reach_a_command(shop)

    for end, status in (lambda: running.send_signal(signal.SIGINT), 130), (shop.node.crash, 1):
        with shop.begin("apps", "run", "echo $$; exec sleep 600") as running:
            pid = running.stdout.readline()
            end()
            assert running.wait() == status
        until(lambda pid=pid: has_ended(pid))


def test_the_workers_of_a_one_off_command_have_the_release_also_on_another_node(shop, tmp_path_factory):
    program = """import os, yr
from shop.orders import seen
@yr.instance(custom_resources={"far": 1})
class Worker:
    def look(self):
        import ledger
        return [*seen(), ledger.VERSION]
yr.init()
print(yr.get(Worker.invoke().look.invoke()))"""
    publish(shop.folder.parent / "wheels", "ledger", "1.0")
    requirements = f"--no-index\n--find-links {shop.folder.parent}/wheels\nledger\n"
    write(
        shop.folder, {"pyproject.toml": PYPROJECT.replace("dependencies = []\n", ""), "requirements.txt": requirements}
    )
    with Node(tmp_path_factory.mktemp("yr"), YR_PYTHON=sys.executable).start("--resource", "far=9", join=shop.node):
        shop.yr("deploy", ".")
        assert shop.yr("apps", "run", "python", "-c", program).endswith(f"{[1, 'live', SECRET[::-1], '$1', '1.0']}\n")
    (shop.folder / "requirements.txt").unlink()
    declare(shop)


def test_a_program_of_a_service_keeps_the_release_through_a_crash_of_the_daemon(shop):
    program = """import os, pathlib, time, yr
yr.init()
while True:
    asked = pathlib.Path("asked")
    if asked.exists():
        mode = yr.get(yr.instance(type("Mode", (), {"read": lambda _: os.getenv("MODE")})).invoke().read.invoke())
        yr.kv_write(asked.read_text(), str(mode).encode())
        asked.unlink()
    time.sleep(0.05)
"""
    write(shop.folder, {"poll.py": program})
    declare(shop, '[tool.yr.services.poll]\ncommand = "python poll.py"\nno-port = true\nmin = 1\n')
    shop.yr("deploy", ".")
    for key in "before", "after":
        ask = f"import yr; yr.init(); open('new', 'w').write('{key}'); __import__('os').rename('new', 'asked')"
        assert shop.yr("apps", "run", "python", "-c", f"{ask}; print(bytes(yr.kv_read('{key}', 90)))") == "b'live'\n"
        shop.node.crash()
        until(lambda: shop.begin("apps", "run", "true").wait() == 0)
    declare(shop)
    shop.yr("deploy", ".")


def test_a_terminal_has_its_size_hides_passwords_and_passes_ctrl_c(shop):
    shop.yr("deploy", ".")
    program = """import getpass, os, time
try:
    print(getpass.getpass()[::-1], *os.get_terminal_size())
    while True: time.sleep(0.1)
except KeyboardInterrupt: exit(9)"""
    keyboard, terminal = pty.openpty()
    fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("4H", 31, 97, 0, 0))
    before, screen = termios.tcgetattr(terminal), b""
    with open(keyboard, "r+b", 0) as keys, open(terminal) as tty:
        running = shop.begin("apps", "run", "python", "-c", program, stdin=tty, stdout=tty)
        for awaited, typed in (b"Password:", b"drawer\r"), (b"reward 97 31", b"\x03"):
            while awaited not in screen:
                screen += keys.read(1000)
            keys.write(typed)
        assert running.wait() == 9
        assert b"drawer" not in screen and termios.tcgetattr(terminal) == before


def assert_only_developers_of_the_tenant_reach_a_command(shop: Shop) -> None:
    path = "/yr/v1/applications/book-shop/commands"
    with shop.node.request("POST", path, '{"argv": ["cat"]}') as response:
        to_input = f"{path}/{json.loads(response.readline())['command']}/input"
        for tenant, role, allowed in ("bank", "developer", 0), ("default", "viewer", 0), ("default", "developer", 1):
            issued = json.loads(shop.node.yr("token", "create", "--tenant", tenant, "--role", role, "-o", "json"))
            for target, body in (path, '{"argv": ["true"]}'), (to_input, '{"data": "eA=="}'):
                status, text = shop.node.ask("POST", target, body, {"X-Auth": issued["token"]})
                assert status in ([200] if allowed else [401, 403, 404]), text


def test_large_variables_and_secrets_reach_every_part(shop):
    shop.yr("secrets", "set", f"PASSWORD={'s' * 98_000}")
    many_tasks = "".join(f"@yr.task\ndef task{n}(): pass\n" for n in range(20))
    write(
        shop.folder,
        {"pyproject.toml": PYPROJECT.replace("live", "v" * 98_000), "src/shop/orders.py": ORDERS + many_tasks},
    )
    shop.yr("deploy", ".")
    shop.assert_runs(1, mode="v" * 98_000, secret="s" * 98_000)
    assert shop.yr("apps", "run", "echo ${#MODE} ${#PASSWORD}") == "98000 98000\n"


def test_tasks_start_prefers_the_application_of_the_folder(shop):
    shop.yr("deploy", ".", "--name", "another", "-e", "PASSWORD=x", "-e", "MODE=other")
    shop.yr("deploy", ".")
    assert json.loads(shop.yr("tasks", "start", "order", "false", "--wait"))[1] == "live"


def test_commands_and_services_share_a_lasting_file(shop):
    declare(shop, lasting=["rows.db"], build="true", release="echo $YR_RELEASE >>rows.db")
    shop.yr("deploy", ".")
    shop.yr("apps", "run", "echo by hand >>rows.db")
    shop.edit(2)
    shop.yr("deploy", ".")
    assert shop.run("(pathlib.Path(__file__).parents[2] / 'rows.db').read_text()") == "1\nby hand\n2\n"
