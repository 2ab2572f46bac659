"""Nodes without root, and with other tools and networks. Each has a mount namespace with its own files in /etc."""

from __future__ import annotations

import contextlib
import ctypes
import fcntl
import json
import os
import shutil
import socket
import sysconfig
import tempfile
import threading
import zipfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import cloudpickle
import msgpack
import nvidia_driver
import pytest
import yr
from container_lab import (
    BINARY,
    HOST,
    Node,
    busybox_layer,
    files_layer,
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

    def start(etc, script="true", user=(), settings=None, options=()):
        for name, text in etc.items():
            (folder / name).write_text(text)
            script += f"; mount --bind {folder}/{name} /etc/{name}"
        if user:
            os.chown(folder, ADA, ADA)
            user = [*user, f"PYTHONPATH={folder}"]
            script += "; mount -t tmpfs net /dev/net; mknod -m 666 /dev/net/tun c 10 200"
            script += "; mknod -m 666 /dev/net/fuse c 10 229; mount --bind /dev/net/fuse /dev/fuse; umask 027"
            script += f"; mount --rbind -o noexec {folder}/public {folder}/public"
            script += "".join(f"; echo $$ >{group}/cgroup.procs" for group in delegate(stack, folder.name))
        before = ["unshare", "--mount", "sh", "-ec", f'folder={folder}; {script}; exec "$@"', "sh", *user]
        settings = {**(settings or {}), "containers.default_image": busybox}
        settings["containers.host_dirs"] = [str(folder / "public")]
        settings["containers.writable_dirs"] = [str(folder / "work")]
        settings["registries.mirrors"] = [f"127.0.0.1:1={busybox.partition('/')[0]}"]
        node = Node(folder / "node", IP, settings, binary=shutil.copy(BINARY, folder), before=before, options=options)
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


@pytest.fixture
def connect(monkeypatch):
    def connect(node):
        monkeypatch.setenv("YR_AGENT_SOCKET", node.socket)
        yr.init()
        return node

    yield connect
    yr.finalize()


def mounted(image, source, writable, runtime="runc"):
    mounts = [{"source": source, "target": "/mnt", "writable": writable}]
    return yr.sandbox.Sandbox(image=image, mounts=mounts, runtime=runtime, block_network=True, memory=256)


def succeeds(box, script):
    result = box.exec(f"set -e; cd /mnt; {script}")
    assert (result["returncode"], result["stderr"]) == (0, "")
    return result["stdout"]


@pytest.mark.edition("0.4")
def test_new_folders_belong_to_the_container_until_the_edition_is_raised(start, connect, busybox):
    node = connect(start(accounts(f"ada:{FIRST_ID}:65536\n"), user=AS_ADA))
    work = node.home.parent / "work"
    output(*AS_ADA, "mkdir", "-p", work)

    def owner_of_a_result(name):
        succeeds(mounted(busybox, work / name, True), "touch result")
        return (work / name / "result").stat().st_uid

    assert owner_of_a_result("before") >= FIRST_ID
    (state,) = json.loads(node.yr("edition", "-o", "json"))["nodes"]
    assert {"rule": "own-new-dirs", "met": True, "pending": False} in state["old"]
    node.yr("edition", "set", "0.6")
    assert owner_of_a_result("after") == ADA


def test_mounted_folders_stay_the_users(start, connect, registry, busybox, python):
    node = connect(start(accounts(f"ada:{FIRST_ID}:65536\n"), user=AS_ADA))
    repository = node.home.parent / "work" / "repository"

    def as_ada(script):
        return output(*AS_ADA, "sh", "-ec", f"umask 077; mkdir -p {repository}; cd {repository}; {script}")

    with_user = registry.push("user-7", busybox_layer(), User="7:8")
    for image, runtime, owner in (busybox, "runc", "0:0"), (with_user, "runc", "7:8"), (with_user, "runsc", "7:8"):
        as_ada("echo old > code")
        box = mounted(image, repository, True, runtime)
        succeeds(box, "umask 077; sed -i s/old/new/ code; mkdir -p a/b; echo result > a/b/c; ln -s b a/link")
        assert succeeds(box, "chmod 6700 a/b/c; stat -c %u:%g . code a/b/c").split() == [owner] * 3
        assert as_ada("cat code a/link/c; stat -c %a a/b/c; echo edited > code") == "new\nresult\n700\n"
        assert {(file.lstat().st_uid, file.lstat().st_gid) for file in find(repository, "*")} == {(ADA, ADA)}
        assert succeeds(box, "cat code") == "edited\n"
        as_ada("rm -r a code")
        box.terminate()

    results = repository / "new" / "results"
    boxes = [mounted(python, results, True) for _ in range(2)]
    node.crash()
    appending = [f"for n in $(seq {first} 2 2000); do echo $n; done >> log" for first in (1, 2)]
    with ThreadPoolExecutor() as pool:
        list(pool.map(succeeds, boxes, appending))
    assert sorted(map(int, (results / "log").read_text().split())) == list(range(1, 2001))
    locking = "import fcntl; fcntl.flock(open('/mnt/log'), fcntl.LOCK_EX | fcntl.LOCK_NB)"
    with open(results / "log") as log:
        fcntl.flock(log, fcntl.LOCK_EX)
        assert "BlockingIOError" in boxes[0].exec(f'python3 -c "{locking}"')["stderr"]
    database = "import sqlite3; sqlite3.connect('db').executescript('pragma journal_mode=wal; create table t(n)')"
    succeeds(boxes[0], f'python3 -c "{locking}; {database}"; chown 5:5 log')
    assert (results / "log").stat().st_uid == ADA
    as_ada("rm -r new")


@pytest.mark.parametrize("user", [(), AS_ADA], ids=["root", "ordinary"])
def test_a_mount_includes_the_file_systems_below_it(start, connect, busybox, user):
    script = "cd $folder/public; mkdir -p disk; mount -t tmpfs disk disk; echo nested > disk/file; cd /"
    node = connect(start(accounts(f"ada:{FIRST_ID}:65536\n"), script, user))
    for runtime in "runc", "runsc":
        box = mounted(busybox, node.home.parent / "public", False, runtime)
        assert succeeds(box, "cat disk/file") == "nested\n"
        assert "Read-only" in box.exec("touch /mnt/disk/new")["stderr"]


def test_a_failed_start_shows_what_the_runtime_has_printed(start):
    runtime = "#!/bin/sh\\nchown 65534 /proc/self/fd/2; echo the reason >&2; exit 128"
    script = f"printf '{runtime}' > $folder/runsc; chmod 755 $folder/runsc; mount --bind $folder/runsc $(which runsc)"
    start(accounts(f"ada:{FIRST_ID}:65536\n"), script, AS_ADA)
    with pytest.raises(RuntimeError, match=r"(?s)yr doctor.*the reason"):
        Sandbox()


@pytest.mark.parametrize(("setting", "flags"), [("auto", "10"), ("always", "11"), ("never", "00")])
def test_no_new_privileges(start, registry, busybox, setting, flags):
    node = start({}, settings={"containers.no_new_privileges": setting})
    for image, flag in zip([busybox, registry.push("user-7", busybox_layer(), User="7:8")], flags):
        assert f"NoNewPrivs:\t{flag}" in node.job(image, "cat /proc/self/status")
        with Sandbox(image, runtime="runc", memory=128) as box:
            assert f"NoNewPrivs:\t{flag}" in sh(box, "cat /proc/self/status")


# Two NPUs, whose device files are copies of /dev/zero and /dev/null, in a private /dev and /run.
STAND_IN_CARDS = """
mount -t tmpfs run /run; mkdir -p /run/dev /run/cdi $folder/cdi; mount --bind $folder/cdi /run/cdi
mount -t tmpfs -o mode=755 dev /run/dev; cd /run/dev; mkdir shm pts net; touch fuse
cp -a /dev/null /dev/zero /dev/full /dev/tty /dev/random /dev/urandom /dev/fd .; mount --bind /dev/shm shm
cp -a zero davinci4; cp -a null davinci5; cd /; mount --rbind /run/dev /dev"""


@pytest.mark.parametrize("user", [(), AS_ADA], ids=["root", "ordinary"])
def test_a_container_gets_only_its_own_card(start, connect, python, user):
    node = connect(start(accounts(f"ada:{FIRST_ID}:65536\n"), STAND_IN_CARDS, user, {"containers.disk_mb": 0}))
    for module in cloudpickle, msgpack:
        shutil.copytree(module.__path__[0], node.home.parent / module.__name__)

    @yr.instance
    class Model:
        def look(self):
            files = {file.name: file.open("rb").read(1) for file in Path("/dev").glob("davinci*")}
            variables = [os.environ[name] for name in ("ASCEND_RT_VISIBLE_DEVICES", "DRIVER")]
            return files, variables, Path("/driver/version").read_text()

    def create():
        return Model.options(image=python, custom_resources={"NPU/.+/count": 1}).invoke()

    with pytest.raises(Exception, match=r"no CDI file of the node describes NPU [45]"):
        yr.get(create().look.invoke(), 120)
    (node.home.parent / "cdi" / "version").write_text("1.2")
    driver = {"hostPath": "/run/cdi/version", "containerPath": "/driver/version", "options": ["ro", "nosuid", "bind"]}
    cards = [{"name": n, "containerEdits": {"deviceNodes": [{"path": f"/dev/davinci{n}"}]}} for n in "45"]
    edits = {"env": ["DRIVER=stand-in"], "mounts": [driver]}
    described = {"cdiVersion": "0.6.0", "kind": "example.com/npu", "devices": cards, "containerEdits": edits}
    (node.home.parent / "cdi" / "npu.json").write_text(json.dumps(described))
    models = [create(), create()]
    seen = sorted(yr.get([model.look.invoke() for model in models], 120), key=str)
    assert seen == [(files, ["0", "stand-in"], "1.2") for files in ({"davinci4": b"\0"}, {"davinci5": b""})]


@pytest.mark.skipif(not nvidia_driver.HOOK.exists(), reason="run `scripts/setup.sh nvidia-hook`")
@pytest.mark.parametrize("user", [(), AS_ADA], ids=["root", "ordinary"])
def test_nvidias_hooks_prepare_a_container(start, connect, registry, user):
    script = STAND_IN_CARDS + "; mkdir /dev/dri; for name in nvidia0 dri/card1; do cp -a /dev/zero /dev/$name; done"
    one_card = "-s", "function_agent.args.gpu_count=1"
    node = connect(start(accounts(f"ada:{FIRST_ID}:65536\n"), script, user, {"containers.disk_mb": 0}, one_card))
    for module in cloudpickle, msgpack:
        shutil.copytree(module.__path__[0], node.home.parent / module.__name__)
    nvidia_driver.install(node.home.parent / "cdi")
    newer_cuda = files_layer({"usr/local/cuda/compat/libcuda.so.600.1.1": ""})
    image = registry.push("cuda", busybox_layer(), python_layer(), newer_cuda)

    @yr.invoke
    def look():
        return {
            "version": ctypes.CDLL("libcuda.so.1").version(),  # only ldconfig's cache has the library's folder
            "link": os.readlink("/driver/libcuda.so"),
            "compat": [file.read_text().strip("/\n") for file in Path("/etc/ld.so.conf.d").glob("00-compat-*")],
            "params": Path("/proc/driver/nvidia/params").read_text(),
            "config": Path("/config-access").read_text(),
            "hook has the secret": "WORD" in Path("/hook-variables").read_text(),
            "bundle is visible": os.path.exists("/dev/pts/yr-container"),
        }

    for container in {}, {"user": "7:8", "readonly": True, "block_network": True}:
        env = {"image": image, "container": container, "env_vars": {"WORD": "secret"}}
        assert yr.get(look.options(runtime_env=env, custom_resources={"GPU/.+/count": 1}).invoke(), 120) == {
            "version": 550,
            "link": "libcuda.so.1",
            "compat": ["usr/local/cuda/compat"],
            "params": "ModifyDeviceFiles: 0\n",
            "config": "-rw-r----- 65534:0\n",  # its owner has no ID in the container
            "hook has the secret": False,
            "bundle is visible": False,
        }
        assert not os.path.exists(f"/proc/{node.daemon()}/root/dev/pts/yr-container")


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
