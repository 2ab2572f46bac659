"""What clients keep and child processes inherit. test/places has the matrix of all places and hosts."""

from __future__ import annotations

import json
import sys
import uuid
from pathlib import Path
from typing import Any

import pytest

PRELUDE = """
import json, multiprocessing, os, subprocess, sys
import yr, yr.edition
from yr._core.services.runtime import current
from yr.datasystem import KVClient, WriteMode

def is_durable(client):
    '''Return whether a new counter is durable, as it is from edition 0.5 on.'''
    client.init()
    key = os.urandom(8).hex()
    client.increment(key)
    try:
        return client.increment(key, write_mode=WriteMode.DURABLE) == 2
    except RuntimeError:
        return False

def report(results, config, generations):
    if generations > 1:
        return results.put(in_child(multiprocessing.get_start_method(), config, generations - 1))
    client = KVClient()
    yr.init(yr.Config(**config))
    seen = [yr.edition.current(), current().tenant, client._client._connection.options.tenant or "default"]
    yr.finalize()
    results.put([*seen, yr.edition.current()])

def in_child(method, config={}, generations=1):
    context = multiprocessing.get_context(method)
    results = context.SimpleQueue()
    child = context.Process(target=report, args=(results, config, generations))
    child.start()
    child.join()
    assert child.exitcode == 0
    return results.get()
"""
METHODS = ["fork", "spawn", "forkserver"]


@pytest.fixture
def program(cluster: Any, tmp_path: Path) -> Any:
    """Returns a function that runs the lines of a program without an edition, and returns its variable `seen`."""

    def run(*lines: str, top: str = "", **env: str) -> Any:
        main = "".join(f"    {line}\n" for line in (*lines, "print(json.dumps(seen))"))
        (tmp_path / "main.py").write_text(f"{PRELUDE}\n{top}\nif __name__ == '__main__':\n{main}")
        output = cluster.run(sys.executable, tmp_path / "main.py", env={"YR_EDITION": "", **env}, cwd="/")
        return json.loads(output.splitlines()[-1])

    return run


def test_a_client_keeps_the_edition_with_which_it_was_made(program: Any) -> None:
    assert program(
        "yr.init(edition='0.6'); new = KVClient(); yr.finalize()",
        "yr.init(edition='0.4'); old = KVClient(); seen = [is_durable(new)]; yr.finalize()",
        "yr.init(edition='0.6'); seen += [is_durable(old)]; yr.finalize()",
        "seen += [is_durable(new), is_durable(KVClient())]",
    ) == [True, False, True, False]


def test_a_client_that_precedes_any_edition_gets_that_of_init(program: Any) -> None:
    assert program("early = KVClient(); yr.init(edition='0.5'); yr.finalize()", "seen = is_durable(early)")


def test_a_client_of_streams_keeps_its_edition(program: Any) -> None:
    assert program(
        "from yr.datasystem import StreamClient",
        "yr.init(edition='0.6'); client = StreamClient('', 0); yr.finalize()",
        f"client.init(); name = '{uuid.uuid4().hex}'",
        "producer = client.create_producer(name, durable=True)",
        "consumer = client.subscribe(name, 'reader', 0); producer.send(b'kept'); producer.flush(); consumer.close()",
        "seen = len(client.subscribe(name, 'reader', 0).receive(1, 60_000))",
    )


@pytest.mark.parametrize("method", METHODS)
def test_children_have_what_their_parent_has_named(program: Any, method: str) -> None:
    before, named, grandchild, own, unrelated, after = program(
        f"seen = [in_child('{method}')]  # this also starts the fork server",
        "yr.init(yr.Config(tenant_id='team'), edition='0.6')",
        f"seen += [in_child('{method}'), in_child('{method}', generations=2)]",
        f"seen += [in_child('{method}', dict(tenant_id='other', edition='0.4'))]",
        "source = 'import yr.edition; print(yr.edition.current())'",
        "seen += [subprocess.check_output([sys.executable, '-c', source], text=True)]",
        f"yr.finalize(); seen += [in_child('{method}')]",
    )
    assert before == after == ["0.4", "default", "default", "0.4"]
    assert named == grandchild == ["0.6", "team", "team", "0.6"]
    assert own == ["0.4", "other", "team", "0.6"]
    assert unrelated == "0.4\n"


@pytest.mark.parametrize("method", METHODS[:2])
def test_in_edition_0_5_a_child_has_the_default_tenant(program: Any, method: str) -> None:
    lines = "yr.init(yr.Config(tenant_id='team'), edition='0.5')", f"seen = in_child('{method}')"
    assert program(*lines) == ["0.5", "default", "default", "0.5"]


def test_a_spawned_child_finds_the_project_while_it_imports_the_script(program: Any, tmp_path: Path) -> None:
    (tmp_path / "pyproject.toml").write_text('[tool.yr]\nedition = "0.5"\n')
    assert program("seen = in_child('spawn')[0]", top="early = KVClient()") == "0.5"


@pytest.mark.parametrize("is_remote", [False, True])
def test_under_gevent_a_wait_times_out_and_lets_other_greenlets_run(cluster: Any, is_remote: bool) -> None:
    remote = {"server_address": cluster.server_address, "auth_token": cluster.token, "in_cluster": False}
    options, key = {**remote, "enable_tls": False} if is_remote else {}, uuid.uuid4().hex
    source = f"""
from gevent import monkey; monkey.patch_all()
import gevent, yr
yr.init(yr.Config(**{options}))
pending = yr.invoke(lambda: bytes(yr.kv_read("{key}", 300))).invoke()
waiting = gevent.spawn(yr.get, pending)
try:
    yr.get(pending, timeout=1)
except TimeoutError:
    large = b"x" * (8 << 20)
    assert all(one.get() == large for one in [gevent.spawn(lambda: yr.get(yr.put(large))) for _ in range(3)])
    yr.kv_write("{key}", b"arrived")
    print(waiting.get().decode())
"""
    assert cluster.run(sys.executable, "-c", source) == "arrived\n"


def test_under_gevent_a_forked_child_does_not_keep_the_lock_of_its_dead_parent(cluster: Any) -> None:
    key = uuid.uuid4().hex
    source = f"""
from gevent import monkey; monkey.patch_all()
import os
from yr.datasystem import KVClient
client = KVClient(); client.init()
lock = client.lock("{key}", ttl_second=3)
if os.fork():
    os._exit(0)
print(client.lock("{key}", timeout=60).held())
"""
    assert cluster.run(sys.executable, "-c", source) == "True\n"
