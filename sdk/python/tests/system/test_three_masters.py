"""Files under faults, and the cache across a stop, on three real masters."""

from __future__ import annotations

import contextlib
import itertools
import math
import os
import random
import signal
import subprocess
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from node import Node, until
from yr.adapters import _files
from yr.adapters.fsspec import YrFileSystem
from yr.datasystem import WriteMode

pytestmark = pytest.mark.long
SEED = int(os.environ.get("YR_SEED", "1"))


class Master(Node):
    """One of several masters, which keeps its addresses when it restarts."""

    free_ports = ()

    def __init__(self, folder: Path, index: int, count: int) -> None:
        super().__init__(folder / str(index))
        self.prefix.mkdir()
        self.hosts = [f"127.77.{os.getpid() % 256}.{n + 1}" for n in range(count)]
        self.host = self.hosts[index]

    def begin(self) -> None:
        values = {"host_ip": self.host, "node_id": f"n{self.prefix.name}", "ds_worker.spill_persist": True}
        values["shared_memory_num"] = 256
        self.start("--masters", ",".join(self.hosts), "--token-file", self.prefix.parent / "token", values=values)

    def options(self) -> dict[str, Any]:
        return {"host": self.host, "port": int(self.server_address.split(":")[1]), "token": self.token}


def start_together(masters: list[Master]) -> None:
    with ThreadPoolExecutor(len(masters)) as pool:
        list(pool.map(Master.begin, masters))


@pytest.fixture
def masters(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[list[Master]]:
    count = getattr(request, "param", 3)
    (tmp_path / "token").touch(0o600)
    (tmp_path / "token").write_text(os.urandom(32).hex())
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(Master(tmp_path, index, count)) for index in range(count)]
        start_together(nodes)
        yield nodes


def test_the_cache_outlives_a_stop_of_all(masters: list[Master]) -> None:
    keys, values = [f"k{n}" for n in range(300)], [b"%5d" % n * (1 + n % 2 * 8000) for n in range(300)]
    for n, master in enumerate(masters):
        assert _files.connect(**master.options()).mset(keys[n::3], values[n::3], WriteMode.NONE_L2_CACHE_EVICT) == []
    for master in masters:
        master.stop()
    start_together(masters[::-1])
    assert _files.connect(**masters[0].options()).get(keys) == values


def try_to_stop(master: Master) -> subprocess.CompletedProcess[str]:
    command = [*master.command, "stop", "--log-dir-prefix", master.prefix]
    result = subprocess.run(command, env=master.env, capture_output=True, text=True, check=False)
    master.running = result.returncode != 0
    return result


@pytest.mark.parametrize("masters", [5], indirect=True)
def test_the_cache_outlives_a_stop_of_five_masters(masters: list[Master]) -> None:
    keys, values = [f"k{n}" for n in range(300)], [b"%5d" % n * (1 + n % 2 * 8000) for n in range(300)]
    assert _files.connect(**masters[0].options()).mset(keys, values, WriteMode.NONE_L2_CACHE_EVICT) == []
    for master in masters[:2]:
        master.stop()
    refused = try_to_stop(masters[2])
    assert refused.returncode != 0 and "`yr drain` all but one of n3, n4" in refused.stderr
    masters[2].yr("drain", "n3")
    for master in masters[2:]:
        master.stop()
    start_together(masters[::-1])
    masters[0].yr("uncordon", "n3")
    assert _files.connect(**masters[0].options()).get(keys) == values
    for master in masters:
        master.stop("--no-handover")


@pytest.mark.edition("0.5")
@pytest.mark.parametrize("masters", [5], indirect=True)
def test_edition_0_5_only_warns_that_five_masters_lose_the_cache(masters: list[Master]) -> None:
    for master in masters[:2]:
        master.stop()
    stopped = try_to_stop(masters[2])
    assert stopped.returncode == 0 and "spill_persist would not save them" in stopped.stderr


class History:
    """The operations on one path. Each write has a number of its own, which fills the file."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.writes: dict[int, tuple[float, float]] = {}  # start and end; one with an unknown outcome never ends
        self.reads: list[tuple[int, float, float]] = []
        self._numbers = itertools.count()

    @staticmethod
    def content(number: int) -> bytes:
        return b"%8d" % number * (1_100_000 if number % 16 == 15 else 1 + number % 3 * 1000)

    def write(self, fs: YrFileSystem, fails: bool = False) -> None:
        number, began = next(self._numbers), time.monotonic()
        with contextlib.suppress(KeyError):
            with fs.open(self.path, "w") as file:
                file.write(self.content(number).decode())
                if fails:
                    raise KeyError
                self.writes[number] = began, math.inf
            self.writes[number] = began, time.monotonic()

    def read(self, fs: YrFileSystem) -> None:
        began, data = time.monotonic(), fs.cat_file(self.path)
        is_whole = data == self.content(int(data[:8]))
        assert is_whole
        self.reads.append((int(data[:8]), began, time.monotonic()))

    def check(self) -> None:
        """With distinct values, a history is linearizable unless two versions each have to precede the other."""
        spans = dict(self.writes)  # the latest start and the earliest end of the operations on each version
        for number, began, ended in self.reads:
            assert self.writes[number][0] < ended
            spans[number] = max(spans[number][0], began), min(spans[number][1], ended)
        for (a, (a_start, a_end)), (b, (b_start, b_end)) in itertools.combinations(spans.items(), 2):
            assert not (a_end < b_start and b_end < a_start), f"{self.path}: versions {a} and {b} have no order"


def pause(master: Master) -> None:
    daemon = master.daemon()
    os.kill(daemon, signal.SIGSTOP)
    try:
        time.sleep(7)  # long enough to lose its slots
    finally:
        os.kill(daemon, signal.SIGCONT)


def cut_power(master: Master) -> None:
    master.power_off()
    time.sleep(2)
    master.begin()


def test_files_are_linearizable(masters: list[Master], monkeypatch: Any) -> None:
    monkeypatch.setattr(_files, "LEASE_SECONDS", 0.5)  # so collectors compete with writers that a fault delays
    monkeypatch.setattr(_files, "COLLECT_SECONDS", 0.5)
    histories, ended, successes = [History("a"), History("b/c")], threading.Event(), [0] * 6
    systems = [YrFileSystem(**master.options(), skip_instance_cache=True) for master in masters]
    for history in histories:
        history.write(systems[0])

    def work(worker: int) -> None:
        source, fs = random.Random(f"{SEED} {worker}"), systems[worker % 3]
        while not ended.wait(0.02):
            try:
                if source.random() < 0.6:
                    source.choice(histories).read(fs)
                else:
                    source.choice(histories).write(fs, fails=source.random() < 0.2)
                successes[worker] += 1
            except OSError as error:
                if isinstance(error, FileNotFoundError) or "a part is lost" in str(error):
                    raise

    def await_progress() -> None:
        before = list(successes)
        until(lambda: any(w.done() for w in workers) or all(new > old + 30 for new, old in zip(successes, before)))

    schedule = random.Random(SEED)
    with ThreadPoolExecutor(6) as pool:
        workers = [pool.submit(work, worker) for worker in range(6)]
        try:
            for fault in schedule.sample([Master.crash, pause, cut_power] * 2, 6):
                await_progress()
                fault(schedule.choice(masters))
            await_progress()
        finally:
            ended.set()
    for worker in workers:
        worker.result()
    for master in masters:
        master.power_off()
    time.sleep(2)
    start_together(masters)
    for history in histories:
        history.read(YrFileSystem(**masters[0].options(), skip_instance_cache=True))
        history.check()
