"""Releases, jobs, the executor and the commands of `yr pools`, on machines that come late and get a notice."""

import json
import os
import re
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import pytest
import yr
from node import YR, until
from pooled import master
from test_command_provider import PROVIDER
from yr._programs import pools as _pools
from yr.futures import Executor

pytestmark = pytest.mark.long

TRAINING = """
import os, pathlib, signal, sys
folder = pathlib.Path(sys.argv[1])
if os.environ["YR_JOB_ATTEMPT"] == "2":
    print("resumed from", (folder / "checkpoint").read_text())
    sys.exit()
def save(*_):
    (folder / "checkpoint").write_text("step 7")
    sys.exit()
signal.signal(signal.SIGTERM, save)
(folder / "running").touch()
signal.pause()
"""

MODEL = """
import os
def load(context):
    assert os.environ["WEIGHTS"] != "absent", "the weights are missing"
def handler(event, context):
    return os.environ["WEIGHTS"]
"""


@pytest.fixture
def cluster(tmp_path_factory):
    command = ["bash", "-c", PROVIDER, "provider"]
    with master(tmp_path_factory.mktemp("p"), provider="command", command=command, max=3) as m:
        yield m
        (m.prefix / "hold").unlink(missing_ok=True)
        m.stop("--end-machines")
        assert not subprocess.check_output([*command, "list"], env=m.env)


@pytest.mark.parametrize(
    ("options", "drain_seconds", "state"),
    [
        (["--stop-on-drain", "--retries=1"], 3600, "SUCCEEDED"),
        (["--retries=1"], 1, "SUCCEEDED"),
        (["--stop-on-drain"], 3600, "FAILED"),
        ([], 1, "FAILED"),
    ],
)
def test_a_preempted_job_saves_its_work(cluster, tmp_path, options, drain_seconds, state):
    def job():
        return json.loads(cluster.http("/yr/v1/jobs/train"))

    cluster.yr("pools", "set", "small", f"drain_seconds={drain_seconds}")
    (tmp_path / "train.py").write_text(TRAINING)
    script = [sys.executable, tmp_path / "train.py", tmp_path]
    cluster.yr("job", "submit", "--no-wait", "--id=train", *options, "--", *script)
    until((tmp_path / "running").exists)
    until(lambda: "job train (" in cluster.yr("pools"))
    os.kill(int((cluster.prefix / "m" / f"{job()['node']}.pid").read_text()), signal.SIGUSR1)
    until(lambda: job().get("ended"))
    assert (job()["state"], (tmp_path / "checkpoint").read_text()) == (state, "step 7")
    if state == "SUCCEEDED":
        assert "so attempt 2 follows]\nresumed from step 7" in cluster.yr("job", "logs", "train")


def test_a_release_is_tried_on_its_new_machine(cluster, tmp_path):
    def deploy(weights, status):
        options = ["--name=demo/model", "--initializer=load", "--resource=card=1", "--min=1", f"-eWEIGHTS={weights}"]
        return cluster.yr("deploy", f"{tmp_path}/model.py:handler", *options, status=status)

    cluster.yr("pools", "set", "small", "resources.card=1")
    (tmp_path / "model.py").write_text(MODEL)
    deploy("first", 0)
    assert "the weights are missing" in deploy("absent", 1)
    assert "first" in cluster.yr("invoke", "demo/model")
    deploy("second", 0)
    assert "second" in cluster.yr("invoke", "demo/model")
    until(lambda: len(cluster.machines()) == 1)
    sold_out = ["bash", "-c", "[[ $1 != start ]] || exit 1" + PROVIDER, "provider"]
    cluster.yr("pools", "set", "small", f"command={json.dumps(sold_out)}")
    assert "The old release keeps serving" in deploy("third", 1)
    assert "second" in cluster.yr("invoke", "demo/model")


def test_a_deployment_warns_of_files_on_a_machine(cluster, tmp_path):
    (tmp_path / "count.py").write_text(
        "import os\ndef handler(event, context):\n    return os.environ['YR_APP_DATA']\n"
    )
    deploy = [YR, "deploy", f"{tmp_path}/count.py:handler", "--log-dir-prefix", cluster.prefix]
    assert "is deleted when the pool shrinks" in cluster.run("sh", "-c", '"$@" 2>&1', "sh", *deploy)


def test_the_executor_follows_the_changes_of_a_pool(cluster):
    assert Executor().capacity == 3
    assert "overrides the configuration of small in: cpus, max" in cluster.yr(
        "pools", "set", "small", "max=5", "cpus=2"
    )
    assert Executor().capacity == 10
    assert "paused" in cluster.yr("pools", "pause", "small")
    assert Executor().capacity == 1
    cluster.yr("pools", "reset", "small")
    assert Executor().capacity == 3


def test_only_a_default_timeout_of_get_outlasts_a_boot(cluster):
    (cluster.prefix / "hold").touch()
    ref = yr.invoke(lambda: 7).invoke()
    until(lambda: cluster.machines("starting"))
    with ThreadPoolExecutor() as background:
        waiting = background.submit(yr.get, ref, _pools.DefaultTimeout(15))
        with pytest.raises(TimeoutError):
            yr.get(ref, 16)
        (cluster.prefix / "hold").unlink()
        assert waiting.result() == 7


def test_a_sandbox_outlasts_its_default_timeout(cluster):
    (cluster.prefix / "hold").touch()
    with ThreadPoolExecutor() as background:
        waiting = background.submit(cluster.http, "/api/sandbox/v1/sandboxes", b"{}")
        with pytest.raises(AssertionError):
            cluster.http("/api/sandbox/v1/sandboxes", b'{"createTimeoutSeconds": 63}')
        (cluster.prefix / "hold").unlink()
        assert json.loads(waiting.result())["code"] == 200


def test_logs_outlive_their_machine(cluster, tmp_path):
    (tmp_path / "pyproject.toml").write_text('[tool.yr]\nname = "shop"\n[tool.yr.services.web]\nentry = "shop:pay"\n')
    for release in (1, 2):
        (tmp_path / "shop.py").write_text(f"def pay(event, context):\n    print('payment {release}', flush=True)\n")
        cluster.yr("deploy", tmp_path)
        between = datetime.now().astimezone().isoformat()
        cluster.yr("invoke", "shop/web")
        assert f"payment {release}" in cluster.yr("logs", "shop", "--since=1h")

    cluster.await_zero()  # the next machine ends before it stores logs periodically

    class Greeter:
        def greet(self):
            print("from an instance", flush=True)

    greeter = yr.instance(Greeter).invoke()
    yr.get(greeter.greet.invoke())
    name = greeter.instance_id
    greeter.terminate()
    assert cluster.yr("logs", name) == "from an instance\n"
    cluster.await_zero()
    assert cluster.yr("logs", name) == "from an instance\n"
    assert re.fullmatch(r"\w+ \| payment 1\n\w+ \| payment 2\n", cluster.yr("logs", "shop/web"))
    assert re.fullmatch(r"\S+T\S+ release=2 \w+ \| payment 2\n", cluster.yr("logs", "shop", "--since", between))
    assert not cluster.yr("logs", "shop", "-t", "--stream=err")
