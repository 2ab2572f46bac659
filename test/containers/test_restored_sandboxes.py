"""The disks of sandboxes on an agent whose masters are restored from a backup."""

import contextlib

import pytest
from container_lab import BINARY, TOKEN, Node, output, until
from yr_sandbox import ConnectionConfig, Sandbox


@pytest.mark.long
def test_a_restore_removes_no_files(home, busybox):
    @contextlib.contextmanager
    def cluster(name):
        with contextlib.ExitStack() as stack:
            master = Node(home / name, "127.0.0.43", {})
            stack.callback(master.stop)
            agent = Node(home / "outliving", "127.0.0.44", {}, join=master)
            stack.callback(agent.stop)
            yield master, agent

    access = ConnectionConfig(server_address="127.0.0.43:8888", token=TOKEN, use_tls=False)
    options = {"runtime": "runc", "memory": 128, "node_id": "127.0.0.44", "detached": True, "connection": access}
    with cluster("backed-up") as (master, _):
        known = Sandbox(busybox, name="known", **options)
        master.yr("backup", home / "sandboxes.backup")
        known.files.write("/notes", "known")
        newer = Sandbox(busybox, name="newer", **options)
        newer.files.write("/notes", "newer")
    output(BINARY, "restore", home / "sandboxes.backup", f'-svalues.data_dir="{home}/from-backup/data"')
    with cluster("from-backup") as (_, agent):
        known = Sandbox(busybox, name="known", **options)
        assert known.files.read("/notes") == "known"
        (disk,) = until(lambda: list(agent.data.glob("sandboxes-unclaimed/*/disk")))
        assert output("debugfs", "-R", "cat /upper/notes", disk).endswith("newer")
