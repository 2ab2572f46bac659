"""Launch scripts for Ray run unchanged. Each test has its own network, processes and folder of sessions."""

import os
import subprocess
import sys

import pytest
import sides

# The address makes the head listen elsewhere than on loopback, as on a real machine.
PROLOG = """
ip link set lo up
ip link add near type veth peer name far
ip address add 192.0.2.1/24 dev near
ip link set near up && ip link set far up
mkdir -p /tmp/yr_sessions && mount -t tmpfs -o mode=755 none /tmp/yr_sessions
fails() { if "$@" >failure 2>&1; then return 1; fi; cat failure; }
eval "$(python -m yr.ray --env)"
trap 'ray stop --force' EXIT
ray stop
ray start --head --node-ip-address 192.0.2.1 --num-cpus 2 --num-gpus 1 --min-worker-port=20000 --disable-usage-stats
"""
PROGRAM = """
import os, sys, ray
ray.init(*sys.argv[1:])
all_cores = ray.remote(num_cpus=2)(lambda: os.environ.get("WORD"))
print("result", ray.get(all_cores.remote()), len(ray.nodes()), os.path.exists("big.csv"))
"""
CLIENT = """
import asyncio, pytest
from ray.job_submission import JobStatus, JobSubmissionClient

async def output(job):
    return "".join([text async for text in client.tail_job_logs(job)])

client = JobSubmissionClient("http://localhost:8265")
env = {"env_vars": {"WORD": "a,b=c\\nd"}}
job = client.submit_job(entrypoint='echo "$WORD"; exit 3', runtime_env=env, metadata={"by": "me, too"})
assert asyncio.run(output(job)) == client.get_job_logs(job) == "a,b=c\\nd\\n"
[info] = client.list_jobs()
assert (info.status, info.driver_exit_code, info.entrypoint) == (JobStatus.FAILED, 3, 'echo "$WORD"; exit 3')
assert (info.metadata, info.runtime_env) == ({"by": "me, too"}, env) and info.start_time <= info.end_time
assert not client.stop_job(job)
pytest.raises(RuntimeError, client.submit_job, entrypoint="true", submission_id=job)
assert client.delete_job(job)
pytest.raises(RuntimeError, client.get_job_status, job)
pytest.raises(NotImplementedError, client.submit_job, entrypoint="true", runtime_env={"conda": "other"})
pytest.raises(ConnectionError, JobSubmissionClient, "http://127.0.0.1:1")
"""
APPLICATION = """
from ray import serve
app = serve.deployment(lambda request: "served", name="hello").bind()
"""


@pytest.fixture
def shell(tmp_path):
    folder = tmp_path / "work"
    folder.mkdir()
    for name, text in {"main.py": PROGRAM, "client.py": CLIENT, "web.py": APPLICATION, "big.csv": ""}.items():
        (folder / name).write_text(text)

    def run(script, *modules):
        env = {
            "HOME": str(tmp_path),
            "RAY_TMPDIR": str(tmp_path),
            "PATH": f"{sides.ROOT / 'build'}:{os.path.dirname(sys.executable)}:{os.environ['PATH']}",
            "PYTHONPATH": ":".join(map(str, [sides.ROOT / "sdk" / "python", *modules])),
        }
        isolated = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child", "--map-root-user"]
        command = [*isolated, "bash", "-ex", "-o", "pipefail", "-c", PROLOG + script]
        subprocess.run(command, cwd=folder, env=env, timeout=300, check=True)

    return run


def test_nodes_join_and_stop(shell):
    shell("""
        ray start --address localhost:6379 --num-cpus 1 --resources '{"ssd": 2}' --block &
        until [ "$(ray status | grep -c node_)" = 2 ]; do kill -0 $!; done
        ray status | grep -x ' 0.0/3.0 CPU'
        for address in "" auto 127.0.0.1:6379 ray://192.0.2.1:10001; do
            python main.py $address | grep 'result None 2'
        done
        kill $! && wait $!
        fails ray start --head --autoscaling-config a.yaml | grep 'not supported'
        fails ray start --head --resources ssd | grep 'not a JSON object'
        fails ray start --head --node-ip-address 192.0.2.1 | grep 'ray stop'
        ray stop | grep 'stopped: 1'
        fails ray status
    """)


def test_another_machine_needs_the_token(shell):
    shell("""
        elsewhere() {
            RAY_TMPDIR=$HOME/other unshare --mount sh -ec "mount -t tmpfs -o mode=755 none /tmp/yr_sessions; $1"
        }
        join='ray start --address 192.0.2.1:6379 --node-ip-address 192.0.2.1'
        fails elsewhere "HOME=$PWD $join" | grep RAY_AUTH_TOKEN
        fails elsewhere "HOME=$PWD ray job list --address http://192.0.2.1:8265" | grep token
        elsewhere "ray job submit --address http://192.0.2.1:8265 -- echo remote" | grep -x remote
        elsewhere "python main.py ray://192.0.2.1:10001" | grep 'result None 1'
        elsewhere "$join; python main.py 192.0.2.1:6379; ray stop" | grep 'result None 2'
    """)


def test_jobs(shell):
    shell("""
        python client.py
        export RAY_ADDRESS=http://127.0.0.1:8265
        ray job submit --runtime-env-json '{"env_vars": {"WORD": "${HOME}!"}}' -- python main.py auto |
            grep "result $HOME! 1 True"
        echo 'excludes: ["*.csv"]' >env.yaml
        ray job submit --runtime-env env.yaml --working-dir . -- python main.py | grep 'result None 1 False'
        fails ray job submit -- python -c 'raise SystemExit(4)' | grep 'exit code 4'
        ray job submit --no-wait --submission-id slow -- sleep 600
        ray job stop slow | grep 'was stopped'
        ray job list | grep slow
        ray job delete slow
        fails ray job logs slow
    """)


def test_the_py_modules_of_a_job(shell):
    shell("""
        mkdir ../kit && echo 'N = 1' >../kit/__init__.py && echo 'N = 2' >../single.py && echo 'N = 4' >../built.py
        python -m zipfile -c ../built-1-py3-none-any.whl ../built.py
        cat >uses.py <<END
import os, ray
total = lambda: sum(__import__(name).N for name in ("kit", "single", "built"))
print("result", total(), ray.get(ray.remote(total).remote()), os.path.exists("big.csv"))
END
        echo '{py_modules: [../kit, ../single.py, ../built-1-py3-none-any.whl], excludes: ["*.csv"]}' >env.yaml
        ray job submit --runtime-env env.yaml --working-dir . -- python uses.py | grep 'result 7 7 False'
        ray job submit --runtime-env env.yaml -- python uses.py | grep 'result 7 7 True'
        fails ray job submit --runtime-env-json '{"py_modules": ["ds://a.zip"]}' -- true | grep 'not supported'
    """)


def test_serve_run(shell):
    script = """
        serve run --non-blocking web:app
        python -c 'import urllib.request as r; print(r.urlopen("http://127.0.0.1:8000").read())' | grep served
    """
    shell(script, sides.WHEEL)


@pytest.mark.parametrize("release", sides.RELEASES)
def test_serve_deploy_status_and_shutdown(shell, release):
    script = """
        cd ..  # the application is imported from the folder of `ray start`
        echo 'applications: [{name: shop, import_path: "web:app"}]' >config.yaml
        serve deploy config.yaml
        until serve status --address http://192.0.2.1:8265 | tee status | grep 'status: RUNNING'; do
            fails grep FAILED status
        done
        python -c 'import urllib.request as r; print(r.urlopen("http://127.0.0.1:8000").read())' | grep served
        serve config | grep 'import_path: web:app'
        serve shutdown --yes
        serve status | grep 'applications: {}'
        fails serve status --address http://127.0.0.1:1 | grep '^serve: '
    """
    shell(script, sides.LIBRARIES / f"ray-{release}")
