"""A sandbox's files go only with a deletion, its last handle, or its retention."""

import contextlib
import os
import pickle
import random
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from container_lab import Node, until
from yr.sandbox import Sandbox, connect

SMALL = {"memory": 128, "block_network": True}


def drop(box):
    """Do now what the garbage collector would leave to a thread."""
    if box._lifetime:
        box._lifetime.terminate()


def test_the_last_handle_deletes_unless_one_has_paused(driver, busybox):
    box = Sandbox(image=busybox, name="turns", working_dir="/work", **SMALL)
    box.write_file("notes", "kept")
    for reopen in (
        lambda _: Sandbox(image=busybox, name="turns", working_dir="/work", **SMALL),
        lambda _: connect("turns"),
        lambda old: pickle.loads(pickle.dumps(old)),
    ):
        old, box = box, reopen(box)
        box.list_files()
        drop(old)
        assert box.read_file("notes") == b"kept"
    del box
    until(lambda: old.status()["state"] == "deleted")

    box = Sandbox(image=busybox, name="turns", **SMALL)
    connect("turns").pause()
    drop(box)
    assert box.status()["state"] == "paused"
    box.terminate()


class Chat:
    """One name, and the files that its sandbox must have. Threads open and drop it without waiting for each other."""

    def __init__(self, name, image):
        self.options = {"name": name, "image": image, "idle_timeout": 1, **SMALL}
        self.lock = threading.Lock()
        self.files, self.handles, self.stays = set(), 0, False
        self.deletions = 0  # counts the start and the end of each, so it is odd during one
        self.deleting = threading.Lock()

    @contextlib.contextmanager
    def unless_deleted(self):
        """Excuse failures if a deletion overlaps the block. Yields a check that none has."""
        before = self.deletions

        def undisturbed():
            return before == self.deletions and before % 2 == 0

        try:
            yield undisturbed
        except (RuntimeError, AssertionError):
            if undisturbed():
                raise

    def visit(self, action, file):
        with self.unless_deleted() as undisturbed:
            box = retry_if_stopped(lambda: Sandbox(**self.options))
            with self.lock:
                self.handles += undisturbed()
            retry_if_stopped(lambda: box.write_file(file, "x"))
            if action == "pause":
                box.pause()
            elif action == "idle":
                until(lambda: box.status()["state"] != "running" or not undisturbed())
            assert box.status()["state"] != "deleted"
            with self.lock:
                if undisturbed():
                    self.files.add(file)
                    self.stays |= action == "pause"
                expected = set(self.files)
            assert expected <= {item["name"] for item in retry_if_stopped(box.list_files)["items"]}
            with self.lock:
                self.handles -= undisturbed()
                if not self.handles and not self.stays:
                    self.files.clear()
            if action == "delete":
                self.delete(box)
            drop(box)

    def delete(self, box):
        with self.deleting:
            with self.lock:
                self.files, self.handles, self.stays = set(), 0, False
                self.deletions += 1
            box.terminate()
            self.deletions += 1


def retry_if_stopped(request):
    """A pause or a drain fails the requests in progress, but never as if the sandbox did not exist."""
    for _ in range(10):
        try:
            return request()
        except FileNotFoundError:
            raise
        except RuntimeError as error:
            print(error)
    return request()


@pytest.mark.long
def test_a_sandbox_that_two_nodes_create_at_once_keeps_its_files(home, busybox):
    def write(name, file):
        box = Sandbox(image=busybox, name=name, **SMALL)
        box.write_file(file, "x")
        return box

    with contextlib.ExitStack() as stack:
        master = stack.enter_context(Node(home / "twins", "127.0.0.54", {}))
        for i in 55, 56:
            stack.enter_context(Node(home / f"twins-{i}", f"127.0.0.{i}", {}, join=master))
        stack.enter_context(master.driver())
        threads, files = stack.enter_context(ThreadPoolExecutor(4)), set("abcd")
        master.yr("cordon", master.ip)
        for turn in range(20):
            box, *others = threads.map(write, [f"twin-{turn}"] * len(files), files)
            box.pause()
            assert files <= {item["name"] for item in box.list_files()["items"]}
            box.terminate()
            for other in others:
                drop(other)


@pytest.mark.long
def test_concurrent_use_loses_no_files(home, busybox):
    seed = int(os.environ.get("YR_FAULT_SEED") or 1)
    chats = [Chat(name, busybox) for name in "ab"]

    def act(thread):
        choices = random.Random(f"{seed}/{thread}")
        for step in range(10):
            (action,) = choices.choices(["use", "pause", "idle", "delete", "drain"], [6, 2, 1, 2, 2 * (thread == 0)])
            chat = choices.choice(chats)
            if action == "drain" or (thread, step) == (0, 4):
                agent = choices.choice(agents)
                master.yr("drain", agent.ip)
                master.yr("uncordon", agent.ip)
            chat.visit(action, f"{thread}-{step}")

    with contextlib.ExitStack() as stack:
        master = stack.enter_context(Node(home / "chats", "127.0.0.54", {}))
        agents = [stack.enter_context(Node(home / f"chats-{i}", f"127.0.0.{i}", {}, join=master)) for i in (55, 56)]
        stack.enter_context(master.driver())
        master.yr("cordon", master.ip)
        with ThreadPoolExecutor(4) as threads:
            list(threads.map(act, range(4)))
        for chat in chats:
            chat.visit("use", "last")
