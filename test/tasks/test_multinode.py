"""The package multinode as it is published: its command, its library and its worker."""

import re
import shutil
import sys
from pathlib import Path

import pytest
from node import ROOT, YR, Node, tls_values, until

HERE = Path(__file__).parent
BIN = ROOT / "build" / "tools" / "multinode" / "bin"
MULTINODE, PYTHON = BIN / "multinode", BIN / "python"

pytestmark = pytest.mark.skipif(
    not MULTINODE.exists(), reason="the multinode client is not installed; type `scripts/setup.sh multinode`"
)


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("yr"), YR_PYTHON=str(PYTHON)).start(cpu=3000) as node:
        node.yr("multinode", "login")
        yield node


@pytest.fixture
def project(tmp_path):
    return shutil.copytree(HERE / "project", tmp_path / "project")


def deploy(node, project, name, command="deploy", status=0):
    return node.run(YR, "multinode", "--", MULTINODE, command, project, f"--project-name={name}", status=status)


def test_the_library_from_deploy_to_undeploy(node, project):
    assert "successfully deployed" in deploy(node, project, "shop")
    node.run(PYTHON, HERE / "caller.py")

    id = node.yr("tasks", "list", "--name", "power", "--state", "succeeded").split("\n")[1].split()[0]
    about = ["--project-name=shop", "--function-name=power", f"--invocation-id={id}"]
    execution = re.search("exe-[0-9a-f]{32}", node.run(MULTINODE, "describe", *about))[0]
    assert node.run(MULTINODE, "logs", *about, f"--execution-id={execution}") == "raising 5\n"

    node.run(MULTINODE, "undeploy", "--project-name=shop")
    until(lambda: "shop" not in node.yr("tasks", "projects"))


def test_old_versions_stay_with_their_variables(node, project):
    (project / ".env").write_text("# words\nWORD = two words\nMULTINODE_PROJECT_NAME=other\n")
    old = deploy(node, project, "words").split()[-1]
    (project / ".env").write_text('WORD="new"\n')
    deploy(node, project, "words", "upgrade")
    program = f"""
from multinode import get_deployed_function
functions = [get_deployed_function("words", "variable", version) for version in ("{old}", None)]
print([f.await_result(id) for f, id in [(f, f.start("WORD")) for f in functions]])
"""
    assert node.run(PYTHON, "-c", program) == "['two words', 'new']\n"


def test_a_start_cannot_depend_on_a_transaction_of_django(node, project):
    deploy(node, project, "billing")
    program = """
import django.conf, django.db.transaction, pytest, yr
django.conf.settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
django.setup()
yr.init()
power = yr.tasks.find("power", project="billing")
with django.db.transaction.atomic():
    with pytest.raises(ValueError, match="power is no yr.task.*on_commit=False"):
        power.start(2)
    print(power.options(on_commit=False).start(3).result(), len(list(yr.tasks.search(project="billing"))))
"""
    assert node.run(sys.executable, "-c", program) == "9 1\n"


def test_an_invocation_that_fits_on_no_node_says_so(node, project):
    (project / "main.py").write_text((project / "main.py").read_text().replace("cpu=3", "cpu=4"))
    deploy(node, project, "large")
    program = """
import time, multinode
f = multinode.get_deployed_function("large", "greedy")
id = f.start()
while not (seen := f.get(id)).error:
    time.sleep(0.1)
print(seen.status, seen.num_failed_attempts, seen.error)
"""
    said = node.run(PYTHON, "-c", program)
    assert said.startswith("PENDING 0 ") and "4000" in said
    until(lambda: re.search(r"1 x task greedy \(CPU=4000 .*fits on no node", node.yr("status")))
    node.run(MULTINODE, "undeploy", "--project-name=large")


def test_a_project_that_cannot_run_is_not_deployed(node, project):
    (project / "local.py").touch()
    (project / ".dockerignore").write_text("local.py")
    (project / "main.py").write_text("import local\n" + (project / "main.py").read_text())
    said = deploy(node, project, "broken", status=1)
    assert "No module named 'local'" in said and 'main.py", line 1' in said

    (project / "requirements.txt").write_text("no-such-package")
    assert "No matching distribution found for no-such-package" in deploy(node, project, "broken", status=1)
    assert "broken" not in node.yr("tasks", "projects")


def test_logging_in_with_what_status_shows(node, tmp_path):
    url = re.search(r"multinode: (\S+)", node.yr("status"))[1]
    other = Node(tmp_path)
    assert "API key is invalid" in other.run("setsid", "-w", MULTINODE, "login", stdin=f"{url}\nwrong\n", status=1)
    other.run("setsid", "-w", MULTINODE, "login", stdin=f"{url}/\n{node.token}\n")
    assert (node.prefix / ".multinode" / "config.json").stat().st_mode & 0o777 == 0o600


def test_a_cluster_with_tls(project: Path, tmp_path: Path) -> None:
    program = 'import multinode; print(multinode.get_deployed_function("safe", "variable").call_remote("WORD"))'
    (project / ".env").write_text("WORD=encrypted\n")
    with Node(tmp_path, YR_PYTHON=str(PYTHON)).start(cpu=3000, values=tls_values(tmp_path / "certs")) as node:
        assert f"multinode: https://{node.address}/multinode" in node.yr("status")
        bundle = node.yr("multinode", "login").split("SSL_CERT_FILE=")[1].strip()
        assert "successfully deployed" in deploy(node, project, "safe")
        assert "CERTIFICATE_VERIFY_FAILED" in node.run(PYTHON, "-c", program, status=1)
        assert node.run("env", f"SSL_CERT_FILE={bundle}", PYTHON, "-c", program) == "encrypted\n"
