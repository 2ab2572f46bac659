"""The image under runc, and the pods of the Helm chart made from it.

There is no Kubernetes here; test/kubernetes has one. The test does what it would do for a pod: a network namespace
with a new address, a name for it, the volume, and the variables, arguments, probe and hook that the chart renders.
"""

import base64
import itertools
import json
import os
import re
import subprocess

import pytest
import yaml
from shell import FIRST_PROGRAM, ROOT, SQUARES, STORE, result_of, run, until

HELM = ROOT / "build" / "tools" / "helm" / "bin" / "helm"
CHART = ROOT / "packaging" / "helm"
USER = 10001


@pytest.fixture(scope="module")
def bundle(tmp_path_factory, packages):
    folder = tmp_path_factory.mktemp("image")
    (folder / "layout").mkdir()
    run("tar", "-xf", next(packages.glob("*.oci.tar")), "-C", folder / "layout")
    run("umoci", "unpack", "--image", f"{folder}/layout:{(ROOT / 'VERSION').read_text().strip()}", folder / "bundle")
    return folder / "bundle"


class Containers:
    """Containers of the image, on a bridge in a namespace that leads nowhere else."""

    def __init__(self, bundle, folder):
        self.bundle, self.folder = bundle, folder
        self.switch = f"yr-switch-{os.getpid()}"
        self.runc = ("runc", "--root", folder / "runc")
        self.numbers = itertools.count(2)
        self.running, self.names = {}, {}
        (folder / "hosts").touch()
        run("ip", "netns", "add", self.switch)
        run("ip", "-n", self.switch, "link", "add", "bridge", "up", "type", "bridge")

    def network(self, name, domain=""):
        """Gives a container an address that none has had, and returns it."""
        number, space = next(self.numbers), f"{self.switch}-{name}"
        run("ip", "netns", "add", space)
        veth = ("type", "veth", "peer", "eth0", "netns", space)
        run("ip", "-n", self.switch, "link", "add", f"port{number}", "up", "master", "bridge", *veth)
        run("ip", "-n", space, "address", "add", f"10.9.0.{number}/24", "dev", "eth0")
        for link in ("lo", "eth0"):
            run("ip", "-n", space, "link", "set", link, "up")
        self.names[f"{name}.{domain}".rstrip(".")] = f"10.9.0.{number}"
        lines = [f"{address} {host}\n" for host, address in self.names.items()]
        (self.folder / "hosts").write_text("127.0.0.1 localhost\n" + "".join(lines))
        return f"10.9.0.{number}"

    def start(self, name, args=None, env=None):
        spec = json.loads((self.bundle / "config.json").read_text())
        process = spec["process"]
        process.update(terminal=False, capabilities={}, rlimits=[])
        process["env"] += [f"{key}={value}" for key, value in (env or {}).items()]
        if args:
            process["args"][process["args"].index("start") :] = args
        spec["hostname"] = name
        spec["root"] = {"path": str(self.bundle / "rootfs"), "readonly": True}
        spec["linux"]["namespaces"] = [{"type": kind} for kind in ("pid", "ipc", "uts", "mount")]
        spec["linux"]["namespaces"].append({"type": "network", "path": f"/run/netns/{self.switch}-{name}"})
        volume = self.folder / name / "volume"
        volume.mkdir(parents=True, exist_ok=True)
        os.chown(volume, 0, USER)  # as fsGroup leaves it
        volume.chmod(0o2775)
        spec["mounts"] = [mount for mount in spec["mounts"] if mount["destination"] != "/var/lib/yuanrong"]
        for source, place in ((volume, "/var/lib/yuanrong"), (self.folder / "hosts", "/etc/hosts")):
            spec["mounts"].append({"destination": place, "source": str(source), "options": ["bind"]})
        for place, mode in (("/tmp", "mode=1777"), ("/var/log/yuanrong", f"mode=755,uid={USER}")):
            spec["mounts"].append({"destination": place, "type": "tmpfs", "source": "tmpfs", "options": [mode]})
        (self.folder / name / "config.json").write_text(json.dumps(spec))
        with open(self.folder / name / "log", "a") as log:
            command = [*self.runc, "run", "--bundle", self.folder / name, name]
            self.running[name] = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def run(self, name, *command):
        assert self.running[name].poll() is None, (self.folder / name / "log").read_text()
        return run(*self.runc, "exec", name, *command)

    def stop(self, name, how="TERM"):
        process = self.running.pop(name)
        subprocess.run([*self.runc, "kill", name, how], capture_output=True)
        status = process.wait(90)
        run("ip", "netns", "delete", f"{self.switch}-{name}")
        return status

    def close(self):
        for name in list(self.running):
            self.stop(name, "KILL")
        run("ip", "netns", "delete", self.switch)


@pytest.fixture
def containers(bundle, tmp_path):
    (bundle / "rootfs" / "etc" / "hosts").touch()
    made = Containers(bundle, tmp_path)
    yield made
    made.close()


def status_of(url):
    """Like a probe of Kubernetes, it accepts any certificate."""
    client = "import ssl, urllib.request as r\n"
    client += f"try: print(r.urlopen({url!r}, context=ssl._create_unverified_context()).status)\n"
    return "python", "-c", client + "except r.HTTPError as e: print(e.code)"


def test_the_image_runs_a_master_whose_data_outlives_the_container(containers):
    def start():
        address = containers.network("one")
        containers.start("one")
        until(lambda: containers.run("one", "yr", "health"))
        return address

    address = start()
    assert containers.run("one", "python", "-c", FIRST_PROGRAM) == SQUARES
    assert containers.run("one", *status_of(f"http://{address}:8888/api/jobs")) == "401\n"
    task = containers.run("one", "python", "-c", STORE).strip()
    token = containers.run("one", "cat", "/var/lib/yuanrong/token").strip()
    assert containers.stop("one") == 0
    assert token not in (containers.folder / "one" / "log").read_text()
    start()
    assert "invoice for 7" in containers.run("one", "python", "-c", result_of(task))


class Release:
    """The chart as Helm renders it."""

    def __init__(self, containers, *values):
        self.containers = containers
        options = [f"--set={value}" for value in ("image=yr", *values)]
        run(HELM, "lint", "--strict", CHART, *options)
        documents = list(yaml.safe_load_all(run(HELM, "template", "shop", CHART, "--namespace", "prod", *options)))
        self.objects = {(one["kind"], one["metadata"]["name"]): one for one in documents}
        self.masters = [
            f"shop-master-{i}" for i in range(self.objects["StatefulSet", "shop-master"]["spec"]["replicas"])
        ]

    def spec(self, pod):
        return self.objects[("StatefulSet", "shop-master") if pod in self.masters else ("Deployment", "shop-agent")][
            "spec"
        ]

    def container(self, pod):
        return self.spec(pod)["template"]["spec"]["containers"][0]

    def start(self, *pods):
        addresses = {}
        for pod in pods:
            service = self.spec(pod).get("serviceName")
            assert not service or self.objects["Service", service]["spec"]["clusterIP"] == "None"
            addresses[pod] = self.containers.network(pod, f"{service}.prod.svc.cluster.local" if service else "")
        for pod in pods:
            fields, env = {"metadata.name": pod, "status.podIP": addresses[pod]}, {}
            for variable in self.container(pod)["env"]:
                if secret := variable["valueFrom"].get("secretKeyRef"):
                    value = base64.b64decode(self.objects["Secret", secret["name"]]["data"][secret["key"]]).decode()
                else:
                    value = fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
                env[variable["name"]] = value
            args = [re.sub(r"\$\((\w+)\)", lambda m, env=env: env[m[1]], arg) for arg in self.container(pod)["args"]]
            self.containers.start(pod, args, env)
        for pod in pods:
            probe = self.container(pod)["readinessProbe"]["httpGet"]
            ask = status_of(f"{probe['scheme'].lower()}://{addresses[pod]}:{probe['port']}{probe['path']}")
            until(lambda pod=pod, ask=ask: self.containers.run(pod, *ask) == "200\n")

    def ready_nodes(self):
        nodes = json.loads(self.containers.run(self.masters[0], "yr", "nodes", "-o", "json"))
        return sorted(node["id"] for node in nodes if node["state"] == "ready")


@pytest.mark.parametrize("masters", [1, 3])
def test_a_release_outlives_all_its_pods_and_their_addresses(containers, masters):
    release = Release(containers, f"masters.replicas={masters}", "publicPort=8080")
    first = release.masters[0]
    release.start(*release.masters)
    release.start("shop-agent-a")
    until(lambda: release.ready_nodes() == ["shop-agent-a", *release.masters])
    assert containers.run(first, "python", "-c", FIRST_PROGRAM) == SQUARES
    task = containers.run("shop-agent-a", "python", "-c", STORE).strip()

    for pod in release.masters:
        containers.stop(pod, "KILL")
    release.start(*release.masters)
    until(lambda: release.ready_nodes() == ["shop-agent-a", *release.masters])
    assert "invoice for 7" in until(lambda: containers.run("shop-agent-a", "python", "-c", result_of(task)))

    containers.run("shop-agent-a", "yr", "ds", "set", "greeting", "hello")
    release.start("shop-agent-b")
    leave = release.container("shop-agent-a")["lifecycle"]["preStop"]["exec"]["command"]
    subprocess.run([*containers.runc, "exec", "shop-agent-a", *leave], timeout=120)  # ends with its container
    assert containers.running["shop-agent-a"].wait(60) == 0
    until(lambda: release.ready_nodes() == ["shop-agent-b", *release.masters])
    assert containers.run("shop-agent-b", "yr", "ds", "get", "greeting").strip() == "hello"
    assert containers.run(first, "python", "-c", FIRST_PROGRAM) == SQUARES


@pytest.mark.parametrize(("value", "said"), [("masters.replicas=2", "1, 3 or 5"), ("image=", "set image")])
def test_the_chart_refuses_what_cannot_run(value, said):
    done = subprocess.run([HELM, "template", CHART, "--set=image=yr", f"--set={value}"], capture_output=True, text=True)
    assert done.returncode
    assert said in done.stderr
