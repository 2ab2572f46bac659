"""C++ and Java workers in an image without Python, and the C++ warning about limits."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import urllib.request
from pathlib import Path

import pytest
import yr
from container_lab import HOST, Node, Registry, java_layer, output

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("java_sdk")]
SDK = Path(__file__).parents[2] / "build" / "cpp" / "sdk"
CPP = """#include "yr/yr.h"
std::string image() { return std::getenv("IMAGE"); }
YR_INVOKE(image);
int main(int argc, char **argv) {
    YR::Init(argc, argv);
    YR::InvokeOptions options;
    options.memoryLimit = 1024;
    YR::Function(image).Options(options).Invoke();
    YR::Finalize();
}"""
JAVA = 'public class Where { public static String image() { return System.getenv("IMAGE"); } }'


@pytest.fixture(scope="module")
def code(home: Path) -> Path:
    """A directory with a C++ library, a C++ driver and a jar."""
    path = home / "public" / "native"
    path.mkdir()
    (path / "Where.java").write_text(JAVA)
    output("sh", "-c", "javac Where.java && jar cf where.jar Where.class && rm Where.class", cwd=path)
    output("c++", "-std=c++17", "-fPIC", f"-I{SDK}/include", "-xc++", "-c", "-", "-owhere.o", stdin=CPP, cwd=path)
    for target in ["-shared", "-olibwhere.so"], ["-odriver", f"-Wl,-rpath,{SDK}/lib"]:
        output("c++", "where.o", *target, f"-L{SDK}/lib", "-lyr-api", cwd=path)
    return path


@pytest.mark.usefixtures("driver")
def test_cpp_and_java_in_an_image(registry: Registry, code: Path, tmp_path: Path) -> None:
    def register(runtime: str) -> str:
        body = {"name": f"0-where-{runtime}", "kind": "yrlib", "runtime": runtime, "codePath": str(code)}
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        direct.open(f"http://{HOST}:8888/serverless/v1/functions", json.dumps(body).encode(), 60).close()
        return f"sn:cn:yrk:default:function:{body['name']}:$latest"

    options = yr.InvokeOptions(
        image=registry.push("native", java_layer(tmp_path / "jre", SDK / "lib" / "libyr-core.so"))
    )
    for function in yr.cpp_function("image", register("cpp11")), yr.java_function("Where", "image", register("java17")):
        assert yr.get(function.options(options).invoke(), 60) == "native"


def test_uploaded_code_runs_in_an_image(
    node: Node, registry: Registry, code: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    private = shutil.copytree(code, tmp_path / "private")  # containers may not read this folder
    image = registry.push("uploads", java_layer(tmp_path / "jre", SDK / "lib" / "libyr-core.so"))
    urn = "sn:cn:yrk:default:function:0-defaultservice-%s:$latest"
    monkeypatch.setenv("YR_AGENT_SOCKET", node.socket)
    yr.init(yr.Config(load_paths=[str(private)]))
    try:
        for function in yr.cpp_function("image", urn % "cpp"), yr.java_function("Where", "image", urn % "java"):
            assert yr.get(function.options(yr.InvokeOptions(image=image)).invoke(), 60) == "uploads"
    finally:
        yr.finalize()


def test_cpp_warns_of_limits_without_cgroups(
    node: Node, home: Path, code: Path, request: pytest.FixtureRequest
) -> None:
    def warns(on: Node) -> bool:
        env = {**os.environ, "YR_AGENT_SOCKET": on.socket}
        done = subprocess.run([code / "driver"], env=env, capture_output=True, text=True, timeout=60, check=True)
        return "memoryLimit has no effect" in done.stderr

    unlimited = Node(home / "unlimited", "127.0.0.8", {"limits.cgroups": False})
    request.addfinalizer(unlimited.stop)
    assert (warns(node), warns(unlimited)) == (False, True)
