"""What a pause stores, and what can be resumed from that."""

import os

import pytest
from container_lab import BINARY, Node, Registry, busybox_layer, output, until
from yr.sandbox import Sandbox, connect

SMALL = {"memory": 128, "block_network": True}


def is_stored(box):
    status = box.status()
    return status["state"] == "paused" and "only its node" not in status["reason"]


def test_a_pause_stores_only_what_has_changed(node, driver, busybox):
    box = Sandbox(image=busybox, **SMALL)
    box.exec("head -c 4000000 /dev/urandom > z; echo a > notes")
    assert node.pause(box.instance_id) > 4e6
    box.exec("echo b >> notes")
    assert node.pause(box.instance_id) < 1e6
    box.terminate()


@pytest.mark.long
def test_a_pause_lets_processes_finish_and_options_change(driver, python):
    box = Sandbox(image=python, name="changing", env={"KEY": "old"}, **SMALL)
    box.run_code("log = open('log', 'w'); log.write('buffered ')")
    box.exec("(trap 'echo asked > term; exit' TERM; touch ready; while :; do sleep 1; done) >/dev/null 2>&1 &")
    until(lambda: box.filesystem.exists("ready"))
    changed = {**SMALL, "image": python, "name": "changing", "env": {"KEY": "new"}, "memory": 400}
    with pytest.raises(RuntimeError, match="pause it first"):
        Sandbox(**changed)
    box.pause()
    Sandbox(**changed).pause()
    done = box.exec("cat log term; echo $KEY; dd if=/dev/zero of=/dev/null bs=150M count=1")
    assert (done["returncode"], done["stdout"]) == (0, "buffered asked\nnew\n")
    box.terminate()


@pytest.mark.long
def test_the_last_pause_outlives_the_node_the_image_and_the_cluster(home):
    archive, settings = home / "public" / "lost.tar", {"containers.host_dirs": [str(home / "public")]}
    with Registry() as empty:
        empty.save(archive, "lost", busybox_layer())
        empty.shutdown()
    with Node(home / "copies", "127.0.0.51", settings) as master, master.driver():
        with Node(home / "lost", "127.0.0.52", settings, join=master):
            master.yr("cordon", master.ip)
            idle = Sandbox(image=f"oci-archive:{archive}", name="idle", detached=True, idle_timeout=1, **SMALL)
            used = Sandbox(image=f"oci-archive:{archive}", name="used", **SMALL)
            for box in idle, used:
                box.write_file("notes", "paused ")
            used.pause()
            used.write_file("notes", "later ")
            until(lambda: is_stored(idle))
            master.yr("uncordon", master.ip)
            master.yr("backup", home / "copies.backup")
        archive.unlink()
        with pytest.raises(RuntimeError, match="from_last_pause"):
            connect("used")
        assert connect("used", from_last_pause=True).read_file("notes") == b"paused "
    output(BINARY, "restore", home / "copies.backup", f'-svalues.data_dir="{home}/copies-2/data"')
    with Node(home / "copies-2", "127.0.0.52", {}) as restored, restored.driver():  # it has the lost node's name
        for name in "idle", "used":
            assert connect(name).exec("cat notes; echo $IMAGE")["stdout"] == "paused lost\n"


@pytest.mark.long
def test_limits_of_stored_copies(home, busybox, python):
    (home / "quotas.json").write_text('{"quotas": {"default": {"max_stored_mb": 1}}}')
    settings, quota = {"containers.max_stored_image_mb": 10}, [f"--quota_config_file={home}/quotas.json"]
    with Node(home / "tight", "127.0.0.53", settings, options=quota) as node, node.driver():
        for image, reason in (python, "max_stored_image_mb"), (busybox, "no room"):
            box = Sandbox(image=image, **SMALL)
            box.write_file("notes", os.urandom(200_000))
            with pytest.warns(UserWarning, match=reason):
                box.pause()
            assert reason in box.status()["reason"]
        box.write_file("large", os.urandom(3 << 20))
        with pytest.raises(RuntimeError, match="max_stored_mb"):
            box.pause()
        box.filesystem.remove("large")
        with pytest.warns(UserWarning, match="no room"):
            box.pause()
