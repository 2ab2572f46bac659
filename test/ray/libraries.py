"""libraries.py PROGRAM FOLDER: uses one of Ray's libraries, and checks the results."""

import os
import sys
import tempfile
from pathlib import Path

import ray
from ray import train, tune


def fit(trainable, space, folder, failures=0, **settings):
    run = tune.RunConfig(storage_path=folder, failure_config=tune.FailureConfig(failures))
    return tune.Tuner(trainable, param_space=space, tune_config=tune.TuneConfig(**settings), run_config=run).fit()


def tune_grid(folder):
    def trial(config, offset):
        if config["x"] == 4:
            raise KeyError("planned")
        tune.report({"loss": (config["x"] - offset) ** 2})

    space = {"x": tune.grid_search([0, 1, 2, 3, 4])}
    results = fit(tune.with_parameters(trial, offset=2), space, folder, metric="loss", mode="min")
    assert results.get_best_result().config == {"x": 2}
    assert [result.metrics.get("loss") for result in results] == [4, 1, 0, 1, None]
    assert [isinstance(error, KeyError) for error in results.errors] == [True]


def tune_early_stopping(folder):
    def trial(config):
        for _ in range(100):
            tune.report({"loss": config["x"]})

    scheduler = tune.schedulers.ASHAScheduler(metric="loss", mode="min", max_t=8, reduction_factor=2)
    settings = {"scheduler": scheduler, "max_concurrent_trials": 1, "reuse_actors": True}
    results = fit(trial, {"x": tune.grid_search([1, 2, 3])}, folder, **settings)
    assert [result.metrics["training_iteration"] for result in results] == [8, 1, 1]


def tune_crash(folder):
    def trial(config):
        if checkpoint := tune.get_checkpoint():
            tune.report({"restored": Path(checkpoint.to_directory(), "state").read_text()})
            return
        with tempfile.TemporaryDirectory() as saved:
            Path(saved, "state").write_text("first step")
            tune.report({}, checkpoint=tune.Checkpoint.from_directory(saved))
        os._exit(1)

    assert fit(trial, {}, folder, failures=1)[0].metrics["restored"] == "first step"


def train_two_workers(folder):
    from ray.train.collective import broadcast_from_rank_zero
    from ray.train.v2.api.data_parallel_trainer import DataParallelTrainer

    def work():
        rank = train.get_context().get_world_rank()
        with tempfile.TemporaryDirectory() as saved:
            Path(saved, str(rank)).write_text(broadcast_from_rank_zero(f"from {rank}"))
            train.report({"workers": train.get_context().get_world_size()}, train.Checkpoint.from_directory(saved))

    settings = {"scaling_config": train.ScalingConfig(num_workers=2), "run_config": train.RunConfig("run", folder)}
    result = DataParallelTrainer(work, **settings).fit()
    assert result.metrics == {"workers": 2}
    assert Path(result.checkpoint.path, "1").read_text() == "from 0"


def data_batches(folder):
    doubled = ray.data.range(100).map_batches(lambda batch: {"id": batch["id"] * 2})
    assert sorted(row["id"] for row in doubled.take_all()) == list(range(0, 200, 2))


if __name__ == "__main__":
    ray.init(num_cpus=3, include_dashboard=False)
    globals()[sys.argv[1]](sys.argv[2])
