"""Each way of starting a node on Debian with systemd and cgroup v2. run.sh runs this file in a virtual machine."""

from __future__ import annotations

import re
import shlex
import subprocess
from pathlib import Path

import pytest
from container_lab import Registry, busybox_layer, find, python_layer, until

pytestmark = pytest.mark.skipif(Path(__file__).parent != Path("/opt/test"), reason="type `make test-cgroup2`")
START = "yr start --master --host 127.0.0.1 --edition 0.6"
DIAGNOSE = """ps -ewwo pid,stat,time,wchan:20,args | tail -25; yr list instances; yr list sandboxes
tail -n30 {/tmp/yr_sessions*,/var/log/yuanrong}/latest/logs/*.{log,err}"""
LIMITS = """
from yr_sandbox import Sandbox
for runtime in "runc", "crun":
    with Sandbox("python:3.12-slim", runtime=runtime, memory=128) as box:
        hog = "dd if=/dev/zero of=/dev/null bs=200M count=1"
        limit = box.commands.run("cat /sys/fs/cgroup/memory.max").stdout
        print(runtime, limit.strip(), box.commands.run(hog).exit_code)
with Sandbox("python:3.12-slim") as box:
    print(box.commands.run("dmesg | grep -o gVisor; wget -qO- http://192.0.2.1:8000/hostname").stdout.split())
"""


def run(*command):
    done = subprocess.run(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=900, check=False
    )
    print(done.stdout)
    assert done.returncode == 0
    return done.stdout


def login(user, script):
    """Runs a script in a session of its own, through PAM."""
    return run("runuser", "--login", user, "-c", f"set -e; grep -q session- /proc/self/cgroup\n{script}\ntrue")


@pytest.fixture(scope="module", autouse=True)
def surroundings():
    """A web server, and a mirror that has the guide's image with Debian's Python."""
    run("busybox", "httpd", "-p", "192.0.2.1:8000", "-h", "/etc")
    with Registry() as registry:
        registry.push("3.12-slim", busybox_layer(), python_layer())
        with open("/etc/yuanrong/config.toml", "a") as config:
            config.write(f'[values.registries]\nmirrors = ["docker.io=127.0.0.1:{registry.server_port}"]\n')
        yield
        registry.shutdown()


def follow_the_guide(user, start=START, tls=0):
    guide = Path("sandboxes.md").read_text()
    commands, program = (re.search(f"```{kind}\n(.*?)```", guide, re.DOTALL)[1] for kind in ("bash", "python"))
    assert START in commands
    commands = commands.replace("YR_TLS=0", f"YR_TLS={tls}")
    script = f"trap {shlex.quote(DIAGNOSE)} ERR\n{commands.replace(START, start)}yr doctor\n"
    printed = login(user, script + "\n".join(f"python -c {shlex.quote(text)}" for text in (program, LIMITS)))
    for runtime in "runc", "crun", "runsc":
        assert f"{runtime} ran a container with a network" in printed
    assert "\n42\n" in printed
    assert f"runc {128 << 20} 137\ncrun {128 << 20} 137\n['gVisor', 'debian']" in printed


def daemon():
    return int(run("pgrep", "-f", "^yr daemon"))


def cgroup(pid):
    return Path(f"/proc/{pid}/cgroup").read_text()


def test_under_the_packaged_unit():
    try:
        wait = "timeout 120 sh -c 'until yr health 2>/dev/null; do sleep 3; done'"
        follow_the_guide("root", f"systemctl enable --now yuanrong; {wait}", tls=1)
        assert cgroup(daemon()) == "0::/system.slice/yuanrong.service/yr-node\n"
        assert Path(f"/proc/{daemon()}").owner() == "yuanrong"
    finally:
        run("systemctl", "stop", "yuanrong")


@pytest.mark.parametrize(("user", "parent"), [("root", "/system.slice/"), ("ada", "/user@1000.service/")])
def test_from_a_login(user, parent):
    try:
        follow_the_guide(user)
        scope = cgroup(daemon())
        assert re.search(rf"{parent}.*-node\.scope/yr-node$", scope)

        login(user, "yr job submit --no-wait --id long --image python:3.12-slim -- sleep 999")
        job = run("sh", "-c", "until pgrep -fx 'sleep 999'; do sleep 3; done")
        run("sleep", "15")  # systemd stops a user's services 10 s after the last session
        run("kill", "-KILL", str(daemon()))
        assert "running" in login(user, "yr job status long").lower()
        assert cgroup(daemon()) == scope
        assert run("pgrep", "-fx", "sleep 999") == job
    finally:
        login(user, "yr stop")
    until(lambda: not list(find(Path("/sys/fs/cgroup"), "*-node.scope")))


def test_without_systemd():
    """As in a privileged container, where the node shares the root of a cgroup namespace with a shell."""
    script = "mount -t tmpfs run /run; umount /sys/fs/cgroup; mount -t cgroup2 cgroup /sys/fs/cgroup"
    script += f"; {START}; trap 'yr stop' EXIT; yr doctor"
    printed = run("systemd-run", "--scope", "-pDelegate=yes", "unshare", "--mount", "--cgroup", "sh", "-ec", script)
    assert "runc ran a container with a network" in printed


def test_a_node_does_not_leave_a_service_or_a_limit():
    for options in ["--pipe"], ["--scope", "-pMemoryMax=1G"]:
        assert "set Delegate=yes in that unit" in run("systemd-run", *options, "sh", "-c", "yr doctor; true")


def test_limits_of_workers():
    run("mv", "/etc/yuanrong/config.toml", "/etc/yuanrong/unused.toml")
    variables = "YR_BIN=/usr/bin/yr YR_TEST_OFFLINE=1"
    tests = "/opt/test/containers/test_contained_workers.py /opt/test/containers/test_sandbox_client.py"
    chosen = "limit or own_session or outbound or exhaustion and runc"
    assert " passed" in login(
        "root", f"{variables} python -m pytest --tb=short --disable-warnings {tests} -k '{chosen}'"
    )
