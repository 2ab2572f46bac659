"""Clusters that the tests of this directory run on: one node, and three that share the work.

Each test is a driver of its own, from ``yr.init`` to ``yr.finalize``. ``YR_BIN`` names the binary that is tested.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import re
import signal
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
import yr

START_SECONDS = 60
# On three nodes some workers are on the driver's node and some are not, so one node adds little.
SIZES = [pytest.param(1, id="one-node", marks=pytest.mark.long), pytest.param(3, id="three-nodes")]
FREE_PORTS = ["values.function_proxy.grpc_listen_port=0", "values.ds_worker.port=0", "values.shared_memory_num=512"]
SERVICES = """
- service: shop
  kind: yrlib
  functions:
    cart: {{runtime: python3.11, cpu: 1000, memory: 500, codePath: {code}, environment: {{SHOP: open}}}}
"""


@dataclass
class Cluster:
    """Nodes of one cluster on this machine; the driver is connected to the first."""

    nodes: list[dict[str, Any]] = field(default_factory=list)  # what `yr start -o json` said
    prefixes: list[Path] = field(default_factory=list)
    code: Path = Path()  # code path of the registered function "0-shop-cart"
    packages: Path = Path()  # where environments are kept, for all nodes
    certificates: Path | None = None  # of nodes that speak TLS: `yr cert` made this directory

    @property
    def master_info(self) -> Path:
        """The file that tells a driver of the first node where its daemon is."""
        return self.info(0)

    def info(self, node: int) -> Path:
        """The file that tells a driver of a node where its daemon is."""
        return self.prefixes[node] / "yr_current_master_info"

    def power_off(self, node: int) -> None:
        """Kill every process of a node at once."""
        parent = self.nodes[node]["pid"]
        os.kill(parent, signal.SIGSTOP)  # it would start a daemon anew
        for pid in [*_descendants(parent), parent]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)


@pytest.fixture(scope="session", params=SIZES)
def cluster(
    request: pytest.FixtureRequest, binary: Path, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Cluster]:
    """A cluster of one node, then one of three whose first has room for three workers only: the rest go elsewhere.

    Tests that ask for it by ``parametrize`` may also have one ``"tls"`` node, which speaks TLS.
    """
    certificates = None
    if request.param == "tls":
        certificates = tmp_path_factory.mktemp("certificates")
        for what in (["init"], ["issue", "--host", "127.0.0.1", "node0"]):
            subprocess.run([binary, "cert", "--dir", certificates, *what], check=True, capture_output=True)
    memory = [1500, 32000, 32000] if request.param == 3 else [32000]
    with _made(binary, tmp_path_factory, memory, certificates) as made:
        yield made


@pytest.fixture(scope="module", params=SIZES)
def own_cluster(
    request: pytest.FixtureRequest, binary: Path, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Cluster]:
    """Clusters for the tests of one file, which leave workers behind."""
    with _made(binary, tmp_path_factory, [32000] * request.param) as made:
        yield made


@pytest.fixture
def fragile(
    binary: Path, tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Cluster]:
    """Three nodes that a test may break. Drivers find the first one, and workers that need over 1500 MB the others."""
    with _made(binary, tmp_path_factory, [1500, 32000, 32000]) as made:
        monkeypatch.setenv("YR_MASTER_INFO_PATH", str(made.master_info))
        yield made
        yr.finalize()


@contextlib.contextmanager
def _made(
    binary: Path, tmp_path_factory: pytest.TempPathFactory, memory: list[int], certificates: Path | None = None
) -> Iterator[Cluster]:
    made = Cluster(code=tmp_path_factory.mktemp("code"), packages=tmp_path_factory.mktemp("packages"))
    made.certificates = certificates
    (made.code / "services.yaml").write_text(SERVICES.format(code=made.code))
    try:
        for number, size in enumerate(memory):
            made.prefixes.append(tmp_path_factory.mktemp(f"node{number}"))
            made.nodes.append(_start(binary, made, size))
        yield made
    finally:
        for prefix in reversed(made.prefixes):
            subprocess.run(
                [binary, "stop", "--no-handover", "--log-dir-prefix", prefix],
                timeout=START_SECONDS,
                capture_output=True,
            )
        crashed = [line for prefix in made.prefixes for line in _crashes(prefix)]
        assert not crashed, f"a daemon crashed, although its parent made up for it: {crashed}"


def _descendants(pid: int) -> list[int]:
    children = []
    for task in Path(f"/proc/{pid}/task").glob("*/children"):
        with contextlib.suppress(OSError):
            children += [int(child) for child in task.read_text().split()]
    return children + [pid for child in children for pid in _descendants(child)]


def _crashes(prefix: Path) -> list[str]:
    """What daemons said that ended by a mistake of their own."""
    text = "".join(log.read_text(errors="replace") for log in prefix.glob("2*/logs/yr_daemon.log"))
    return re.findall(r"^.*(?:panic: |fatal error: |\[signal SIG).*$", text, re.MULTILINE)


def _start(binary: Path, cluster: Cluster, memory: int) -> dict[str, Any]:
    number = len(cluster.prefixes) - 1
    settings = [*FREE_PORTS, f'values.node_id="node{number}"', 'values.host_ip="127.0.0.1"']
    settings += ["values.cpu_num=16000", f"values.memory_num={memory}"]
    settings += [f'values.packages.dir="{cluster.packages}"']
    settings += [f'function_agent.env.INIT_LABELS="{{\\"place\\":\\"node{number}\\"}}"']
    if cluster.certificates:
        settings += ["values.fs.tls.enable=true", f'values.fs.tls.base_path="{cluster.certificates}/node{number}"']
    if number == 0:
        role = ["--master", "-p", str(cluster.code / "services.yaml")]
        settings.append("values.function_master.global_scheduler_port=0")
    else:
        token = str(cluster.prefixes[0] / "data" / "token")
        role = ["--join", cluster.nodes[0]["master_address"], "--token-file", token]
    command = [str(binary), "start", *role, "--log-dir-prefix", str(cluster.prefixes[-1]), "-o", "json"]
    for setting in settings:
        command += ["-s", setting]
    started = subprocess.run(command, capture_output=True, text=True, timeout=START_SECONDS)
    assert started.returncode == 0, started.stderr
    answer: dict[str, Any] = json.loads(started.stdout)
    return answer


@pytest.fixture
def config(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> Iterator[yr.Config]:
    """A ``Config`` for the cluster; the test calls ``yr.init`` itself. Afterwards ``yr.finalize`` is called."""
    for variable in [v for v in os.environ if v.startswith("YR_")]:
        monkeypatch.delenv(variable)
    monkeypatch.setenv("YR_MASTER_INFO_PATH", str(cluster.master_info))
    yield yr.Config()
    yr.finalize()


@pytest.fixture
def driver(config: yr.Config) -> yr.config.ClientInfo:
    """This process is a driver of the cluster for the length of the test."""
    return yr.init(config)


@pytest.fixture
def far(config: yr.Config, cluster: Cluster) -> yr.Config:
    """A ``Config`` with which a driver connects as from a machine without a node."""
    return dataclasses.replace(
        config,
        server_address=cluster.nodes[0]["server_address"],
        in_cluster=False,
        enable_tls=cluster.certificates is not None,
        auth_token=(cluster.prefixes[0] / "data" / "token").read_text().strip(),
    )
