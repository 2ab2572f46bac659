"""A node pool on a real Slurm, which `make test-slurm` starts."""

import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest
import yr

sys.path.append(str(Path(__file__).parents[1] / "pools"))

from node import ROOT, YR, until
from pooled import Gate, check_results, master

pytestmark = pytest.mark.skipif("YR_SLURM_LOGS" not in os.environ, reason="type `make test-slurm`")

LOGS = Path(os.environ.get("YR_SLURM_LOGS", ""))


def slurm(*command):
    return subprocess.check_output(command, text=True)


def jobs():
    """Returns their IDs by name."""
    return dict(line.split() for line in slurm("squeue", "--noheader", "--format=%j %i").splitlines())


def pool(directory, *options, **more):
    options = [f"--output={os.environ['YR_SLURM_LOGS']}/%x.log", *options]
    more["list_seconds"] = 1
    return master(directory, provider="slurm", max=4, sbatch_options=options, start_args=["--host=127.0.0.1"], **more)


def test_from_zero_and_back(tmp_path):
    with pool(tmp_path, setup="export GREETING='from setup'") as cluster:
        gate = Gate(tmp_path)
        calls = [gate.call(number) for number in range(200)]
        assert gate.nodes(4) == sorted(jobs())
        shown = slurm("scontrol", "--details", "show", "job") + slurm("ps", "axeww")
        shown += slurm("scontrol", "write", "batch_script", min(jobs().values()), "-")
        assert "yrjoin1" not in shown and cluster.token not in shown
        gate.open()
        assert yr.get(yr.invoke(lambda: os.environ["GREETING"]).invoke(), 90) == "from setup"
        cluster.await_zero()
        assert not jobs()
        assert not list(tmp_path.glob("yr-pool-*"))
        assert not any("without being drained" in log.read_text() for log in LOGS.glob("yr-small-*.log"))
        check_results(calls)


def test_a_node_is_replaced_before_its_time_limit(tmp_path):
    def square(number):
        time.sleep(0.2)
        return number * number, os.environ["NODE_ID"]

    with pool(tmp_path, time_limit_minutes=60, drain_seconds=120, idle_seconds=10) as cluster:
        call = yr.invoke(square).with_options(cpu=1000)  # it has no retries
        _, first = yr.get(call.invoke(0), 90)
        job = jobs()[first]
        slurm("scontrol", "update", f"JobId={job}", "TimeLimit=2")
        for number in range(1000):
            result, node = yr.get(call.invoke(number), 90)
            assert result == number * number
            if node != first:
                break
        cluster.await_zero()
        assert "user defined signal 1" in Path(os.environ["YR_SLURM_LOGS"], f"{first}.log").read_text()
        assert "TIMEOUT" not in slurm("scontrol", "show", "job", job)


def test_a_pending_job_is_explained_and_cancelled(tmp_path):
    with pool(tmp_path, "--hold") as cluster:
        call = Gate(tmp_path).call(0)
        until(lambda: "PENDING (JobHeld" in cluster.yr("pools"))
        yr.cancel(call)
        cluster.await_zero()
        assert not jobs()


def test_a_refused_job_is_reported(tmp_path):
    with pool(tmp_path, "--partition=absent", min=1) as cluster:
        until(lambda: "Invalid partition" in cluster.yr("status"))
        assert "Invalid partition" in cluster.yr("health")


def test_scancel_loses_no_result(tmp_path):
    with pool(tmp_path, idle_seconds=600) as cluster:
        gate = Gate(tmp_path)
        gate.open()
        calls = [gate.call(0)]
        yr.wait(calls)
        slurm("scancel", *jobs().values())
        cluster.await_zero()
        check_results(calls)


def test_a_stop_can_cancel_pending_jobs(tmp_path):
    with pool(tmp_path, "--hold", min=2) as cluster:
        until(lambda: len(jobs()) == 2)
        cluster.stop("--end-machines")
        assert not jobs()
    with pool(tmp_path, "--hold", min=1) as cluster:
        (name,) = until(jobs)
        stop = subprocess.run(
            [YR, "stop", "--log-dir-prefix", cluster.prefix], capture_output=True, text=True, check=True
        )
        cluster.running = False
        assert f"left running: {name} (starting)" in stop.stderr
        slurm("scancel", jobs()[name])


# The first job's calls run after the second job has stopped its node.
PROGRAM = """
import os, pathlib, time, yr
job = os.environ["SLURM_JOB_ID"]
yr.init()
pathlib.Path(f"{job}.up").touch()
while not pathlib.Path(f"{job}.go").exists():
    time.sleep(0.05)
node = yr.get(yr.invoke(lambda: os.environ["SLURM_JOB_ID"]).invoke())
print("job", job, "ran in", node, "on", len(yr.nodes()), "nodes")
"""


@pytest.mark.parametrize("nodes", [1, 2])
def test_two_jobs_on_one_host_are_separate_clusters(tmp_path, nodes):
    script = "#!/bin/bash\nset -e\nyr start --master --host 127.0.0.1\npython train.py\nyr stop\n"
    if nodes == 2:
        _, section = (ROOT / "docs/pools.md").read_text().split("### Run a cluster inside one Slurm allocation\n")
        script = re.findall(r"```bash\n(#!.*?)```", section, re.S)[0]
    (tmp_path / "job.sh").write_text(script)
    (tmp_path / "train.py").write_text(PROGRAM)
    path = f"{Path(YR).parent}:{Path(sys.executable).parent}:{os.environ['PATH']}"
    env = {"PATH": path, "HOME": str(tmp_path), **{name: os.environ[name] for name in ("SLURM_CONF", "PYTHONPATH")}}
    submit = ["sbatch", "--parsable", f"--nodes={nodes}", "--cpus-per-task=2", "--mem=4G", "job.sh"]
    ids = [subprocess.check_output(submit, text=True, cwd=tmp_path, env=env).strip() for _ in range(2)]
    until(lambda: len(list(tmp_path.glob("*.up"))) == 2)
    for job in reversed(ids):
        (tmp_path / f"{job}.go").touch()
        until(lambda job=job: job not in slurm("squeue", "--noheader", "--format=%i").split())
        output = (tmp_path / f"slurm-{job}.out").read_text()
        assert f"job {job} ran in {job} on {nodes} nodes" in output
        assert not re.search("[0-9a-f]{32}", output), "other users can read the token"
        shutil.rmtree(f"/tmp/yr_sessions_0_job{job}", ignore_errors=True)
        assert "JobState=COMPLETED" in slurm("scontrol", "show", "job", job)
