"""A sandbox keeps its files, whatever ends its processes, and holds resources only while it needs them."""

import json
import os
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest
from container_lab import TOKEN, Node, busybox_layer, sh, until
from yr_sandbox import ConnectionConfig, NetworkPolicy, Sandbox

PREPARE = """mkdir -p /d; echo notes > /d/a; ln /d/a /d/b; ln -s a /d/c; chown 5:6 /d/a; chmod 4750 /d/a; rm /bin/vi
    mkfifo /d/pipe; truncate -s 100G /d/sparse; echo end >> /d/sparse"""
PROBE = "cat /d/c; stat -c '%n %u %g %a %h %s %y %F' /d/*; tail -c 4 /d/sparse; ls /bin/vi"


def create(node, image, **options):
    access = ConnectionConfig(server_address=f"{node.ip}:8888", token=TOKEN, use_tls=False)
    return Sandbox(
        image, **{"runtime": "runc", "memory": 128, "network": NetworkPolicy.block(), **options}, connection=access
    )


def listed(node, box):
    return next((v for v in json.loads(node.yr("list", "sandboxes", "-o", "json")) if v["name"] == box.id), {})


def has_disk(node, box):
    def owner(disk):
        try:
            return os.readlink(disk / "owner")
        except FileNotFoundError:
            return ""

    return f"default/{box.id}" in map(owner, node.data.glob("sandboxes/*"))


def test_a_paused_sandbox_resumes_once_for_any_requests(node, busybox):
    with create(node, busybox, name="chat") as box:
        sh(box, "echo first > /notes")
        box.pause()
        assert listed(node, box)["state"] == "paused"
        with pytest.raises(Exception, match="other options"):
            create(node, busybox, name="chat", storage_limit_mb=32)
        create(node, busybox, name="chat", detached=True).pause()
        with ThreadPoolExecutor(6) as threads:
            assert set(threads.map(lambda _: sh(box, "echo again >> /notes"), range(6))) == {""}
        assert box.files.read("/notes") == "first\n" + "again\n" * 6
        assert has_disk(node, box)
    assert not listed(node, box)
    assert not has_disk(node, box)


def test_a_killed_sandbox_says_why_and_keeps_its_files(node, busybox):
    with create(node, busybox) as box:
        box.files.write("/notes", "kept")
        command = box.commands.run("sleep 600", background=True)
        os.kill(listed(node, box)["pid"], signal.SIGKILL)
        until(lambda: "kept until" in listed(node, box).get("reason", ""))
        assert listed(node, box)["state"] == "failed"
        assert "SIGKILL" in command.wait(60).error_message
        assert box.files.read("/notes") == "kept"


@pytest.mark.long
def test_running_out_of_memory_under_gvisor_keeps_the_files(node, busybox):
    with create(node, busybox, runtime="runsc", memory=256) as box:
        box.files.write("/notes", "kept")
        assert "limit of 256 MB" in sh(box, "sleep 1; dd if=/dev/zero of=/dev/null bs=600M count=1")
        assert box.files.read("/notes") == "kept"


@pytest.mark.long
def test_the_idle_timeout_pauses_and_the_retention_deletes(node, busybox):
    with create(node, busybox, idle_timeout=1) as box:
        box.files.write("/notes", "kept")
        until(lambda: "no request for 1s" in listed(node, box).get("reason", ""))
        assert box.files.read("/notes") == "kept"
        box.pause(ttl_seconds=1)
        until(lambda: not has_disk(node, box))
        with pytest.raises(Exception, match="retention"):
            box.files.read("/notes")


def test_commands_and_files_belong_to_the_images_user(node, registry):
    with create(node, registry.push("of-a-user", busybox_layer(), User="7:8")) as box:
        box.files.write("/work/notes", "first\n")
        assert (
            sh(box, "id -u >> /work/notes; mv /work/notes /work/moved; cat /work/moved > /dev/stdout") == "first\n7\n"
        )


def test_a_full_disk_can_be_resumed_and_cloned(node, busybox, client):
    with create(node, busybox, storage_limit_mb=8) as box:
        assert "No space left" in sh(box, "cat /dev/urandom > /full")
        before = sh(box, "md5sum /full")
        assert before.endswith("  /full\n")
        box.pause()
        snapshot = box.create_snapshot()
        with Sandbox.create(snapshot, runtime="runc") as clone:
            for each in box, clone:
                assert sh(each, "md5sum /full; rm /full; touch /new") == before
        Sandbox.delete_snapshot(snapshot.snapshot_id)


@pytest.mark.long
def test_idle_sandboxes_give_way_and_lose_nothing(home, busybox, request):
    node = Node(home / "full", "127.0.0.11", {"cpu_num": 1000, "memory_num": 2500})
    request.addfinalizer(node.stop)
    server = create(node, busybox, memory=1000, detached=True)
    process = server.commands.run("sleep 600", background=True)
    boxes = []
    for number in range(3):
        boxes.append(create(node, busybox, memory=1000, detached=True))
        boxes[-1].commands.run(f"echo {number} | tee /number", background=True, command_id="first").wait(60)
    assert listed(node, boxes[0])["state"] == "standby"
    for number, box in enumerate(boxes):
        assert box.is_running()
        assert box.files.read("/number") == box.commands.get("first").wait(60).stdout == f"{number}\n"
    assert process.kill()


@pytest.mark.long
def test_files_survive_a_crash_a_restart_a_drain_and_the_loss_of_a_node(home, busybox, request):
    master = Node(home / "keeper", "127.0.0.12", {})
    request.addfinalizer(master.stop)
    running = [Node(home / "leaver", "127.0.0.13", {}, join=master)]
    request.addfinalizer(lambda: [each.stop() for each in running])
    box, paused, deleted = (create(master, busybox, node_id="127.0.0.13", detached=True) for _ in range(3))
    assert sh(box, PREPARE) == sh(paused, "echo kept > /notes") == ""
    before, process = sh(box, PROBE), box.commands.run("sleep 600", background=True)
    assert before.startswith("notes\n/d/a 5 6 4750 2 6 ")
    paused.pause()

    running[0].crash()
    assert sh(box, PROBE) == before
    assert process.kill()

    running.pop().stop()
    assert paused.resume().node_id == master.ip
    assert paused.files.read("/notes") == "kept\n"
    with pytest.raises(Exception, match=r"its files are on node 127\.0\.0\.13"):
        box.resume()
    Sandbox.delete(deleted.id, connection=deleted._connection)
    agent = Node(home / "leaver", "127.0.0.13", {}, join=master)
    running.append(agent)
    assert sh(box, PROBE) == before
    until(lambda: not has_disk(agent, paused) and not has_disk(agent, deleted))

    master.yr("drain", agent.ip)
    assert "was drained" in listed(master, box)["reason"]
    running.pop().stop()
    assert sh(box, PROBE) == before
    assert listed(master, box)["node"] == master.ip
