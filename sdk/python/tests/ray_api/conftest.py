import os
from pathlib import Path
from unittest import mock

import pytest
from node import check_session, check_temporary_cluster, preloading

from . import ON_RAY, module, ray


@pytest.fixture(scope="module", autouse=not ON_RAY)
def checked_nodes():
    """Checks the invariants of each node of `cluster_utils` before it is removed."""
    cluster = module("ray.cluster_utils").Cluster
    remove_node = cluster.remove_node

    def check_and_remove(self, node, *args, **kwargs):
        try:
            check_session(Path(node.folder) / "latest")
        finally:
            remove_node(self, node, *args, **kwargs)

    with mock.patch.object(cluster, "remove_node", check_and_remove):
        yield


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    env = {"env_vars": {"OF_JOB": "job", "LEVEL": "job"}}
    if ON_RAY:  # its workers do not get the driver's sys.path
        env["env_vars"]["PYTHONPATH"] = f"{Path(__file__).parent.parent}:{os.environ['PYTHONPATH']}"
    settings = dict(num_cpus=4, resources={"ssd": 2}, labels={"zone": "a"}, object_store_memory=256 << 20)
    settings.update(include_dashboard=False, _temp_dir=None if ON_RAY else str(tmp_path_factory.mktemp("yr")))
    with mock.patch.dict(os.environ, preloading()):
        context = ray.init("local", namespace="tests", runtime_env=env, log_to_driver=False, **settings)
    with context:
        yield context
        if not ON_RAY:
            check_temporary_cluster()


@pytest.fixture
def attempt(tmp_path):
    """A function that counts its calls, in whichever process."""

    def count():
        with open(tmp_path / "attempts", "ab", buffering=0) as file:
            file.write(b".")
            return file.tell()

    return count


@pytest.fixture
def strict(monkeypatch):
    monkeypatch.setenv("YR_RAY_STRICT", "1")


@pytest.fixture
def lenient(monkeypatch):
    """The rules of the older launchers without an edition, for a program that is already connected."""
    monkeypatch.setenv("YR_RAY_STRICT", "0")
