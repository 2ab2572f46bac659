"""Keys: what drivers and workers tell each other by name, and what stays when they are gone.

    python 06_keys.py

A key belongs to nobody: any program of the cluster writes, reads and deletes it.
"""

from __future__ import annotations

import time

import yr


@yr.invoke
def double(source: str, target: str) -> None:
    """Waits for one key and writes another."""
    yr.kv_write(target, bytes(yr.kv_read(source, timeout=10)) * 2)


def told_by_name() -> None:
    """The worker starts first and waits until the key is there."""
    done = double.invoke("word", "words")
    yr.kv_write("word", b"tick ")
    print("from a worker:", bytes(yr.kv_read("words")).decode())
    yr.get(done)


def only_the_first_wins() -> None:
    """With NX a key is written only if it does not exist: an election in one line."""
    yr.kv_del("leader")
    yr.kv_write("leader", b"Ada", existence=yr.ExistenceOpt.NX)
    try:
        yr.kv_write("leader", b"Grace", existence=yr.ExistenceOpt.NX)
    except yr.YRRuntimeError as e:
        print(f"leader stays {bytes(yr.kv_read('leader')).decode()}: code {int(e.code)}")


def for_a_while() -> None:
    """A key with a time to live ends by itself."""
    yr.kv_write("session", b"open", ttl_second=1)
    time.sleep(1.1)
    try:
        yr.kv_read("session", timeout=0)
    except TimeoutError:
        print("the session is over")


def large_values() -> None:
    """Large values lie in shared memory: reading one copies nothing."""
    image = bytes(range(256)) * (32 << 12)  # 32 MiB
    yr.kv_write("image", image)
    view = yr.kv_read("image")
    print(f"{len(view) >> 20} MiB where they lie, and nobody can write to them: {view.readonly}")


def main() -> None:
    yr.init(edition="0.6")
    told_by_name()
    only_the_first_wins()
    for_a_while()
    large_values()
    yr.kv_del(["word", "words", "leader", "image"])
    yr.finalize()


if __name__ == "__main__":
    main()
