"""Nodes on loopback, and C++ programs that use them."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
YR = os.environ.get("YR_BIN") or str(ROOT / "build" / "yr")
SANITIZE = os.environ.get("YR_CPP_SANITIZE", "")  # what to pass to -fsanitize=
OUT = ROOT / "build" / SANITIZE.partition(",")[0]
SDK = OUT / "cpp" / "sdk"
BUILD = OUT / "cpp-tests"
TIMEOUT = 180


def urn(name: str) -> str:
    return f"sn:cn:yrk:default:function:0-test-{name}:$latest"


def until(condition):
    deadline = time.monotonic() + TIMEOUT
    while not (value := condition()):
        assert time.monotonic() < deadline, "it did not happen"
        time.sleep(0.02)
    return value


def run(*argv, timeout: float | None = TIMEOUT, **how) -> str:
    done = subprocess.run(argv, capture_output=True, text=True, errors="replace", timeout=timeout, **how)
    assert done.returncode == 0, f"status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


def cmake(source: Path, build: Path, *options: str, target: str = "all") -> Path:
    if not (build / "build.ninja").exists():
        cache = ["-DCMAKE_CXX_COMPILER_LAUNCHER=ccache"] if shutil.which("ccache") else []
        flags = [f"-DCMAKE_CXX_FLAGS=-fsanitize={SANITIZE} -fno-sanitize-recover=all -g1"] if SANITIZE else []
        run("cmake", "-S", source, "-B", build, "-G", "Ninja", *cache, *flags, *options)
    env = {**os.environ, "CCACHE_BASEDIR": str(ROOT)}
    run("cmake", "--build", build, "--target", target, "-j", str(os.cpu_count()), timeout=None, env=env)
    return build


class Node:
    """It has 16 cores and two of `ssd`. Programs find it through `env`."""

    def __init__(self, prefix: Path) -> None:
        self.prefix = prefix
        self.env = {name: value for name, value in os.environ.items() if not name.startswith("YR")}
        self.env.update(YR_MASTER_INFO_PATH=str(prefix / "yr_current_master_info"), YR_PYTHON=sys.executable)
        if SANITIZE:  # reports go to files, so that those of workers count too; workers never free their instances
            options = f"log_path={prefix}/report:handle_segv=0:handle_sigfpe=0:detect_leaks=0:die_after_fork=0"
            self.env.update(ASAN_OPTIONS=options, TSAN_OPTIONS=options, YR_CPP_SDK=str(SDK))

    def start(self, *args: str) -> None:
        functions = {
            "cpp": {"runtime": "cpp11", "codePath": str(BUILD / "functions"), "environment": {"FROM_YAML": "yes"}},
            "plugin": {"runtime": "cpp11", "codePath": str(BUILD / "plugin")},
            "own": {"runtime": "cpp11", "codePath": str(BUILD), "handler": "own-worker"},
            "py": {"runtime": "python3", "codePath": str(HERE / "modules")},
        }
        services = self.prefix / "services.yaml"
        services.write_text(json.dumps([{"service": "test", "kind": "yrlib", "functions": functions}]))
        values = ['host_ip="127.0.0.1"', "cpu_num=16000", "memory_num=65536", "shared_memory_num=512"]
        settings = [f"values.{value}" for value in values]
        settings.append(f'function_master.args.services_path="{services}"')
        settings.append("function_master.args.max_priority=10")
        settings.append("function_agent.args.custom_resources='{\"ssd\":2}'")
        self.yr("start", *(word for setting in settings for word in ("-s", setting)), *args)

    def yr(self, *args: str) -> str:
        return run(YR, *args, "--log-dir-prefix", self.prefix, env=self.env)

    def daemon(self) -> int:
        """The process that the node's parent starts again when it dies."""
        parent = json.loads(next(self.prefix.glob("*/session.json")).read_text())["cluster_info"]["daemon"]["pid"]
        children = " ".join(file.read_text() for file in Path(f"/proc/{parent}/task").glob("*/children")).split()
        [pid] = [child for child in children if b"daemon" in Path(f"/proc/{child}/cmdline").read_bytes().split(b"\0")]
        return int(pid)

    def test(self, name: str, cwd: Path) -> subprocess.Popen:
        """Starts one test of the driver."""
        return subprocess.Popen(
            [BUILD / "driver", f"--gtest_filter={name}"],
            env={**self.env, "YRFUNCID": urn("cpp")},
            cwd=cwd,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
        )


def passes(test: subprocess.Popen) -> str:
    try:
        output = test.communicate(timeout=TIMEOUT)[0]
    finally:
        test.kill()
    assert test.returncode == 0 and "[  PASSED  ] 1 test" in output, f"status {test.returncode}\n{output}"
    return output
