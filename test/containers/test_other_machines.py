"""Nodes without root, and with other tools and networks. Each has a mount namespace with its own files in /etc."""

from __future__ import annotations

import contextlib
import os
import shutil
import socket
import sysconfig
import tempfile
import threading
import zipfile
from pathlib import Path

import cloudpickle
import msgpack
import pytest
import yr
from container_lab import (
    BINARY,
    HOST,
    Node,
    busybox_layer,
    find,
    output,
    packages_layer,
    python_layer,
    sh,
    until,
)
from yr_sandbox import NetworkPolicy, Sandbox

pytestmark = pytest.mark.long
IP = "192.0.2.20"
ADA, FIRST_ID = 4242, 0x7200_0000
AS_ADA = ["setpriv", f"--reuid={ADA}", f"--regid={ADA}", "--clear-groups", "env", "-iC/", "PATH=/usr/bin:/bin"]


@pytest.fixture
def start(home, busybox, monkeypatch):
    """Starts a node after a script, and points the sandbox client at it."""

    def start(etc, script="true", user=()):
        for name, text in etc.items():
            (folder / name).write_text(text)
            script += f"; mount --bind {folder}/{name} /etc/{name}"
        if user:
            os.chown(folder, ADA, ADA)
            user = [*user, f"PYTHONPATH={folder}"]
            script += "; mount -t tmpfs net /dev/net; mknod -m 666 /dev/net/tun c 10 200"
            script += f"; mount --bind -o noexec {folder}/public {folder}/public"
            script += "".join(f"; echo $$ >{group}/cgroup.procs" for group in delegate(stack, folder.name))
        before = ["unshare", "--mount", "sh", "-ec", script + '; exec "$@"', "sh", *user]
        settings = {"containers.default_image": busybox, "containers.host_dirs": [str(folder / "public")]}
        settings["registries.mirrors"] = [f"127.0.0.1:1={busybox.partition('/')[0]}"]
        node = Node(folder / "node", IP, settings, binary=shutil.copy(BINARY, folder), before=before)
        stack.callback(node.stop)
        for name, value in {"YR_SERVER_ADDRESS": f"{IP}:8888", "YR_TOKEN": node.token("a"), "YR_TLS": "0"}.items():
            monkeypatch.setenv(name, value)
        return node

    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="yrc")))
        (folder / "public").mkdir()
        output("ip", "address", "replace", IP, "dev", "lo")
        yield start


def delegate(stack, name):
    """Creates a cgroup for ada below this process's, in each hierarchy of v1."""
    if Path("/sys/fs/cgroup/cgroup.controllers").exists():
        pytest.skip("on cgroup v2, `make test-cgroup2` tests ordinary users")
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controller, own = line.split(":")
        group = Path(f"/sys/fs/cgroup/{controller.removeprefix('name=') or 'unified'}{own}/{name}")
        if group.parent.exists():
            group.mkdir()
            stack.callback(group.rmdir)
            stack.callback(until, lambda group=group: not (group / "cgroup.procs").read_text())
            for file in ("cpuset.cpus", "cpuset.mems") if controller == "cpuset" else ():
                (group / file).write_text((group.parent / file).read_text())
            output("chown", "-R", ADA, group)
            yield group


def accounts(ranges):
    return {"passwd": f"root:x:0:0::/:\nada:x:{ADA}:{ADA}::/:\n", "subuid": ranges, "subgid": ranges}


def test_an_ordinary_user(start, busybox):
    node = start(accounts(f"ada:{FIRST_ID}:65536\n"), user=AS_ADA)
    assert "runc ran a container with a network" in node.container_findings()
    node.yr("images", "pull", "127.0.0.1:1/test:busybox")
    assert [file.stat().st_uid for file in find(node.data, "busybox")] == [FIRST_ID]
    node.yr("images", "remove", "127.0.0.1:1/test:busybox")
    assert not list(find(node.data, "busybox"))
    with Sandbox(memory=256, network=NetworkPolicy.block()) as box:
        assert "gVisor" in box.commands.run("dmesg").stdout
    with Sandbox(runtime="runc", memory=128) as box:
        run = box.commands.run
        assert run("rm -r /tmp && mkdir -m 700 /tmp && touch /tmp/mark && chown -R 65534 /tmp").exit_code == 0
        assert [file.stat().st_uid for file in find(node.data, "mark")] == [FIRST_ID + 65534]
        assert "401" in run(f"wget -O- http://{IP}:8888/api/jobs/").stderr, "it is not the node's user"
        assert run("dd if=/dev/zero of=/dev/null bs=200M count=1").exit_code == 137

    public = node.home.parent / "public"
    (public / "index.html").write_text("hello")
    node.command[-1:-1] = ["env", f"-C{public}"]
    node.yr("deploy", "--command", "httpd -vvf -p 127.0.0.1:$PORT", "--name", "demo/web", "--image", busybox)
    assert {node.http("/apps/demo/web/", headers={}) for _ in range(40)} == {"hello"}, "more than one batch of sockets"


def test_a_function_with_packages_and_a_user(start, registry, monkeypatch, request):
    node = start(accounts(f"ada:{FIRST_ID}:65536\n"), user=AS_ADA)
    public = node.home.parent / "public"
    for module in cloudpickle, msgpack:  # for the system's Python, which exports the SDK
        shutil.copytree(module.__path__[0], node.home.parent / module.__name__)
    with zipfile.ZipFile(public / "extra-1-py3-none-any.whl", "w") as wheel:
        wheel.writestr("extra.py", "NAME = 'extra'")
        wheel.writestr("extra-1.dist-info/METADATA", "Metadata-Version: 2.1\nName: extra\nVersion: 1\n")
        wheel.writestr("extra-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
        wheel.writestr("extra-1.dist-info/RECORD", "")
    pip = packages_layer(Path(sysconfig.get_path("purelib"), "pip"))
    env = {
        "image": registry.push("pip", busybox_layer(), python_layer(), pip, User="1000"),
        "pip": ["--no-index", "--find-links /in", "extra"],
        "container": {"mounts": [{"source": str(public), "target": "/in"}]},
    }
    monkeypatch.setenv("YR_AGENT_SOCKET", node.socket)
    yr.init()
    request.addfinalizer(yr.finalize)
    look = yr.invoke(lambda data: (os.getuid(), __import__("extra").NAME, data)).options(runtime_env=env)
    data = os.urandom(1 << 20)
    assert yr.get(look.invoke(yr.put(data)), 120) == (1000, "extra", data)


def test_an_ordinary_users_sandbox_has_a_disk_limit_and_keeps_its_files(start):
    node = start(accounts(f"ada:{FIRST_ID}:65536\n"), user=AS_ADA)
    with Sandbox(runtime="runc", memory=128, storage_limit_mb=16) as box:
        box.commands.run("rm /bin/vi; mkdir -m 700 /own; echo kept > /own/notes; chown -R 5 /own")
        assert "disk limit of 16 MB" in sh(box, "sleep 1; fallocate -l 32M /big; sleep 600")
        box.files.remove("/big")
        box.pause()
        with Sandbox.create(box.create_snapshot(), runtime="runc") as clone:
            assert clone.commands.run("cat /own/notes; stat -c %u /own; ls /bin/vi").stdout == "kept\n5\n"
    assert not list(node.data.glob("sandboxes/*"))


def test_a_job_and_its_log_survive_a_crash(start, busybox):
    node = start(accounts(f"ada:{FIRST_ID}:65536\n"), user=AS_ADA)
    node.job(busybox, "echo before; until [ -e /go ]; do sleep 0.1; done; echo after", "--no-wait", "--id", "long")
    until(lambda: "before" in node.yr("job", "logs", "long"))
    worker = node.worker()
    node.crash()
    output("nsenter", "--user", "--mount", "--target", worker, "/bin/touch", "/go")
    until(lambda: "before\nafter\n" in node.yr("job", "logs", "long"))
    until(lambda: any("before\nafter\n" in log.read_text() for log in find(node.home, "runtime-*.out")))


def test_the_error_and_the_doctor_name_the_missing_command(start):
    node = start(accounts("bob:100000:65536\n"), user=AS_ADA)
    command = "sudo usermod --add-subuids 165536-231071 --add-subgids 165536-231071 ada"
    assert list(node.container_findings().values()) == [f"run `{command}`"]
    with pytest.raises(RuntimeError, match=command):
        Sandbox()


def answer_queries(server):
    """Resolves db.corp.test and no other name, until an empty packet comes."""
    while (received := server.recvfrom(512))[0]:
        query, peer = received
        known = query[12:] == b"\2db\4corp\4test\0\0\1\0\1"
        record = b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton(IP)
        server.sendto(query[:2] + b"\x81\x80\0\1" + bytes([0, known, 0, 0, 0, 0]) + query[12:] + record * known, peer)


@pytest.mark.parametrize("tool", ["slirp4netns", "pasta"])
def test_subnet_search_domains_and_loopback(start, tool, request):
    output("ip", "link", "add", "near", "up", "type", "veth", "peer", "name", "far")  # both ends stay in this namespace
    request.addfinalizer(lambda: output("ip", "link", "delete", "near"))
    output("ip", "address", "add", "198.19.0.5/16", "dev", "near")
    output("ip", "route", "add", "default", "via", "198.19.0.1")
    hide = f"mount --bind /dev/null {shutil.which('slirp4netns')}" if tool == "pasta" else "true"
    start({"resolv.conf": f"nameserver {HOST}\nsearch corp.test\n"}, hide)
    with socket.socket(type=socket.SOCK_DGRAM) as dns, socket.create_server(("127.0.0.1", 0)) as private:
        dns.bind((HOST, 53))
        resolver = threading.Thread(target=answer_queries, args=(dns,), daemon=True)
        resolver.start()
        with Sandbox(runtime="runc", memory=128) as box:
            run = box.commands.run
            assert "default via 203.0.113.2 " in run("ip route").stdout
            assert "401" in run("wget -O- http://db:8888/api/jobs/").stderr
            for address in "127.0.0.1", "203.0.113.2", "203.0.113.3":
                assert run(f"nc -w1 {address} {private.getsockname()[1]} -e true").exit_code == 1
        dns.sendto(b"", (HOST, 53))
        resolver.join()
