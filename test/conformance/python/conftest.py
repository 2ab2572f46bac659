"""Clusters that the tests of this directory run on: one node, and three that share the work.

Each test is a driver of its own, from ``yr.init`` to ``yr.finalize``. ``YR_BIN`` names the binary that is tested.
"""

from __future__ import annotations

import contextlib
import dataclasses
import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
import yr
from node import Node, preloading, tls_values

# On three nodes some workers are on the driver's node and some are not, so one node adds little.
SIZES = [pytest.param(1, id="one-node", marks=pytest.mark.long), pytest.param(3, id="three-nodes")]
SERVICES = """
- service: shop
  kind: yrlib
  functions:
    cart: {{runtime: python3.11, cpu: 1000, memory: 500, codePath: {code}, environment: {{SHOP: open}}}}
"""


@dataclass
class Cluster:
    """Nodes of one cluster on this machine; the driver is connected to the first."""

    nodes: list[Node]
    code: Path  # code path of the registered function "0-shop-cart"
    certificates: Path | None  # of nodes that speak TLS: `yr cert` made this directory


@pytest.fixture(scope="session", params=SIZES)
def cluster(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """A cluster of one node, then one of three whose first has room for three workers only: the rest go elsewhere.

    Tests that ask for it by ``parametrize`` may also have one ``"tls"`` node, which speaks TLS.
    """
    certificates = tmp_path_factory.mktemp("certificates") if request.param == "tls" else None
    memory = [1500, 32000, 32000] if request.param == 3 else [32000]
    with _made(tmp_path_factory, memory, certificates) as made:
        yield made


@pytest.fixture(scope="module", params=SIZES)
def own_cluster(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Clusters for the tests of one file, which leave workers behind."""
    with _made(tmp_path_factory, [32000] * request.param) as made:
        yield made


@pytest.fixture
def fragile(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    """Three nodes that a test may break. Drivers find the first one, and workers that need over 1500 MB the others."""
    with _made(tmp_path_factory, [1500, 32000, 32000]) as made:
        monkeypatch.setenv("YR_MASTER_INFO_PATH", made.nodes[0].master_info)
        yield made
        yr.finalize()


@contextlib.contextmanager
def _made(
    tmp_path_factory: pytest.TempPathFactory, memory: list[int], certificates: Path | None = None
) -> Iterator[Cluster]:
    made = Cluster([], tmp_path_factory.mktemp("code"), certificates)
    services = made.code / "services.yaml"
    services.write_text(SERVICES.format(code=made.code))
    values = {"shared_memory_num": 512, "packages.dir": tmp_path_factory.mktemp("packages")}
    values |= tls_values(certificates) if certificates else {}
    with contextlib.ExitStack() as started:
        for number, size in enumerate(memory):
            name, master = f"node{number}", made.nodes[0] if number else None
            options = [f"""-sfunction_agent.env.INIT_LABELS='{{"place":"{name}"}}'"""]
            options += [] if master else ["-p", services]
            node = started.enter_context(Node(tmp_path_factory.mktemp(name), **preloading()))
            made.nodes.append(node.start(*options, memory=size, values={**values, "node_id": name}, join=master))
        yield made


@pytest.fixture
def config(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> Iterator[yr.Config]:
    """A ``Config`` for the cluster; the test calls ``yr.init`` itself. Afterwards ``yr.finalize`` is called."""
    for variable in [v for v in os.environ if v.startswith("YR_")]:
        monkeypatch.delenv(variable)
    monkeypatch.setenv("YR_MASTER_INFO_PATH", cluster.nodes[0].master_info)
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
        server_address=cluster.nodes[0].server_address,
        in_cluster=False,
        enable_tls=cluster.certificates is not None,
        auth_token=cluster.nodes[0].token,
    )
