"""Tasks, actors, services, jobs and Multinode projects in images, on a node that also runs plain workers."""

from __future__ import annotations

import importlib
import json
import os
import sysconfig
import urllib.request
import zipfile
from pathlib import Path
from typing import Any

import pytest
import yr
from container_lab import HOST, Node, Registry, busybox_layer, packages_layer, python_layer
from yr import actors
from yr._core.transport import http
from yr._workloads.tasks.steps import attempt

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("driver")]
MULTINODE = Path(__file__).parents[2] / "build" / "tools" / "multinode"
HANDLER = "import os\ndef handler(event, context): return os.environ.get('IMAGE', 'plain')"


@pytest.fixture(scope="module")
def tools(registry: Registry) -> str:
    """An image with pip, uvicorn and Multinode's client, because the tests reach no package index."""
    server = [Path(sysconfig.get_path("purelib"), name) for name in ("uvicorn", "h11", "websockets")]
    layer = packages_layer(*MULTINODE.glob("lib/*/site-packages/*"), *server)
    return registry.push("tools", busybox_layer(), python_layer(), layer)


def images(node: Node, host: str) -> set[str]:
    """Return the pinned images of a class's instances, without their digests."""
    listed = json.loads(node.yr("list", "instances", "-o", "json"))
    return {item.get("image", "").rpartition("@sha256:")[0] for item in listed if item["class"] == host}


def test_task_with_a_step_a_child_and_an_actor(node: Node, python: str) -> None:
    class Where(actors.Actor[dict]):
        def image(self) -> str:
            return os.environ["IMAGE"]

    @yr.task
    def child() -> str:
        return os.environ["IMAGE"]

    @yr.step
    def ask() -> str:
        return Where.named("one").image()

    @yr.task(image=python, retries=0)
    def parent() -> list[str]:
        host: Any = attempt.host
        api = http.Connection(os.environ["YR_AGENT_SOCKET"], 60)
        api.request("GET", "/multinode/projects/other/versions/latest", None, {"Authorization": f"Bearer {host.key}"})
        if api.getresponse().status != 403:
            return ["the key of a task's worker opens Multinode's projects"]
        return [child.start().result(), ask()]

    actors.register(Where, image=python)
    assert parent.start().result(60) == ["python", "python"]
    assert images(node, "yr._tasks.host.Host") == images(node, "yr.actors._host.Host") == {python}


def test_a_container_starts_only_contained_work(python: str) -> None:
    def where() -> list:
        return [os.environ.get("IMAGE"), "tap0" in Path("/proc/net/dev").read_text()]

    class Inner(actors.Actor[dict]):
        def look(self) -> list:
            return where()

    def status(method: str, path: str) -> int:
        api = http.Connection(os.environ["YR_AGENT_SOCKET"], 60)
        api.request(method, path, "{}")
        return api.getresponse().status

    @yr.invoke
    def start() -> Any:
        actors.register(Inner)
        refused = {status("POST", "/yr/v1/jobs"), status("POST", "/serverless/v1/functions")}
        refused |= {status("GET", "/yr/v1/config"), status("GET", "/yr/v1/instances?tenant=bank")}
        devices = yr.sandbox.Sandbox(sandbox_type="docker").read_file("/proc/net/dev")
        return yr.task(where).start().result(60), Inner.named("one").look(), b"tap0" in devices, refused

    found = yr.get(start.options(image=python, runtime_env={"container": {"block_network": True}}).invoke(), 120)
    assert found == (["python", False], ["python", False], False, {403})


def test_services_and_a_job(node: Node, tools: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("app.py").write_text(HANDLER)
    node.yr("deploy", "app.py:handler", "--name", "demo/where", "--image", tools)
    assert "tools" in node.yr("invoke", "demo/where")
    assert images(node, "yr._service.host.Host") == {tools}
    Path("web.py").write_text("""import os
async def app(scope, receive, send):
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": os.environ["IMAGE"].encode()})""")
    command = "cd /tmp && printf $IMAGE >index.html && httpd -f -p 127.0.0.1:$PORT"
    for name, code in {"asgi": ["web.py:app"], "command": ["--command", command]}.items():
        node.yr("deploy", *code, "--name", f"demo/{name}", "--image", tools)
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        assert direct.open(f"http://{HOST}:8888/apps/demo/{name}/", timeout=60).read() == b"tools"
    program = "import yr, os; yr.init(); print('in', yr.get(yr.invoke(lambda: os.environ['IMAGE']).invoke()))"
    assert "in tools" in node.yr("job", "submit", "--image", tools, "--", "python3", "-c", program)
    assert tools + "@sha256:" in node.yr("list", "jobs", "-o", "json")


@pytest.mark.parametrize("runtime", ["runc", "runsc"])
def test_pip_installs_once(tools: str, tmp_path: Path, runtime: str) -> None:
    with zipfile.ZipFile(tmp_path / "extra-1-py3-none-any.whl", "w") as wheel:
        wheel.writestr("extra.py", f"NAME = {runtime!r}")
        wheel.writestr("extra-1.dist-info/METADATA", "Metadata-Version: 2.1\nName: extra\nVersion: 1\n")
        wheel.writestr("extra-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
        wheel.writestr("extra-1.dist-info/RECORD", "")

    @yr.invoke
    def look() -> Any:
        extra: Any = importlib.import_module("extra")
        return extra.NAME, os.access(extra.__file__, os.W_OK), os.stat(extra.__file__).st_mtime_ns

    env: dict[str, Any] = {"image": tools, "container": {"runtime": runtime, "block_network": True}}
    env.update(working_dir=str(tmp_path), pip=["--no-index", "--find-links .", "extra"])
    first, second = (yr.get(look.options(runtime_env=env, cpu=cpu).invoke(), 120) for cpu in (500, 600))
    assert first == second == (runtime, False, first[2])


def test_application_with_a_secret(node: Node, tools: str, tmp_path: Path) -> None:
    (tmp_path / "pyproject.toml").write_text(f"""[project]
name = "packed"
dependencies = ["h11; python_version < '3'", "openyuanrong", "click"]
[tool.yr]
image = "{tools}"
modules = ["packed"]
services.api.entry = "packed:handler"
""")
    (tmp_path / "src").mkdir()
    (tmp_path / "src" / "packed.py").write_text("""import os, yr
@yr.task
def where(): return os.environ["IMAGE"] + os.environ["MARK"]
def handler(event, context): return [where(), where.start().result()]""")
    node.yr("deploy", tmp_path, "-e", "MARK=!")
    assert json.loads(node.yr("invoke", "packed/api")) == ["tools!", "tools!"]
    assert "click==" in node.yr("apps", "show", "packed", "-o", "json")
    node.yr("apps", "remove", "packed", "--yes")


def test_multinode_project(node: Node, tools: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(node.env, "HOME", str(tmp_path))
    monkeypatch.delitem(node.env, "PYTHONPATH")
    project = tmp_path / "project"
    project.mkdir()
    (project / ".env").write_text(f"YR_IMAGE={tools}\nPIP_NO_INDEX=1\n")
    (project / "main.py").write_text("""import os, multinode
mn = multinode.Multinode()
@mn.function()
def where(): return os.environ["IMAGE"]""")
    node.yr("multinode", "--", MULTINODE / "bin" / "multinode", "deploy", project, "--project-name=boxed")
    call = "import multinode; print(multinode.get_deployed_function('boxed', 'where').call_remote())"
    assert node.run(MULTINODE / "bin" / "python", "-c", call) == "tools\n"
    assert tools in images(node, "yr._tasks.host.Host")
