"""What the Helm chart renders, also in a namespace that has the remains of an earlier release."""

import base64
import http.server
import json
import subprocess
import threading

import pytest
import yaml
from shell import ROOT

HELM = ROOT / "build" / "tools" / "helm" / "bin" / "helm"
CHART = ROOT / "packaging" / "helm"
KINDS = {
    "/api/v1": ("Secret", "ConfigMap", "Service", "PersistentVolumeClaim"),
    "/apis/apps/v1": ("StatefulSet", "Deployment"),
    "/apis/policy/v1": ("PodDisruptionBudget",),
}


def pod_of(kind, *values):
    command = [HELM, "template", "shop", CHART, *(f"--set={value}" for value in ("image=yr", *values))]
    objects = yaml.safe_load_all(subprocess.check_output(command))
    return next(one for one in objects if one["kind"] == kind)["spec"]["template"]["spec"]


@pytest.mark.parametrize(
    ("value", "offered"),
    [
        ("agents.replicas=2", [2688]),
        ("agents.resources.limits.memory=1.5Gi", [1024]),
        ("agents.resources.limits.memory=3G", [1856]),
        ("agents.resources.limits.memory=3221225472", [2048]),
        ("agents.resources.limits.memory=null", []),
        ("agents.resources=null", []),
        ("settings[0]=values.memory_num=4096", [2688, 4096]),
    ],
)
def test_an_agent_offers_two_thirds_of_its_memory(value, offered):
    args = pod_of("Deployment", value)["containers"][0]["args"]
    assert [int(arg.rpartition("=")[2]) for arg in args if "memory_num" in arg] == offered


@pytest.mark.parametrize(
    ("value", "seconds"), [("masters.replicas=3", 30), ("masters.replicas=1", 5), ("masters.minReadySeconds=0", 5)]
)
def test_a_master_serves_until_the_previous_one_has_settled(value, seconds):
    pod = pod_of("StatefulSet", value)
    assert pod["containers"][0]["lifecycle"]["preStop"]["exec"]["command"] == ["sleep", str(seconds)]
    assert pod["terminationGracePeriodSeconds"] == seconds + 120 + 45


def test_only_the_role_with_containers_is_privileged():
    def context(kind, *values):
        return pod_of(kind, *values)["containers"][0]["securityContext"]

    agent = context("Deployment", "agents.containers=true")
    assert (agent["privileged"], agent["runAsUser"], agent["runAsNonRoot"]) == (True, 0, False)
    assert "privileged" not in {**context("Deployment"), **context("StatefulSet", "agents.containers=true")}


@pytest.fixture
def api(tmp_path):
    """A read-only stand-in for the Kubernetes API. Yields its objects by path, and its kubeconfig."""
    objects = {"/version": {"major": "1", "minor": "34", "gitVersion": "v1.34.0"}, "/api": {"versions": ["v1"]}}
    groups = [{"name": g, "versions": [{"groupVersion": f"{g}/v1", "version": "v1"}]} for g in ("apps", "policy")]
    objects["/apis"] = {"groups": groups}
    for path, kinds in KINDS.items():
        resources = [{"name": f"{kind.lower()}s", "kind": kind, "namespaced": True, "verbs": ["get"]} for kind in kinds]
        objects[path] = {"groupVersion": path.split("/", 2)[2], "resources": resources}

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            found = objects.get(self.path.partition("?")[0])
            self.send_response(200 if found else 404)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(found or {}).encode())

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        config = {
            "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test"}}],
            "clusters": [{"name": "test", "cluster": {"server": f"http://127.0.0.1:{server.server_port}"}}],
        }
        (tmp_path / "config").write_text(json.dumps(config))
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield objects, tmp_path / "config"
        server.shutdown()


@pytest.mark.parametrize(
    ("volumes", "token", "value", "installs", "said"),
    [
        (0, False, "masters.replicas=3", True, "NOTES:\nThe nodes:"),
        (3, True, "masters.replicas=3", True, "continues the cluster"),
        (3, False, "tokenSecret=mine", True, "continues the cluster"),
        (3, False, "masters.replicas=3", False, "shop-token with their token is gone"),
        (3, True, "masters.replicas=1", False, "but masters.replicas is 1"),
        (1, True, "masters.replicas=3", False, "kubectl -n default delete pvc data-shop-master-0"),
        (2, False, "masters.checkVolumes=false", True, "NOTES:\nThe nodes:"),
    ],
)
def test_an_install_notices_the_volumes_of_an_earlier_release(api, volumes, token, value, installs, said):
    objects, config = api
    left = [("PersistentVolumeClaim", f"data-shop-master-{i}") for i in range(volumes)]
    for kind, name in left + [("Secret", "shop-token")] * token:
        path = f"/api/v1/namespaces/default/{kind.lower()}s/{name}"
        objects[path] = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}}
    options = ["--dry-run=server", "--disable-openapi-validation", "--take-ownership", f"--kubeconfig={config}"]
    command = [HELM, "install", "shop", CHART, *options, "--set=image=yr", f"--set={value}"]
    done = subprocess.run(command, capture_output=True, text=True, env={"HOME": str(config.parent)})
    assert (done.returncode == 0) == installs, done.stderr
    assert said in done.stdout + done.stderr


TOKEN = ("/api/v1", "Secret", "shop-token", {"data": {"token": base64.b64encode(b"earlier").decode()}})
VOLUME = ("/api/v1", "PersistentVolumeClaim", "data-shop-master-0", {})
MASTERS = ("/apis/apps/v1", "StatefulSet", "shop-master", {"spec": {"replicas": 1}})
EDITION = ("/api/v1", "ConfigMap", "shop-edition", {"data": {"edition": "0.6"}})


def render(api, present, options):
    objects, config = api
    for path, kind, name, fields in present:
        found = {"apiVersion": path.split("/", 2)[2], "kind": kind, "metadata": {"name": name}, **fields}
        objects[f"{path}/namespaces/default/{kind.lower()}s/{name}"] = found
    command = [HELM, "template", "shop", CHART, "--dry-run=server", "--disable-openapi-validation", "--take-ownership"]
    command += [f"--kubeconfig={config}", "--set=image=yr,masters.replicas=1", *options.split()]
    return subprocess.run(command, capture_output=True, text=True, env={"HOME": str(config.parent)})


@pytest.mark.parametrize(
    ("present", "options", "has_edition", "scheme"),
    [
        pytest.param([], "", True, "HTTPS", id="a first install"),
        pytest.param([TOKEN], "--set=tokenSecret=shop-token", True, "HTTPS", id="with the user's token"),
        pytest.param([], "--set=settings[0]=values.fs.tls.from_token=false", True, "HTTP", id="without TLS"),
        pytest.param([], "--set=tokenSecret=unseen", False, "HTTP", id="a template that sees nothing"),
        pytest.param([], "--set=tokenSecret=unseen,edition=0.6", True, "HTTPS", id="a template with the line"),
        pytest.param([TOKEN, MASTERS], "--is-upgrade", False, "HTTP", id="an upgrade from 0.4.0"),
        pytest.param([TOKEN, MASTERS, EDITION], "--is-upgrade", True, "HTTPS", id="a later upgrade"),
        pytest.param([TOKEN, VOLUME], "", False, "HTTP", id="volumes of 0.4.0"),
        pytest.param([TOKEN, VOLUME, EDITION], "", True, "HTTPS", id="later volumes"),
    ],
)
def test_only_a_new_cluster_gets_the_edition(api, present, options, has_edition, scheme):
    done = render(api, present, options)
    assert done.returncode == 0, done.stderr
    rendered = {one["kind"]: one for one in yaml.safe_load_all(done.stdout)}
    assert ("ConfigMap" in rendered) == has_edition
    for kind in "StatefulSet", "Deployment":
        node = rendered[kind]["spec"]["template"]["spec"]["containers"][0]
        assert ("--edition=0.6" in node["args"], node["readinessProbe"]["httpGet"]["scheme"]) == (has_edition, scheme)
    if "Secret" in rendered:
        token = base64.b64decode(rendered["Secret"]["data"]["token"])
        assert token.startswith(b"yrtls1.") == (scheme == "HTTPS" and not present)


def test_an_upgrade_cannot_change_the_edition(api):
    assert "run `yr edition set 0.6`" in render(api, [TOKEN, MASTERS], "--is-upgrade --set=edition=0.6").stderr
