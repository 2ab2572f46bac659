"""The Helm chart on a real Kubernetes. `make test-kubernetes` starts that, and runs these tests in their order."""

import json
import os
import ssl
import urllib.request
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kube import API_SERVER, Release, add_volumes, apply, run, until
from load import Load

pytestmark = pytest.mark.skipif("YR_KUBERNETES_LOGS" not in os.environ, reason="type `make test-kubernetes`")

LONGEST_WAIT = 5  # seconds
MASTERS = [f"shop-master-{i}" for i in range(3)]
CODE = {
    "volumes": [{"name": "code", "configMap": {"name": "code"}}],
    "volumeMounts": [{"name": "code", "mountPath": "/srv/shop"}],
    "env": [{"name": "PYTHONPATH", "value": "/srv/shop"}],
}

AUDIT = """
import json, sys, shop, yr
keys, tasks = json.load(sys.stdin)
yr.init()
results = yr.tasks.results([yr.tasks.Run(task) for task in tasks], timeout=120)
print(json.dumps([shop.missing(keys), dict(zip(tasks, results))]))
"""


@pytest.fixture(scope="module")
def cluster():
    run("kubectl", "label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
    apply("ConfigMap", "code", data={"shop.py": Path(__file__).with_name("shop.py").read_text()})
    add_volumes(6)


class Shop:
    """A release of three masters and one agent under load."""

    def __init__(self, release):
        self.release = release
        release.helm("install", CODE)
        release.settle(4)
        release.exec(MASTERS[0], "python", "/srv/shop/shop.py")
        function = {"name": "0@shop@front", "runtime": "python3", "handler": "shop.handler", "codePath": "/srv/shop"}
        request = urllib.request.Request(
            f"https://{release.ready()[MASTERS[0]]}:8888/serverless/v1/functions",
            json.dumps({**function, "public": True}).encode(),
            {"Authorization": f"Bearer {release.token()}"},
        )
        urllib.request.urlopen(request, timeout=60, context=release.trust()).close()
        self.load = Load(release)

    def write_on_every_pod(self):
        """Large values stay in the memory of the node where they are written."""
        for pod in self.release.ready():
            keys = [f"memory-100000-{uuid.uuid4()}" for _ in range(10)]
            self.release.exec(pod, "python", "-c", f"import shop, yr; yr.init(); [shop.write(key) for key in {keys}]")
            self.load.keys += keys

    def check(self):
        """No value is lost, no request has failed or waited long, and no container has crashed."""
        keys, tasks, entries = list(self.load.keys), dict(self.load.tasks), set(self.load.entries)
        lost, results = json.loads(
            self.release.exec(MASTERS[0], "python", "-c", AUDIT, stdin=json.dumps([keys, list(tasks)]))
        )
        stored = [number for i in range(4) for number in self.load.post(f"/actors/Ledger/{i}/read", [])]
        failures, slowest = self.load.take_outcome()
        print(f"{len(keys)} keys, {len(tasks)} tasks, {len(entries)} entries; longest waits: {slowest}")
        assert not lost, f"{len(lost)} of {len(keys)} keys are lost"
        assert results == tasks
        assert len(set(stored)) == len(stored)
        assert entries <= set(stored)
        assert not failures, "\n".join(failures)
        assert max(slowest.values())[0] <= LONGEST_WAIT, slowest
        assert not self.release.crashed
        masters = json.loads(self.release.exec(MASTERS[0], "yr", "masters", "list", "-o", "json"))
        assert {master["node"]: master["state"] for master in masters} == dict.fromkeys(MASTERS, "ready")


@pytest.fixture(scope="class")
def installed(cluster):
    release = Release("shop")
    try:
        made = Shop(release)
        yield made
        made.load.end()
    finally:
        release.uninstall()


class TestUnderLoad:
    @pytest.fixture
    def shop(self, installed):
        installed.write_on_every_pod()
        return installed

    def test_install(self, shop):
        shop.check()
        log = run("kubectl", "logs", MASTERS[0], "-c", "yr")
        assert "ready after" in log
        assert shop.release.token() not in log
        assert "this master leads" in "".join(run("kubectl", "logs", master, "-c", "yr") for master in MASTERS)
        root = shop.release.exec(MASTERS[0], "grep", " / ", "/proc/mounts")
        assert root.split()[3].startswith("ro,")

    def test_upgrade(self, shop):
        old = shop.release.uids()
        shop.release.helm("upgrade", CODE, {"podAnnotations": {"example.com/version": "2"}})
        shop.release.settle(4, replaced=old)
        shop.check()

    def test_rolling_restart(self, shop):
        old = shop.release.uids()
        run("kubectl", "rollout", "restart", "statefulset/shop-master", "deployment/shop-agent")
        shop.release.settle(4, replaced=old)
        shop.check()

    def test_a_master_loses_its_volume(self, shop):
        old = shop.release.pods[MASTERS[0]]["metadata"]["uid"]
        run("kubectl", "delete", "--wait=false", f"pvc/data-{MASTERS[0]}", f"pod/{MASTERS[0]}")
        shop.release.settle(4, replaced=[old])
        shop.check()

    def test_agents_scale_out_and_in(self, shop):
        run("kubectl", "scale", "deployment/shop-agent", "--replicas=3")
        shop.release.settle(6)
        shop.write_on_every_pod()
        run("kubectl", "scale", "deployment/shop-agent", "--replicas=1")
        shop.release.settle(4)
        shop.check()


def test_tls_and_a_service_account(cluster, tmp_path):
    run("yr", "cert", "init", "--dir", tmp_path)
    run("yr", "cert", "issue", "--dir", tmp_path, "--host", "safe.default.svc", "pods")
    files = {"ca.crt": "ca.crt", "tls.crt": "module.crt", "tls.key": "module.key"}
    apply("Secret", "safe-tls", stringData={key: (tmp_path / "pods" / name).read_text() for key, name in files.items()})
    apply("Secret", "safe-env", stringData={"GREETING": "hello"})
    values = {
        "tlsSecret": "safe-tls",
        "envFrom": [{"secretRef": {"name": "safe-env"}}],
        "serviceAccount": {"create": True, "annotations": {"example.com/role": "reader"}},
        "podLabels": {"team": "shop"},
        "masters": {"replicas": 1},
    }
    release = Release("safe")
    try:
        release.helm("install", values)
        release.settle(2)
        greet = "import os, yr; yr.init(); print(yr.get(yr.invoke(lambda: os.environ['GREETING']).invoke(), 60))"
        assert release.exec("safe-master-0", "python", "-c", greet) == "hello\n"
        context = ssl.create_default_context(cafile=tmp_path / "ca.crt")
        context.check_hostname = False
        for name, address in release.ready().items():
            urllib.request.urlopen(f"https://{address}:8888/health/ready", context=context, timeout=60).close()
            pod = release.pods[name]
            assert (pod["spec"]["serviceAccountName"], pod["metadata"]["labels"]["team"]) == ("safe", "shop")
        assert "reader" in run("kubectl", "get", "serviceaccount", "safe", "-o", "jsonpath={.metadata.annotations}")
    finally:
        release.uninstall()


BURST = """
import json, os, time, shop, yr

def work(number):
    shop.write(f"memory-100000-{number}")
    time.sleep(1)
    return number * number, os.environ["NODE_ID"]

yr.init()
call = yr.invoke(work).with_options(cpu=1000)
print(json.dumps(yr.get([call.invoke(number) for number in range(90)], 400)))
"""


def test_a_pool_scales_from_zero_and_back(cluster):
    release, master = Release("lean"), "lean-master-0"
    resources = {"requests": {"cpu": "100m", "memory": "256Mi"}, "limits": {"cpu": "1000m", "memory": "3Gi"}}
    values = {
        "env": CODE["env"] + API_SERVER,
        "shutdownDelaySeconds": 0,
        "masters": {"replicas": 1},
        "agents": {"replicas": 0},
        "pools": {"cpu": {"max": 3, "idleSeconds": 10, "resources": resources, "labels": {"zone": "a"}}},
    }
    values["pools"]["cpu"] |= {"minAvailable": 2, "podAnnotations": {"team": "vision"}}
    try:
        release.helm("install", CODE, values)
        release.settle(1)
        with ThreadPoolExecutor(1) as background:
            burst = background.submit(release.exec, master, "python", "-c", BURST)
            release.settle(4)
            described = json.dumps([pod for name, pod in release.pods.items() if name != master])
            assert not any(secret in described for secret in ("yrjoin1", "lean-token", "kube-api-access"))
            assert '"karpenter.sh/do-not-disrupt": "true"' in described and '"team": "vision"' in described
            allowed = ["kubectl", "get", "pdb", "lean-pool-cpu", "-o=jsonpath={.status.disruptionsAllowed}"]
            until("the budget allows one eviction", lambda: run(*allowed) == "1")
            victim = max(release.pods)  # its call has no retries, and must not fail
            machine = release.pods[victim]["spec"]["nodeName"]
            run("kubectl", "label", "pod", victim, "victim=yes")
            run("kubectl", "drain", machine, "--pod-selector=victim", "--delete-emptydir-data")
            run("kubectl", "uncordon", machine)
            squares, nodes = zip(*json.loads(burst.result().splitlines()[-1]))
        assert list(squares) == [number * number for number in range(90)]
        assert len(set(nodes)) >= 2
        release.settle(1)
        audit = "import shop, yr; yr.init(); print(shop.missing([f'memory-100000-{n}' for n in range(90)]))"
        assert release.exec(master, "python", "-c", audit) == "[]\n"
        until("the credentials are deleted", lambda: "yr-cpu" not in run("kubectl", "get", "secrets"))
        with pytest.raises(AssertionError, match="Forbidden"):
            run("kubectl", "get", "secrets", "--as=system:serviceaccount:default:lean-master")
        keep = "import yr; yr.init(); yr.get(yr.invoke(lambda: 1).invoke(), 400)"
        release.exec(master, "python", "-c", keep)  # this node's pod must end with the release
    finally:
        release.uninstall()
