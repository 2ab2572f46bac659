"""The chart that dscli writes, and a Spawn host in a pod of its own."""

import json
import os
from pathlib import Path

import pytest
from kube import ROOT, Release, add_volumes, run, until

pytestmark = pytest.mark.skipif("YR_KUBERNETES_LOGS" not in os.environ, reason="type `make test-kubernetes`")

CLIENT = """
import os
from yr.datasystem import KVClient
client = KVClient(os.environ["HOST_IP"], 31502)
client.init()
client.set("key", b"v" * 1_000_000)
print(len(client.get(["key"])[0]))
"""


def test_the_data_systems_chart_with_upstreams_values(tmp_path):
    (tmp_path / "dscli").symlink_to(ROOT / "build" / "yr")
    run(tmp_path / "dscli", "generate_helm_chart", "-o", tmp_path)
    resources = {"requests": {"cpu": "100m", "memory": "256Mi"}, "limits": {"memory": "1Gi"}, "sharedMemory": 128}
    values = {
        "namespace": "cache",
        "autoCreatedNamespace": True,
        "imageRegistry": "localhost/",
        "images": {"datasystem": "yr:test"},
        "etcd": {"etcdAddress": "127.0.0.1:2379"},  # that of this Kubernetes, which the host's network reaches
        "port": {"datasystemWorker": 31502},
        "resources": {"datasystemWorker": resources},
    }
    chart = tmp_path / "datasystem-helm-chart"
    run("helm", "install", "cache", chart, "--set-json", f"global={json.dumps(values)}")
    try:
        run("kubectl", "-n", "cache", "rollout", "status", "daemonset/cache-worker", "--timeout=3m")
        assert run("kubectl", "-n", "cache", "exec", "ds/cache-worker", "--", "python", "-c", CLIENT) == "1000000\n"
    finally:
        run("helm", "uninstall", "cache")


def test_a_spawn_host_keeps_its_actors_when_its_pod_is_replaced():
    run("kubectl", "label", "namespace", "default", "pod-security.kubernetes.io/enforce-")  # for the host path
    add_volumes(1)
    program = Path(ROOT, "build", "spawn-counter")
    release, counts = Release("spawn"), []

    def add():
        call = ("yr", "actors", "call", "x", "save", "--parent", "counter")
        counts.append(int(json.loads(release.exec("spawn-master-0", *call))["value"]))

    try:
        values = {
            "masters": {"replicas": 1},
            "agents": {"replicas": 0},
            "volumes": [{"name": "program", "hostPath": {"path": str(program)}}],
            "volumeMounts": [{"name": "program", "mountPath": "/srv/counter"}],
            "spawnHosts": {"counter": {"image": "localhost/yr:test", "command": ["/srv/counter"]}},
        }
        release.helm("install", values)
        run("kubectl", "rollout", "status", "deployment/spawn-spawn-counter")
        (first,) = set(release.pods) - {"spawn-master-0"}
        add()
        run("kubectl", "rollout", "restart", "deployment/spawn-spawn-counter")
        until("the first host has gone", lambda: add() or first not in release.pods)
        add()
        assert counts == list(range(1, len(counts) + 1))
    finally:
        release.uninstall()
