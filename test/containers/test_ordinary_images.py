"""A container has what programs expect from Docker, so images like the official ones work unchanged."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest
import yr
from container_lab import HOST, busybox_layer, files_layer, find, java_layer, programs_layer, python_layer, until
from node import pause
from yr_sandbox import Sandbox

DEBS = Path(__file__).parents[2] / "build" / "debs"  # scripts/setup.sh unpacks Debian's packages there
ACCOUNTS = {
    "etc/passwd": "root:x:0:0::/root:/bin/sh\napp:x:1000:1000::/home/app:/bin/sh\n",
    "etc/group": "root:x:0:\napp:x:1000:\nstaff:x:50:app\n",
}


@pytest.fixture(scope="module")
def app(registry):
    """An image with a USER, and without Python."""
    layers = busybox_layer(), files_layer(ACCOUNTS), files_layer({"from-windows": ""}, owner=197609)
    return registry.push("app", *layers, files_layer({"from-far": ""}, owner=1 << 30), User="app")


def test_a_job_needs_no_python_and_runs_as_the_images_user(node, app):
    script = "id; echo $HOME >/dev/stdout; stat -c %u /from-windows /from-far >/dev/stderr; grep CapEff /proc/$$/status"
    wanted = ["uid=1000(app) gid=1000(app) groups=50(staff)", "/home/app", "197609", "65534", "CapEff:\t" + "0" * 16]
    assert "\n".join(wanted) in node.job(app, script)


def test_a_sandbox_sees_its_limits_and_cannot_change_them(client):
    with Sandbox(runtime="runc", memory=128) as box:
        run = box.commands.run
        limit = "$(ls /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes 2>/dev/null)"
        assert run(f"echo 999999999 >{limit}; cat {limit}").stdout == f"{128 << 20}\n"
        cpus = "/sys/devices/system/cpu/possible"
        assert run(f"cat {cpus}").stdout == Path(cpus).read_text()
        assert run("ls /sys/class/net").stdout.split() == ["lo", "tap0"]
        assert run("cat /dev/zero >/dev/shm/full; stat -c %s /dev/shm/full").stdout == f"{64 << 20}\n"
        assert "200 OK" in run(f"echo {HOST} db >>/etc/hosts; wget -SO- http://db:8888/health").stderr


def test_doctor_starts_a_container(node):
    assert "runc ran a container with a network" in node.container_findings()


@pytest.mark.long
def test_a_jobs_output_exit_code_and_stop(node, app):
    assert "".join(f"{n}\n" for n in range(1, 200_001)) in node.job(app, "setsid sleep 600 & seq 200000")
    with pytest.raises(AssertionError, match="code 3"):
        node.job(app, "exit 3")
    script = "trap 'echo saved; exit' TERM; echo began; sleep 600 & wait"
    node.job(app, script, "--no-wait", "--id", "stopped")
    until(lambda: "began" in node.yr("job", "logs", "stopped"))
    node.yr("job", "stop", "stopped")
    until(lambda: "saved" in node.yr("job", "logs", "stopped"))


@pytest.mark.long
def test_a_drain_signals_a_job_and_it_is_retried(node, app):
    script = "trap 'echo saved; exit' TERM; echo try $YR_JOB_ATTEMPT; [ $YR_JOB_ATTEMPT = 2 ] || { sleep 600 & wait; }"
    node.job(app, script, "--no-wait", "--id", "drained", "--stop-on-drain", "--retries=1")
    until(lambda: "try 1" in node.yr("job", "logs", "drained"))
    path = "/yr/v1/nodes/" + json.loads(node.yr("nodes", "-o", "json"))[0]["id"]
    with node.request("POST", f"{path}/drain?timeout=90s"):
        until(lambda: "saved\n[yr: its node was drained" in node.yr("job", "logs", "drained"))
    node.ask("DELETE", f"{path}/cordon")
    until(lambda: "try 2" in node.yr("job", "logs", "drained"))


@pytest.mark.long
def test_a_command_that_fails_says_why(node, app, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("note").write_text("no database")
    with pytest.raises(AssertionError, match=r"exited with status 4 before it was ready.*It printed: no database"):
        node.yr("deploy", "--command", "cat note >&2; exit 4", "--name", "demo/fails", "--image", app)


@pytest.mark.long
@pytest.mark.parametrize("runtime", ["runc", "runsc"])
def test_a_function_has_the_images_user_and_its_node_at_loopback(node, registry, driver, runtime):
    installed = "home/app/.local/lib/python{}.{}/site-packages/mine.py".format(*sys.version_info)
    layers = busybox_layer(), python_layer(), files_layer({**ACCOUNTS, installed: "NAME = 'mine'"})
    image = registry.push("python-app", *layers, User="app")

    def run(function, **container):
        env = {"image": image, "container": {"runtime": runtime, "block_network": True, **container}}
        return yr.get(yr.invoke(function).options(runtime_env=env).invoke(), 60)

    def look():
        from yr.datasystem import KVClient

        subprocess.run("echo first >/dev/stdout && echo second >/dev/stdout", shell=True, check=True)
        keys = KVClient("127.0.0.1", 31501)
        keys.init()
        keys.set(runtime, __import__("mine").NAME)
        return os.getuid(), os.environ["YR_RUNTIME_ID"].removeprefix("runtime-")

    user, worker = run(look)
    assert (user, yr.kv_read(runtime)) == (1000, b"mine")
    until(lambda: "first\nsecond\n" in next(find(node.home, f"runtime-{worker}.out")).read_text())
    assert run(lambda: (os.getuid(), os.environ["HOME"]), user="root") == (0, "/root")
    with pytest.raises(Exception, match='cannot run as the user "absent"'):
        run(lambda: 1, user="absent")


@pytest.mark.long
def test_another_python_is_an_error_with_both_versions(registry, driver):
    own = "{}.{}".format(*sys.version_info)
    # The machine need not have a second Python, so the image's reports another version to the check.
    pretend = (
        "import types, yr._python_version as v; v.sys = types.SimpleNamespace(version_info=(3, 99), executable='')"
    )
    site = files_layer({os.path.dirname(os.__file__) + "/sitecustomize.py": pretend})
    image = registry.push("python-99", busybox_layer(), python_layer(), site)
    with pytest.raises(Exception, match=f"runs Python {own} and the image has Python 3.99"):
        yr.get(yr.invoke(lambda: 1).options(image=image).invoke(), 60)
    with pytest.raises(Exception, match=f"needs python{own} and .* is python3.99"):
        yr.task(image=image, retries=0, name="newer")(lambda: 1).start().result(60)


@pytest.mark.long
def test_nginx_logs_to_its_output_by_name(node, registry, tmp_path, monkeypatch):
    links = {"var/log/nginx/access.log": "/dev/stdout", "var/log/nginx/error.log": "/dev/stderr"}
    files = files_layer({**ACCOUNTS, "var/lib/nginx/.keep": "", "run/.keep": "", "www/index.html": "welcome"})
    image = registry.push("nginx", busybox_layer(), programs_layer(DEBS, "usr/sbin/nginx", links=links), files)
    monkeypatch.chdir(tmp_path)
    Path("conf").write_text("""daemon off; user app; worker_processes auto; events {}
        http { access_log /var/log/nginx/access.log; server { listen 80; listen PORT; root /www; } }""")
    command = "sed s/PORT/$PORT/ conf >/etc/nginx.conf && exec nginx -c /etc/nginx.conf"
    node.yr("deploy", "--command", command, "--name", "demo/nginx", "--image", image)
    assert node.http("/apps/demo/nginx/?mark", headers={}) == "welcome"
    until(lambda: '"GET /?mark HTTP/1.1" 200' in node.yr("logs", "demo/nginx"))


@pytest.mark.long
def test_postgresql_leaves_root_and_serves(node, registry):
    home = str(max(Path("/usr/lib/postgresql").glob("*/bin/initdb")).parents[1])[1:]
    parts = ["bin/initdb", "bin/postgres", "bin/pg_ctl", "bin/psql", "lib/plpgsql.so", "lib/dict_snowball.so"]
    paths = [f"{home}/{part}" for part in parts] + [home.replace("/lib/", "/share/"), "usr/share/zoneinfo/UTC"]
    layers = busybox_layer(), programs_layer(Path("/"), *paths), files_layer(ACCOUNTS)
    image = registry.push("postgres", *layers, Env=["PGDATA=/data"])
    script = f"""mkdir -p /data /var/run/postgresql && chown app /data /var/run/postgresql && su app -c '
        PATH=/{home}/bin:/bin; initdb --no-sync && pg_ctl start -l /dev/stderr &&
        psql -h localhost -Atc "select current_user, 6 * 7" postgres'"""
    assert "app|42" in node.job(image, script)


@pytest.mark.long
def test_a_jvm_sizes_its_heap_by_the_limit(client, registry, tmp_path):
    image = registry.push("jvm", busybox_layer(), java_layer(tmp_path / "jre"))
    with Sandbox(image, runtime="runc", memory=1024) as box:
        flags = box.commands.run("java -XX:+PrintFlagsFinal -version").stdout
    assert re.findall(r" MaxHeapSize += (\d+)", flags) == [str(256 << 20)]


@pytest.mark.long
def test_sudo_and_ping(node, registry):
    permit = next(Path("/usr/lib").glob("*/security/pam_permit.so"))
    rules = "".join(f"{kind} required {permit}\n" for kind in ("auth", "account", "session"))
    files = files_layer({**ACCOUNTS, "etc/sudoers": "app ALL=NOPASSWD: ALL\n", "etc/pam.d/sudo": rules})
    ping = str(next(DEBS.rglob("bin/ping")).relative_to(DEBS))
    programs = programs_layer(DEBS, "usr/bin/sudo", "usr/libexec/sudo", ping)
    layers = busybox_layer(), programs, programs_layer(Path("/"), str(permit)[1:]), files
    printed = node.job(registry.push("sudo", *layers, User="app"), f"sudo id; /{ping} -c1 127.0.0.1")
    assert "uid=0(root)" in printed
    assert "1 received" in printed


@pytest.mark.long
def test_a_command_is_checked_and_its_main_process_is_stopped_first(node, registry, tmp_path, monkeypatch):
    image = registry.push("graceful", busybox_layer(), python_layer())
    monkeypatch.chdir(tmp_path)
    Path("main.py").write_text("""import signal, subprocess
child = subprocess.Popen(["cat"], stdin=subprocess.PIPE)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
open("/tmp/ready", "w")
signal.sigwait([signal.SIGTERM])
child.communicate(b"the job is finished\\n")""")
    deploy = "deploy", "--name", "demo/calm", "--image", image, "--no-port", "--min=1", "--min-uptime=1"
    node.yr(*deploy, "--command", "python3 main.py; true", "--ready-command", "test -e /tmp/ready")
    node.yr(*deploy, "--command", "sleep 600")
    until(lambda: "the job is finished" in node.yr("logs", "demo/calm"))
    node.yr("undeploy", "demo/calm")


@pytest.mark.long
def test_a_command_that_runs_once_ends_while_its_daemon_hangs(node, registry, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("main.sh").write_text("sleep 600")
    image = registry.push("once", busybox_layer())
    deploy = "deploy", "--name", "demo/once", "--image", image, "--once", "--no-port", "--min-uptime=1"
    mark = f"once-{os.getpid()}"

    def copies():
        return subprocess.run(["pgrep", "-f", f"^sh main.sh {mark}"], capture_output=True).stdout.split()

    for _ in range(2):
        node.yr(*deploy, "--command", f"exec sh main.sh {mark}")
        assert len(copies()) == 1
    daemon = pause(node.daemon())
    try:
        until(lambda: not copies())
    finally:
        os.kill(daemon, signal.SIGCONT)
    until(copies)
    node.yr("undeploy", "demo/once")
