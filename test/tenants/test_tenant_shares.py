"""The tenant lab runs away, and the tenant shop goes on."""

from __future__ import annotations

import contextlib
import io
import json
import os
import subprocess
import sys
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yr
from node import Node, pause, until
from yr.datasystem import KVClient, WriteMode

MB = 1 << 20
MEMORY = DISK = 64 * MB
CACHED = WriteMode.NONE_L2_CACHE_EVICT
CACHE = {f"page-{i}": bytes([i]) * (100_000 if i % 5 == 0 else 500) for i in range(50)}
LAB_IS_FULL = r"tenant lab has a share of .*`yr tenants quota lab max_shared_memory_mb=VALUE`"


class SharedNode(Node):
    """A small node with a token for each tenant."""

    def open(self, spill: bool = False, join: SharedNode | None = None, **quota_of_lab: int) -> SharedNode:
        self.prefix.mkdir(exist_ok=True)
        quotas = self.prefix / "quotas.json"
        quotas.write_text(json.dumps({"quotas": {"lab": quota_of_lab}}))
        options = ("--quota_config_file", quotas, f"-sds_worker.args.spill_size_limit={DISK}")
        self.start(*options, cpu=2000, values={"shared_memory_num": MEMORY // MB, "ds_worker.spill": spill}, join=join)
        self.tokens: dict[str, str] = join.tokens if join else {}
        return self

    def token_of(self, tenant: str) -> str:
        if tenant not in self.tokens:
            self.tokens[tenant] = self.yr("token", "create", "--tenant", tenant, "--role", "developer").strip()
        return self.tokens[tenant]

    def keys(self, tenant: str, timeout_ms: int = 30_000) -> KVClient:
        port = int(self.session()["cluster_info"]["for-join"]["ds_worker.port"])
        client = KVClient("127.0.0.1", port, token=self.token_of(tenant), req_timeout_ms=timeout_ms)
        client.init()
        return client

    @contextlib.contextmanager
    def program(self, tenant: str) -> Iterator[None]:
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("YR_AGENT_SOCKET", self.socket)
            yr.init(yr.Config(auth_token=self.token_of(tenant)))
            try:
                yield
            finally:
                yr.finalize()

    def send(self, tenant: str, method: str, path: str, body: Any = None, **headers: str) -> tuple[int, str]:
        return self.ask(method, path, body, {"X-Auth": self.token_of(tenant), **headers})

    def use(self, tenant: str, quota: str = "max_shared_memory_mb") -> list[int]:
        """Returns what a tenant uses on each node where it uses anything."""
        shares = [share for load in json.loads(self.http("/yr/v1/load"))["items"] for share in load.get("shares", [])]
        return [share["used"] for share in shares if (share["tenant"], share["quota"]) == (tenant, quota)]

    @contextlib.contextmanager
    def undisturbed_shop(self) -> Iterator[None]:
        """Checks that shop keeps a cache that is older than all other data, and can still store more."""
        assert not self.keys("shop").mset(list(CACHE), list(CACHE.values()), CACHED)
        yield
        shop = self.keys("shop")
        shop.set("order", bytes(2 * MB))
        assert shop.get(list(CACHE)) == list(CACHE.values())


@contextlib.contextmanager
def slow_recovery(node: SharedNode) -> Iterator[None]:
    """Crashes the daemon while a program is paused, for which the next daemon waits."""
    command = [sys.executable, "-c", "import yr; yr.init(); print(flush=True); input()"]
    env = {**os.environ, "YR_AGENT_SOCKET": node.socket}
    with subprocess.Popen(command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as idle:
        try:
            assert idle.stdout.readline() == b"\n"
            pause(idle.pid)
            node.crash()
            yield
        finally:
            idle.kill()


def put_until_refused(kept: list[yr.ObjectRef]) -> None:
    with pytest.raises(yr.YRError, match=LAB_IS_FULL):
        while len(kept) < 200:
            kept.append(yr.put(bytes([len(kept)]) * 1_000_000))


def write(client: KVClient, total: int, size: int = MB, mode: WriteMode = WriteMode.NONE_L2_CACHE) -> None:
    """Writes `total` bytes under new keys, and raises the first error."""
    batch = min(MB // size, 100)
    for _ in range(total // (size * batch)):
        for failed in client.mset([os.urandom(8).hex() for _ in range(batch)], [bytes(size)] * batch, mode):
            client.set(failed, bytes(size), mode)


@pytest.mark.edition("")
def test_without_an_edition_a_tenant_can_fill_shared_memory(tmp_path: Path) -> None:
    with SharedNode(tmp_path).open(max_shared_memory_mb=4) as node:
        with pytest.raises(RuntimeError, match=LAB_IS_FULL):  # a quota applies in every edition
            write(node.keys("lab", 1000), 5 * MB)
        write(node.keys("shop"), MEMORY * 3 // 4)


@pytest.mark.parametrize("size", [MB, 3000])
def test_a_loop_of_keys_stops_only_its_tenant(tmp_path: Path, size: int) -> None:
    with SharedNode(tmp_path).open() as node, node.undisturbed_shop():
        with pytest.raises(RuntimeError, match=LAB_IS_FULL):
            write(node.keys("lab", 2000), MEMORY, size)
        assert node.use("lab") == [pytest.approx(MEMORY / 2, abs=2 * MB)]
        for command in "status", "health":
            assert "tenant lab has a share of" in node.yr(command)


def test_a_small_tenant_gets_room_from_larger_ones(tmp_path: Path) -> None:
    with SharedNode(tmp_path).open(spill=True) as node:
        write(node.keys("lab"), 40 * MB)
        with node.program("shop"):
            kept = [yr.put(bytes([i]) * MB) for i in range(28)]
            bank, value = node.keys("bank"), os.urandom(12 * MB)  # more than the other two have left
            bank.set("ledger", value)
            assert bank.get(["ledger"]) == [value]
            assert all(yr.get(ref) == bytes([i]) * MB for i, ref in enumerate(kept))


@pytest.mark.parametrize(
    ("size", "spill"), [(MB, False), (3000, False), (MB, True), pytest.param(3000, True, marks=pytest.mark.long)]
)
def test_a_cache_evicts_only_the_keys_of_its_tenant(tmp_path: Path, size: int, spill: bool) -> None:
    with SharedNode(tmp_path).open(spill) as node, node.undisturbed_shop():
        write(node.keys("lab"), MEMORY + DISK + 8 * MB if spill else MEMORY + 8 * MB, size, CACHED)
        until(lambda: sum(node.use("lab", "max_spilled_mb")) <= DISK / 2)


@pytest.mark.long
@pytest.mark.parametrize("size", [MB, 3000])
def test_the_cache_of_the_default_tenant_evicts_only_its_own_keys(tmp_path: Path, size: int) -> None:
    with SharedNode(tmp_path).open() as node, node.undisturbed_shop():
        write(node.keys("default"), 2 * MEMORY, size, CACHED)


def test_shares_of_memory_and_disk_survive_a_crash(tmp_path: Path) -> None:
    with SharedNode(tmp_path).open(spill=True) as node, node.undisturbed_shop():
        lab = node.keys("lab", 3000)
        lab.set("first", b"1" * MB)
        write(lab, 8 * MB, 3000)
        with pytest.raises(RuntimeError, match=LAB_IS_FULL + ".*max_spilled_mb"):
            write(lab, MEMORY + DISK)
        spilled = node.use("lab", "max_spilled_mb")
        assert spilled == [pytest.approx(DISK / 2, abs=MB)]
        node.crash()
        assert node.keys("lab").exist(["first"]) == [True]
        assert node.use("lab", "max_spilled_mb") == spilled
        assert node.keys("lab").get(["first"]) == [b"1" * MB], "a tenant at its share can read from the disk"
        with pytest.raises(RuntimeError, match=LAB_IS_FULL):
            write(lab, 8 * MB)


@pytest.mark.long
def test_a_tenant_gets_no_second_share_of_the_disk_while_the_daemon_recovers(tmp_path: Path) -> None:
    with SharedNode(tmp_path).open() as node, node.program("lab"):
        kept = []
        put_until_refused(kept)
        before = len(kept)
        with slow_recovery(node):
            put_until_refused(kept)
        assert len(kept) == pytest.approx(before, abs=2)
        assert node.use("lab", "max_spilled_mb") == [pytest.approx(DISK / 2, abs=MB)]


def test_a_tenant_below_its_share_of_the_disk_waits_for_the_end_of_a_recovery(tmp_path: Path) -> None:
    with SharedNode(tmp_path).open(max_shared_memory_mb=8, max_spilled_mb=16) as node, node.program("lab"):
        kept = [yr.put(bytes([i]) * 1_000_000) for i in range(22)]
        with slow_recovery(node):
            kept.clear()  # their bytes are still on the disk, and the next daemon does not know whose they are
            kept += [yr.put(bytes([i]) * 1_000_000) for i in range(16)]
        assert yr.get(kept[0]) == bytes(1_000_000)


def test_results_for_another_node_count_for_their_tenant_after_a_crash(tmp_path: Path) -> None:
    with SharedNode(tmp_path / "a").open(max_shared_memory_mb=8) as a, SharedNode(tmp_path / "b") as b:
        a.yr("cordon", json.loads(a.yr("nodes", "-o", "json"))[0]["id"])
        b.open(join=a)
        with a.program("lab"):
            make = yr.invoke(lambda size: bytes(size))
            kept = [make.invoke(1_000_000) for _ in range(24)]
            yr.wait(kept, len(kept))
            assert sum(a.use("lab", "max_spilled_mb")) > 12 * MB
            b.crash()
            assert yr.get(make.invoke(1)) == b"\0"  # no call runs before the recovery has ended
            assert sum(a.use("lab", "max_spilled_mb")) > 12 * MB


def test_objects_spill_within_the_shares_of_their_tenant(tmp_path: Path) -> None:
    with SharedNode(tmp_path).open() as node, node.undisturbed_shop():
        with node.program("lab"):
            kept = []
            put_until_refused(kept)
            assert 50 < len(kept) < 100
            for i, ref in enumerate(kept):
                assert yr.get(ref) == bytes([i]) * 1_000_000
        until(lambda: sum(node.use("lab") + node.use("lab", "max_spilled_mb")) == 0)


@pytest.mark.long
@pytest.mark.parametrize("nodes", [1, 2])
def test_a_shuffle_that_is_larger_than_the_share_finishes(tmp_path: Path, nodes: int) -> None:
    with (
        SharedNode(tmp_path / "a").open(max_shared_memory_mb=16, max_spilled_mb=64) as a,
        SharedNode(tmp_path / "b") as b,
    ):
        if nodes == 2:
            b.open(join=a)
        with a.undisturbed_shop(), a.program("lab"):
            make, add = yr.invoke(lambda i: bytes([i]) * 500_000), yr.invoke(lambda *parts: sum(p[-1] for p in parts))
            parts = [make.invoke(i) for i in range(100)]
            groups = [range(i % 20, 100, 20) for i in range(200)]
            sums = [add.invoke(*(parts[i] for i in group)) for group in groups]
            assert yr.get(sums, 120) == [sum(group) for group in groups]


@pytest.mark.filterwarnings("ignore:what is sent to stream events is dropped")
def test_streams_that_nobody_reads_stop_at_the_share(tmp_path: Path) -> None:
    with SharedNode(tmp_path).open(max_shared_memory_mb=8) as node, node.program("lab"):
        consumer = yr.create_stream_consumer("events", yr.SubscriptionConfig("idle"))
        producer = yr.create_stream_producer("events", yr.ProducerConfig(max_stream_size=MEMORY // 2))
        with pytest.raises(RuntimeError, match=LAB_IS_FULL):
            for _ in range(20_000):
                producer.send(yr.Element(bytes(3000), 0), 1000)
        assert node.use("lab")[0] <= 8 * MB
        consumer.close()


@pytest.mark.long
def test_replicas_and_copies_count_on_the_other_node(tmp_path: Path) -> None:
    with SharedNode(tmp_path / "a").open() as a, SharedNode(tmp_path / "b").open(join=a) as b, b.undisturbed_shop():
        writer, reader = a.keys("lab"), b.keys("lab")
        write(writer, MEMORY + 8 * MB, 3000, CACHED)
        for i in range(80):
            writer.set(f"large-{i}", bytes([i]) * MB, CACHED)
            assert reader.get([f"large-{i}"]) == [bytes([i]) * MB]
        assert [MEMORY / 8 < used < MEMORY * 0.65 for used in a.use("lab")] == [True, True]


@pytest.fixture(scope="module")
def limited(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SharedNode]:
    with SharedNode(tmp_path_factory.mktemp("n")).open(max_jobs=3, max_async_calls=2, max_stored_mb=3) as node:
        yield node


def test_jobs_wait_in_line_and_count_for_their_tenant(limited: SharedNode) -> None:
    def submit(tenant: str, name: str, command: str, cpu: int = 1500) -> tuple[int, str]:
        return limited.send(tenant, "POST", "/yr/v1/jobs", json.dumps({"id": name, "command": command, "cpu": cpu}))

    def shows(tenant: str, name: str, text: str) -> bool:
        return text in limited.send(tenant, "GET", f"/yr/v1/jobs/{name}")[1].lower()

    submit("lab", "first", "sleep 600")
    until(lambda: shows("lab", "first", '"running"'))
    submit("lab", "second", "true")
    submit("lab", "third", "head -c 100000 /dev/zero")
    status, text = submit("lab", "fourth", "true")
    assert status == 429 and "yr tenants quota lab max_jobs=VALUE" in text
    until(lambda: any(shows("lab", name, "behind earlier jobs") for name in ("second", "third")))
    submit("shop", "small", "true", 300)
    limited.send("lab", "POST", "/yr/v1/jobs/first/stop")
    until(lambda: all(shows(*job, '"succeeded"') for job in [("shop", "small"), ("lab", "second"), ("lab", "third")]))
    until(lambda: sum(limited.use("lab", "max_jobs")) == 0)
    rows = json.loads(limited.http("/yr/v1/storage"))["records"]
    stored = [row["bytes"] for row in rows if (row["kind"], row.get("tenant")) == ("jobs", "lab")]
    assert stored == [pytest.approx(105_000, abs=5000)]


def test_background_calls_count_for_their_tenant(limited: SharedNode, tmp_path: Path) -> None:
    def call(tenant: str) -> tuple[int, str]:
        return limited.send(tenant, "POST", f"/invocations/{tenant}/app/slow/", "{}", **{"X-Invoke-Type": "async"})

    source = "import yr\ndef handler(event, context):\n    yr.kv_read('go', 60)\n"
    (tmp_path / "app.py").write_text(source)
    for tenant in "lab", "shop":
        limited.yr("deploy", tmp_path / "app.py:handler", "--name", "app/slow", "--token", limited.token_of(tenant))
    assert [call("lab")[0] for _ in range(3)] == [202, 202, 429]
    assert "yr tenants quota lab max_async_calls=VALUE" in call("lab")[1]
    assert call("shop")[0] == 202
    for tenant in "lab", "shop":
        with limited.program(tenant):
            yr.kv_write("go", b"1")
    until(lambda: sum(limited.use("lab", "max_async_calls")) == 0)


def test_uploads_count_until_they_are_deleted(limited: SharedNode) -> None:
    def upload(tenant: str, name: str) -> tuple[int, str]:
        body = io.BytesIO()
        with zipfile.ZipFile(body, "w") as archive:
            archive.writestr("weights", os.urandom(2 * MB))
        return limited.send(tenant, "PUT", f"/api/packages/gcs/{name}.zip", body.getvalue())

    assert upload("lab", "one")[0] == 200
    assert "yr tenants quota lab max_stored_mb=VALUE" in upload("lab", "two")[1]
    assert upload("shop", "three")[0] == 200
    assert limited.send("lab", "DELETE", "/api/packages/gcs/one.zip")[0] == 200
    until(lambda: upload("lab", "two")[0] == 200)


def test_sessions_requests_and_write_backs_have_limits(tmp_path: Path) -> None:
    with SharedNode(tmp_path).open(max_sessions=1, max_requests=0, max_write_backs=0) as node:
        status, text = node.send("lab", "GET", "/yr/v1/jobs")
        assert status == 429 and "yr tenants quota lab max_requests=VALUE" in text
        assert node.send("shop", "GET", "/yr/v1/jobs")[0] == 200
        lab = node.keys("lab")
        with pytest.raises(yr.YRError, match="yr tenants quota lab max_sessions=VALUE"), node.program("lab"):
            pass
        with pytest.raises(RuntimeError, match="yr tenants quota lab max_write_backs=VALUE"):
            lab.set("late", b"1", WriteMode.WRITE_BACK_L2_CACHE)
        with node.program("shop"):
            assert node.use("shop", "max_sessions") == [1]
        until(lambda: not node.use("shop", "max_sessions"))
        node.keys("shop").set("late", b"1", WriteMode.WRITE_BACK_L2_CACHE)
        until(lambda: not node.use("shop", "max_write_backs") + node.use("shop", "max_requests"))
