"""The cluster that run.sh has started, and a release of the chart in it."""

import base64
import contextlib
import json
import os
import ssl
import subprocess
import threading
import time
import urllib.request
import uuid
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[2]
LOGS = Path("/var/log")
PUBLIC_PORT = 8080
NODE = "10.244.0.1"  # where pods reach what the tests start
# There is no kube-proxy, so the API server's Service has no address that works.
API_SERVER = [{"name": "KUBERNETES_SERVICE_HOST", "value": NODE}, {"name": "KUBERNETES_SERVICE_PORT", "value": "6443"}]

# Small enough for a machine with two cores.
VALUES = {
    "image": "localhost/yr:test",
    "publicPort": PUBLIC_PORT,
    "publicServiceType": "ClusterIP",
    "masters": {
        "storageClass": "local",
        "resources": {"requests": {"cpu": "200m", "memory": "256Mi"}},
        "minReadySeconds": 0,  # readiness alone has to keep the majority
    },
    "agents": {
        "replicas": 1,
        "resources": {"requests": {"cpu": "200m", "memory": "256Mi"}, "limits": {"cpu": "4", "memory": "4Gi"}},
    },
}


def run(*command, stdin=None):
    done = subprocess.run([str(word) for word in command], input=stdin, capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, f"{command}: status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


def apply(kind, name, **fields):
    thing = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **fields}
    run("kubectl", "apply", "-f", "-", stdin=json.dumps(thing))


def until(what, check, seconds=300):
    deadline = time.monotonic() + seconds
    while not check():
        assert time.monotonic() < deadline, f"not within {seconds} s: {what}\n{run('kubectl', 'get', 'pods', '-A')}"
        time.sleep(0.5)


def add_volumes(count):
    """Does what a provisioner would."""
    here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    for _ in range(count):
        path = Path("/var/lib/volumes", f"volume-{uuid.uuid4()}")
        path.mkdir(parents=True)
        spec = {"capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": "local"}
        spec.update(local={"path": str(path)}, nodeAffinity={"required": {"nodeSelectorTerms": [here]}})
        apply("PersistentVolume", path.name, spec=spec)


class Release:
    """A release, and its pods as the API server has them twice a second."""

    def __init__(self, name):
        self.name, self.pods = name, {}
        self.crashed = set()
        self._admin = yaml.safe_load(Path(os.environ["KUBECONFIG"]).read_text())["users"][0]["user"]["token"]
        self._ended = threading.Event()
        self._watcher = threading.Thread(target=self._watch, daemon=True)
        self._watcher.start()

    def _watch(self):
        url = f"https://127.0.0.1:6443/api/v1/pods?labelSelector=app.kubernetes.io/instance={self.name}"
        request = urllib.request.Request(url, headers={"Authorization": f"Bearer {self._admin}"})
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        while not self._ended.wait(0.5):
            with urllib.request.urlopen(request, context=context, timeout=60) as answer:
                self.pods = {pod["metadata"]["name"]: pod for pod in json.load(answer)["items"]}
            for name, pod in self.pods.items():
                if any(c["restartCount"] for c in pod["status"].get("containerStatuses", [])):
                    self.crashed.add(name)
            for log in LOGS.glob("pods/*/yr/*.log"):  # the kubelet removes them with their pods
                with contextlib.suppress(OSError):
                    os.link(log, LOGS / f"{log.parents[1].name}.{log.name}")

    def ready(self):
        """The addresses to which a Service would send requests, by their pods' names."""
        return {
            name: pod["status"]["podIP"]
            for name, pod in self.pods.items()
            if "deletionTimestamp" not in pod["metadata"]
            and any(c["type"] == "Ready" and c["status"] == "True" for c in pod["status"].get("conditions", []))
        }

    def helm(self, verb, *values):
        """Installs or upgrades, and waits. Later values win."""
        options = []
        for some in (VALUES, *values):
            path = Path("/run", f"{uuid.uuid4()}.json")
            path.write_text(json.dumps(some))
            options += ["--values", path]
        run("helm", verb, self.name, ROOT / "packaging" / "helm", "--wait", "--timeout=8m", *options)

    def settle(self, count, replaced=()):
        """Waits until there are so many pods, all ready, and none of the replaced ones among them."""

        def settled():
            return len(self.ready()) == len(self.pods) == count and self.uids().isdisjoint(replaced)

        until(f"{count} ready pods", settled, 480)

    def uids(self):
        return {pod["metadata"]["uid"] for pod in self.pods.values()}

    def exec(self, pod, *command, stdin=""):
        return run("kubectl", "exec", "-i", pod, "-c", "yr", "--", *command, stdin=stdin)

    def token(self):
        secret = run("kubectl", "get", "secret", f"{self.name}-token", "-o", "jsonpath={.data.token}")
        return base64.b64decode(secret).decode()

    def trust(self):
        """Returns a TLS context that trusts the cluster's authority."""
        authority = self.exec(f"{self.name}-master-0", "cat", "/var/lib/yuanrong/state/tls/ca.crt")
        return ssl.create_default_context(cadata=authority)

    def uninstall(self):
        (LOGS / f"{self.name}-events.txt").write_text(run("kubectl", "get", "events"))
        run("helm", "uninstall", self.name, "--ignore-not-found")
        until("no pod is left", lambda: not self.pods, 150)
        self._ended.set()
        self._watcher.join()
