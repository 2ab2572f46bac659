"""Containers on a small disk: their writes are real, and they leave the master's reserve alone."""

import contextlib

import pytest
from container_lab import TOKEN, Node, output, sh, until
from yr_sandbox import ConnectionConfig, NetworkPolicy, Sandbox

pytestmark = pytest.mark.long


@contextlib.contextmanager
def small_node(home, image, settings):
    data = home / "data"
    data.mkdir(parents=True)
    with contextlib.ExitStack() as stack:
        output("mount", "-t", "tmpfs", "-o", "size=400m,mode=700", "small", data)
        stack.callback(output, "umount", "-l", data)
        node = Node(home, "127.0.0.9", {"frontend.port": 18888, **settings})
        stack.callback(node.stop)
        access = ConnectionConfig(server_address="127.0.0.9:18888", token=TOKEN, use_tls=False)
        common = {"runtime": "runc", "memory": 1024, "network": NetworkPolicy.block(), "connection": access}
        yield node, lambda **options: stack.enter_context(Sandbox(image, **common, **options))


def test_a_sandbox_gets_only_space_that_exists(home, busybox):
    with small_node(home / "small", busybox, {}) as (node, create):
        quiet, greedy = create(storage_limit_mb=16), create()
        with pytest.raises(Exception, match="left for containers"):
            create(storage_mb=1000)
        for _ in range(3):
            assert "No space left" in sh(greedy, "dd if=/dev/zero bs=1M count=700 >> /big")
        size = int(sh(greedy, "stat -c %s /big"))
        assert 8 << 20 < size < 250 << 20
        assert sh(quiet, "dd if=/dev/urandom of=/small bs=1M count=8 conv=fsync status=none") == ""
        quiet.create_snapshot()
        greedy.pause()  # empties its page cache
        assert int(sh(greedy, "cat /big | wc -c")) == size
        assert "FULL" not in node.yr("status")
        node.yr("ds", "set", "key", "1", "--mode", "WRITE_THROUGH_L2_CACHE")
        assert sh(greedy, "rm /big; sync -f /") == ""
        disk = max(node.data.glob("sandboxes/*/disk"), key=lambda path: path.stat().st_size)
        until(lambda: disk.stat().st_blocks * 512 < 8 << 20)


def test_without_a_volume_a_sandbox_that_fills_the_disk_is_stopped(home, busybox):
    with small_node(home / "measured", busybox, {"containers.disk_mb": 0}) as (node, create):
        quiet, greedy = create(), create()
        free = int(output("df", "--output=avail", "-m", node.data).split()[1])
        # This leaves less than the 150 MB that files must leave, and more than the reserve of 100.
        assert "kept writing" in sh(greedy, f"sleep 1; fallocate -l {free - 125}M /big; sleep 600")
        assert quiet.is_running()
        assert sh(greedy, "rm /big; echo removed") == "removed\n"
        assert sh(create(), "echo fine") == "fine\n"
