"""What the data system's chart renders from its own values, and from those of openYuanrong's chart."""

import json
import subprocess

import yaml
from shell import ROOT

HELM = ROOT / "build" / "tools" / "helm" / "bin" / "helm"
OWN = {"image": "own:1", "etcdAddress": "own:2379"}


def render(values):
    command = [HELM, "template", "cache", ROOT / "configs" / "datasystem" / "helm_chart", "--values=-"]
    return subprocess.run(command, input=json.dumps(values), capture_output=True, text=True, check=False)


def worker_and_objects(values):
    done = render(values)
    assert done.returncode == 0, done.stderr
    objects = {one["kind"]: one for one in yaml.safe_load_all(done.stdout)}
    return objects["DaemonSet"]["spec"]["template"]["spec"]["containers"][0], objects


def test_the_charts_own_values():
    worker, objects = worker_and_objects(OWN)
    assert (worker["image"], list(objects)) == ("own:1", ["DaemonSet"])
    assert {"--etcd_address=own:2379", "--shared_memory_size_mb=1024"} <= set(worker["command"])
    assert worker["resources"] == {"requests": {"cpu": 1, "memory": "1024Mi"}, "limits": {"memory": "1536Mi"}}


def test_upstreams_values_replace_them():
    given = {
        "imageRegistry": "example.com/team/",
        "images": {"datasystem": "cache:2"},
        "etcd": {"etcdAddress": "etcd:2379", "etcdPassword": 'a "word"', "etcdCa": "Y2E="},
        "spill": {"spillSizeLimit": 20_000_000_000},
        "log": {"logCompress": False},
        "resources": {"datasystemWorker": {"limits": {"memory": "4Gi", "hugepages2Mi": "16Gi"}}},
        "mount": [{"hostPath": "", "mountPath": ""}, {"hostPath": "/ssd", "mountPath": "/spill"}],
    }
    worker, objects = worker_and_objects({**OWN, "global": given})
    assert worker["image"] == "example.com/team/cache:2"
    flags = {"--etcd_address=etcd:2379", "--spill_size_limit=20000000000", "--log_compress=false"}
    assert flags | {"--etcd_password=$(etcd_password)", "--etcd_ca=/etc/datasystem/etcd_ca"} <= set(worker["command"])
    assert objects["Secret"]["stringData"] == {"etcd_password": 'a "word"'}
    assert worker["resources"]["limits"] == {"memory": "4Gi"}
    assert "/spill" in [mount["mountPath"] for mount in worker["volumeMounts"]]


def test_a_protection_that_is_not_offered_is_refused():
    assert "enableCurveZmq is not offered" in render({**OWN, "global": {"rpc": {"enableCurveZmq": True}}}).stderr
