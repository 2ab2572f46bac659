"""A node pool on a real Slurm, which `make test-slurm` starts."""

import os
import subprocess
import sys
import time
from pathlib import Path

import pytest
import yr

sys.path.append(str(Path(__file__).parents[1] / "pools"))

from node import until
from pooled import Gate, check_results, master

pytestmark = pytest.mark.skipif("YR_SLURM_LOGS" not in os.environ, reason="type `make test-slurm`")


def slurm(*command):
    return subprocess.check_output(command, text=True)


def jobs():
    """Returns their IDs by name."""
    return dict(line.split() for line in slurm("squeue", "--noheader", "--format=%j %i").splitlines())


def pool(directory, *options, **more):
    options = [f"--output={os.environ['YR_SLURM_LOGS']}/%x.log", *options]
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
