"""What a tenant's plain workers can reach on their node, and that their own work goes on.

All files lie below pytest's temporary folder, which only its owner can enter.
"""

from __future__ import annotations

import contextlib
import json
import os
import shlex
import signal
import site
import sys
import venv
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from node import Node, pause, until
from packaged import LANDLOCK_ABI, require

CREDENTIALS = {"AWS_ACCESS_KEY_ID": "a", "OTEL_EXPORTER_OTLP_HEADERS": "b=c", "DB": "postgres://me:word@db/x"}
HANDLER = """
import os
def visit(event, context):
    print("visited")
    seen = []
    for folder in os.path.dirname(__file__), os.environ["YR_APP_DATA"]:
        with open(folder + "/visits", "a+") as file:
            file.write("x")
            seen.append([file.name, file.tell()])
    return seen
"""


@pytest.fixture(scope="module", params=["users", "landlock"])
def protection(request: pytest.FixtureRequest) -> str:
    require(request.param)
    return str(request.param)


@pytest.fixture(scope="module")
def node(protection: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    values = {} if protection == "users" else {"tenants.protection": protection}
    with Node(tmp_path_factory.mktemp("node"), **CREDENTIALS) as node:
        yield node.start('-sfunction_agent.env.HF_TOKEN="for-all"', values=values)


def job(node: Node, tenant: str, script: str) -> list[str]:
    """Runs a shell script, and returns the lines that it has marked with "> "."""
    printed = node.yr("job", "submit", "--tenant", tenant, "--", script)
    return [line[2:] for line in printed.splitlines() if line.startswith("> ")]


def readable(node: Node, tenant: str, *paths: object) -> list[str]:
    assert all(os.path.isfile(str(path)) for path in paths), paths
    return job(node, tenant, f'for f in {shlex.join(map(str, paths))}; do cat "$f" >/dev/null && echo "> $f"; done; :')


def deploy(node: Node, tenant: str, folder: Path) -> None:
    (folder / "visits.py").write_text(HANDLER)
    node.yr("deploy", folder / "visits.py:visit", "--name", "demo/visit", "--tenant", tenant)


def visit(node: Node, tenant: str) -> dict[str, int]:
    return dict(json.loads(node.http(f"/invocations/{tenant}/demo/visit/", "{}")))


def test_a_worker_reads_no_credentials_and_no_other_tenants_files(node: Node, tmp_path: Path) -> None:
    for tenant in "shop", "lab":
        deploy(node, tenant, tmp_path)
    of_shop, of_lab = visit(node, "shop"), visit(node, "lab")
    assert [*of_shop.values(), *of_lab.values()] == [1, 1, 1, 1], "equal code shares no file"
    written = job(node, "shop", 'for d in "$HOME" "$TMPDIR"; do echo >$d/note; echo "> $d/note"; done')
    logs = list(node.prefix.glob("latest/logs/tenants/shop/*.out"))
    assert logs and len(written) == 2
    of_node = [node.data / "token", node.data / "secrets.key", f"/proc/{node.daemon()}/environ"]
    of_node += [f"/proc/{node.daemon()}/root{node.data}/token", *node.prefix.glob("latest/logs/*.*")]
    of_node += [node.prefix / "latest/run/plan.json", next(node.data.glob("records/**/MANIFEST*"))]
    assert readable(node, "lab", *of_node, *of_shop, *written, *logs, *of_lab) == list(of_lab)
    assert readable(node, "default", node.data / "token") == [str(node.data / "token")]

    until(lambda: "visited" in node.yr("logs", "demo/visit", "--tenant", "shop"))
    crashed = node.daemon()
    node.crash()
    until(lambda: node.daemon() != crashed)
    assert readable(node, "shop", *written, *of_lab) == written
    assert visit(node, "shop") == dict.fromkeys(of_shop, 2)


@contextlib.contextmanager
def hiding_a_key(tmp_path: Path) -> Iterator[tuple[Node, Path, Path]]:
    """Yields a node, a readable folder in which "key" is hidden, and that folder as a running worker sees it."""
    require("users")
    shared = tmp_path / "shared"
    shared.mkdir()
    shared.chmod(0o755)
    values = {"tenants.readable_dirs": [str(shared)], "tenants.hidden_paths": [str(shared / "key")]}
    with Node(tmp_path / "node").start(values=values) as node:
        (tmp_path / "pid.py").write_text("import os\ndef get(event, context): return os.getpid()")
        node.yr("deploy", tmp_path / "pid.py:get", "--name", "demo/pid", "--tenant", "lab")
        yield node, shared, Path(f"/proc/{int(node.http('/invocations/lab/demo/pid/', '{}'))}/root{shared}")


def test_a_replaced_hidden_file_is_covered_for_a_worker_of_an_earlier_daemon(tmp_path: Path) -> None:
    with hiding_a_key(tmp_path) as (node, shared, of_worker):
        crashed = node.daemon()
        node.crash()
        until(lambda: node.daemon() != crashed)
        for name in "key", "notes", "key":
            (shared / "draft").write_text("new")
            (shared / "draft").rename(shared / name)
            until(lambda: (of_worker / "key").read_text() == "")
        assert (of_worker / "notes").read_text() == "new"


@pytest.mark.known_fault("hidden-file-is-covered-late", raises=pytest.fail.Exception)
def test_a_replaced_hidden_file_stays_hidden_while_the_daemon_is_paused(tmp_path: Path) -> None:
    with hiding_a_key(tmp_path) as (node, shared, of_worker):
        (shared / "key").write_text("old")
        until(lambda: (of_worker / "key").read_text() == "")
        daemon = pause(node.daemon())
        try:
            (shared / "draft").write_text("new")
            (shared / "draft").rename(shared / "key")
            seen = (of_worker / "key").read_text()
        finally:
            os.kill(daemon, signal.SIGCONT)
    if seen:
        pytest.fail(f"the worker sees {seen!r}")


def test_a_service_whose_code_is_in_a_private_folder_is_told_so(node: Node, tmp_path: Path) -> None:
    (tmp_path / "visits.py").write_text(HANDLER)
    function = {"name": "0@demo@private", "kind": "faas", "runtime": "python3", "handler": "visits.visit"}
    headers = {"X-Auth": node.token, "X-Tenant-Id": "lab"}
    node.http("/serverless/v1/functions", json.dumps({**function, "codePath": str(tmp_path)}), headers=headers)
    assert f"tenant lab may not read {tmp_path}" in node.ask("POST", "/invocations/lab/demo/private/", "{}")[1]


def test_a_worker_is_not_the_nodes_user(node: Node, protection: str) -> None:
    status = "curl -s --noproxy '*' -o /dev/null -w '> %{http_code}\\n'"
    script = f"""echo "> $AWS_ACCESS_KEY_ID$OTEL_EXPORTER_OTLP_HEADERS$DB$HF_TOKEN"
        {status} http://{node.address}/api/jobs/
        kill -0 {node.daemon()}; echo "> $?"
        {status} --unix-socket {Path(node.socket).with_name("api.sock")} http://yr/api/jobs/
        yr job list >/dev/null && whoami && echo "> works" """
    signals, connects = (protection == "landlock" and abi > LANDLOCK_ABI for abi in (6, 9))
    assert job(node, "lab", script) == [
        "for-all",
        "401",
        "0" if signals else "1",
        "200" if connects else "000",
        "works",
    ]


DRIVER = """
import os, sys, yr, helper
yr.init(yr.Config(tenant_id=sys.argv[1]))
@yr.invoke
def look():
    shared = os.environ["SHARED_DIRECTORY_PATH"]
    open(f"{shared}/{os.environ['YR_TENANT_ID']}", "w").close()
    return helper.word(), sys.prefix, *os.listdir(shared)
print(*yr.get(look.options(yr.InvokeOptions(runtime_env={"shared_dir": {"name": "both", "TTL": 600}})).invoke()))
"""


def test_a_local_program_runs_from_a_private_folder(node: Node, tmp_path: Path) -> None:
    prefix = tmp_path / ".venv"
    venv.create(prefix, symlinks=True)
    (next(prefix.glob("lib/*/site-packages")) / "parent.pth").write_text("\n".join(site.getsitepackages()))
    (tmp_path / "main.py").write_text(DRIVER)
    for tenant, word in ("shop", "a"), ("shop", "edited"), ("lab", "other"):
        (tmp_path / "draft").write_text(f"def word(): return {word!r}")
        (tmp_path / "draft").rename(tmp_path / "helper.py")  # as editors save
        assert node.run(prefix / "bin/python", "main.py", tenant, cwd=tmp_path).split() == [word, str(prefix), tenant]


def test_a_job_cannot_open_a_private_folder_by_naming_it(node: Node, tmp_path: Path) -> None:
    (tmp_path / "plans").touch()
    program = f"import yr; yr.init(yr.Config(load_paths=[{str(tmp_path)!r}]))\n"
    program += "print('>', yr.get(yr.invoke(lambda: 7).invoke()))"
    assert job(node, "lab", shlex.join(["python3", "-c", program])) == ["7"]
    assert readable(node, "lab", tmp_path / "plans") == []


BACKEND = """
import os, zipfile
def build_wheel(folder, *args, **kwargs):
    with zipfile.ZipFile(folder + "/built-1-py3-none-any.whl", "w") as wheel:
        wheel.writestr("built.py", f"FOUND = {os.system('cat TOKEN') == 0}")
        wheel.writestr("built-1.dist-info/METADATA", "Metadata-Version: 2.1\\nName: built\\nVersion: 1")
        wheel.writestr("built-1.dist-info/WHEEL", "Wheel-Version: 1.0\\nRoot-Is-Purelib: true")
        wheel.writestr("built-1.dist-info/RECORD", "")
    return "built-1-py3-none-any.whl"
"""


@pytest.mark.long
def test_a_package_is_built_with_its_tenants_rights(node: Node, tmp_path: Path) -> None:
    (tmp_path / "backend.py").write_text(BACKEND.replace("TOKEN", str(node.data / "token")))
    (tmp_path / "pyproject.toml").write_text('[build-system]\nrequires=[]\nbuild-backend="backend"\nbackend-path=["."]')
    program = f"""import sys, yr; yr.init(yr.Config(tenant_id=sys.argv[1]))
options = yr.InvokeOptions(runtime_env={{"pip": [{str(tmp_path)!r}]}})
print("found:", yr.get(yr.invoke(lambda: __import__("built").FOUND).options(options).invoke()))"""
    for tenant, found in ("lab", False), ("default", True), ("shop", False):
        assert f"found: {found}" in node.run(sys.executable, "-c", program, tenant, cwd=tmp_path)


@pytest.mark.long
def test_a_tenants_release_records_its_packages_and_replaces_its_files(node: Node, tmp_path: Path) -> None:
    (tmp_path / "visits.py").write_text(HANDLER)
    (tmp_path / "requirements.txt").write_text("--no-index\nmsgpack")
    (tmp_path / "pyproject.toml").write_text('[tool.yr]\nname = "bar"\nservices.visit.entry = "visits:visit"')
    node.yr("deploy", tmp_path, "--tenant", "lab")
    assert "msgpack==" in node.yr("apps", "show", "bar", "--tenant", "lab", "-o", "json")
    node.yr("apps", "run", "--tenant", "lab", "--", "echo changed >visits.py", cwd=tmp_path)
    assert "The release replaces them" in node.yr("deploy", tmp_path, "--tenant", "lab", "-o", "json")
    assert node.yr("apps", "run", "--tenant", "lab", "--", "cat", "visits.py", cwd=tmp_path) == HANDLER


def test_a_release_writes_through_no_link_of_its_tenant(node: Node, tmp_path: Path) -> None:
    project, outside = tmp_path / "inn", tmp_path / "outside"
    outside.mkdir()
    (project / "pages").mkdir(parents=True)
    (project / "visits.py").write_text(HANDLER)
    (project / "pyproject.toml").write_text(
        '[project]\nname = "inn"\n[tool.yr]\nlasting = ["media"]\nrelease = "echo once >>media/log"\n'
        '[tool.yr.services.visit]\nentry = "visits:visit"'
    )
    node.yr("deploy", project, "--tenant", "lab")
    script = f"cat media/log; ln -sT {outside} pages"
    assert node.yr("apps", "run", "--tenant", "lab", "--", "sh", "-c", script, cwd=project) == "once\n"
    (project / "pages" / "index.html").touch()
    assert "pages" in node.yr("deploy", project, "--tenant", "lab", fails=True)
    assert not list(outside.iterdir())


@pytest.mark.edition("")
def test_without_an_edition_a_worker_has_the_nodes_user(tmp_path: Path) -> None:
    require("users" if os.geteuid() == 0 else "landlock")
    (tmp_path / "code").mkdir()
    with Node(tmp_path / "node", TMPDIR=str(tmp_path)).start() as node:
        token = str(node.data / "token")
        assert readable(node, "shop", token) == [token]
        deploy(node, "shop", tmp_path / "code")
        _, lasting = visit(node, "shop")
        node.stop()
        node.start(values={"tenants.protection": "auto"})
        assert readable(node, "shop", token) == []
        assert visit(node, "shop")[lasting] == 2


UPLOADS = """
import os
def store(event, context):
    folder = os.environ["YR_APP_DATA"] + "/" + event["folder"]
    os.makedirs(folder, exist_ok=True)
    open(f"{folder}/{os.getpid()}", "w").close()
    return [os.getuid(), os.getpid(), folder]
"""


@pytest.mark.edition("")
def test_what_a_worker_from_before_the_edition_writes_becomes_the_tenants(tmp_path: Path) -> None:
    def store(service: str, folder: str) -> list[Any]:
        event = json.dumps({"folder": folder})
        return list(json.loads(node.yr("invoke", f"site/{service}", event, "--tenant", "lab")))

    require("users")
    (site := tmp_path / "site").mkdir()
    (site / "uploads.py").write_text(UPLOADS)
    services = "".join(f'services.{name}.entry = "uploads:store"\n' for name in ("old", "new", "newer"))
    (site / "pyproject.toml").write_text(f'[tool.yr]\nname = "site"\n{services}')
    with Node(tmp_path / "node", TMPDIR=str(tmp_path)).start() as node:
        node.yr("deploy", site, "--tenant", "lab")
        node.stop()  # ends the workers that the release has left
        node.start()
        assert store("old", "first")[0] == 0
        node.yr("edition", "set", "0.6")
        user = store("new", "first")[0]
        assert user != 0 and store("old", "second")[0] == 0
        assert store("newer", "second")[0] == user
        _, pid, folder = store("old", "third")
        os.kill(pid, signal.SIGKILL)
        until(lambda: os.stat(folder).st_uid == user)


@pytest.mark.parametrize("wrapper", ["setpriv --bounding-set=-setuid", "unshare --map-root-user"])
def test_root_that_cannot_change_users_falls_back_to_landlock(wrapper: str, tmp_path: Path) -> None:
    require("users")
    require("landlock")
    with Node(tmp_path) as node:
        node.command[:0] = wrapper.split()
        with pytest.raises(AssertionError, match="does not work here"):
            node.start(values={"tenants.protection": "users"})
        node.start(values={"limits.cgroups": False})
        assert readable(node, "shop", node.data / "token", "/etc/passwd") == ["/etc/passwd"]
        assert "Landlock (ABI" in node.yr("doctor")
