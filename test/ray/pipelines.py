"""pipelines.py OUTPUT SEED COUNT NODES: runs seeded pipelines of Ray Data, and writes their rows as JSON.

Each step transforms both a dataset and a plain list, which is the expected result. Rows have a unique `id`, a `key`
and a number `n`. With three nodes, each pipeline loses the node that runs one of its steps.
"""

import json
import os
import random
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import ray
from ray.cluster_utils import Cluster

ROWS, KEYS, BLOCKS = 600, 7, 6
PADDING = 2000  # bytes in each row, so that a block stays on the node that made it
NODE = {"num_cpus": 3, "object_store_memory": 300 << 20}


def mapped(data, rows, k):
    def change(row):
        return {**row, "n": row["n"] * k % 1009}

    return data.map(change), list(map(change, rows))


def filtered(data, rows, k):
    return data.filter(lambda row: row["n"] % 11 != k), [row for row in rows if row["n"] % 11 != k]


def doubled(data, rows, k):
    def two(row):
        return [{**row, "id": 2 * row["id"] + odd} for odd in (0, 1)]

    return data.flat_map(two), [new for row in rows for new in two(row)]


def in_actors(data, rows, k):
    class Add:
        def __call__(self, batch):
            return {**batch, "n": batch["n"] + k}

    pool = ray.data.ActorPoolStrategy(size=2)
    return data.map_batches(Add, batch_size=20 * k, compute=pool, num_cpus=0.25), list(map(Add(), rows))


def smallest(data, rows, k):
    return data.sort("id").limit(100 * k), sorted(rows, key=lambda row: row["id"])[: 100 * k]


def shuffled(data, rows, k):
    return data.random_shuffle(seed=k), rows


def repartitioned(data, rows, k):
    return data.repartition(k), rows


def materialized(data, rows, k):
    return data.materialize(), rows


def grouped(data, rows, k):
    sums = [sum(row["n"] for row in rows if row["key"] == key) for key in range(KEYS)]
    groups = data.groupby("key", num_partitions=2)
    data = groups.map_groups(lambda group: {**group, "n": group["n"] + group["n"].sum()})
    return data, [{**row, "n": row["n"] + sums[row["key"]]} for row in rows]


def joined(data, rows, k):
    keys = ray.data.from_items([{"key": key} for key in range(KEYS) if key != k], override_num_blocks=1)
    return data.join(keys, "inner", num_partitions=2, on=("key",)), [row for row in rows if row["key"] != k]


STEPS = (mapped, filtered, doubled, in_actors, smallest, shuffled, repartitioned, materialized, grouped, joined)


def pausing(data, at_id, signals):
    """Adds a step that reports its node when it sees a row, and then waits until that node has been killed."""

    def pause(batch):
        if at_id in batch["id"] and not (signals / "killed").exists():
            os.symlink(ray.get_runtime_context().get_node_id(), signals / f"node-{os.getpid()}")
            while not (signals / "killed").exists():
                time.sleep(0.05)
        return batch

    return data.map_batches(pause, batch_size=20)


def run(seed, signals=None):
    def first(row):
        return {"id": row["id"], "key": row["id"] % KEYS, "n": row["id"], "padding": "x" * PADDING}

    def values(rows):
        return sorted([int(row["id"]), int(row["key"]), int(row["n"]), len(row["padding"])] for row in rows)

    choose = random.Random(seed)
    steps, pause_after = choose.sample(STEPS, 4), choose.randrange(4)
    print("pipeline", seed, [step.__name__ for step in steps], "pause after", pause_after, flush=True)
    data, rows = ray.data.range(ROWS, override_num_blocks=BLOCKS).map(first), [first({"id": n}) for n in range(ROWS)]
    for index, step in enumerate(steps):
        data, rows = step(data, rows, choose.randint(2, 5))
        if signals and index == pause_after:
            data = pausing(data, choose.choice(rows)["id"], signals)
    result = values(data.take_all())
    assert result == values(rows), f"pipeline {seed} gave wrong rows: {len(result)} of them, for {len(rows)}"
    return result


def run_with_a_kill(seed, cluster):
    cluster.add_node(**NODE)
    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(1) as thread:
        signals = Path(folder)
        result = thread.submit(run, seed, signals)
        while not (report := next(signals.glob("node-*"), None)):
            assert not result.done(), f"the pipeline ended before its pause: {result.exception()!r}"
            time.sleep(0.05)
        try:
            (victim,) = (node for node in cluster.worker_nodes if node.node_id == os.readlink(report))
            cluster.remove_node(victim, allow_graceful=False)
        finally:
            (signals / "killed").touch()
        return result.result()


def main(output, seed, count, nodes):
    if nodes == "1":
        cluster = None
        ray.init(**NODE, include_dashboard=False)
    else:
        cluster = Cluster(True, True, head_node_args={**NODE, "num_cpus": 0, "include_dashboard": False})
        cluster.add_node(**NODE)
    context = ray.data.DataContext.get_current()
    context.target_max_block_size = 60 * PADDING  # so that a task yields several blocks
    context.execution_options.preserve_order = True  # a repeated task must yield the same blocks
    seeds = [f"{seed}.{number}" for number in range(int(count))]
    Path(output).write_text(json.dumps([run_with_a_kill(one, cluster) if cluster else run(one) for one in seeds]))
    ray.shutdown()


if __name__ == "__main__":
    main(*sys.argv[1:])
