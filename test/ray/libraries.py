"""libraries.py PROGRAM FOLDER [ADDRESS]: uses one of Ray's libraries, and checks the results."""

import asyncio
import contextlib
import gc
import os
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import ray


def fit(trainable, space, folder, failures=0, **settings):
    from ray import tune

    run = tune.RunConfig(storage_path=folder, failure_config=tune.FailureConfig(failures))
    return tune.Tuner(trainable, param_space=space, tune_config=tune.TuneConfig(**settings), run_config=run).fit()


def tune_grid(folder):
    from ray import tune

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
    from ray import tune

    def trial(config):
        for _ in range(100):
            tune.report({"loss": config["x"]})

    scheduler = tune.schedulers.ASHAScheduler(metric="loss", mode="min", max_t=8, reduction_factor=2)
    settings = {"scheduler": scheduler, "max_concurrent_trials": 1, "reuse_actors": True}
    results = fit(trial, {"x": tune.grid_search([1, 2, 3])}, folder, **settings)
    assert [result.metrics["training_iteration"] for result in results] == [8, 1, 1]


def tune_crash(folder):
    from ray import tune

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
    from ray import train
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


def train_with_a_dataset(folder):
    from ray import train
    from ray.train.v2.api.data_parallel_trainer import DataParallelTrainer

    def work():
        for epoch in range(2):
            ids = [str(n) for batch in train.get_dataset_shard("train").iter_batches() for n in batch["id"]]
            Path(folder, f"epoch{epoch}-{train.get_context().get_world_rank()}").write_text(" ".join(ids))

    settings = {"scaling_config": train.ScalingConfig(num_workers=2), "run_config": train.RunConfig("run", folder)}
    DataParallelTrainer(work, datasets={"train": ray.data.range(100)}, **settings).fit()
    for epoch in range(2):
        first, second = (path.read_text().split() for path in Path(folder).glob(f"epoch{epoch}-*"))
        assert len(first) == 50
        assert sorted(map(int, first + second)) == list(range(100))


def data_batches(folder):
    import pandas

    class Double:
        def __call__(self, batch):
            return {"id": batch["id"] * 2, "key": batch["id"] % 2}

    ray.data.from_pandas(pandas.DataFrame({"id": range(100)})).repartition(4).write_parquet(f"{folder}/rows")
    pool = ray.data.ActorPoolStrategy(size=2)
    doubled = ray.data.read_parquet(f"{folder}/rows").map_batches(Double, compute=pool).materialize()
    assert [row["id"] for row in doubled.sort("id").take_all()] == list(range(0, 200, 2))
    sums = doubled.groupby("key", num_partitions=2).sum("id").take_all()
    assert {row["key"]: row["sum(id)"] for row in sums} == {0: 4900, 1: 5000}
    assert "MapBatches(Double)" in doubled.stats()
    assert ray.data.from_arrow_refs(doubled.to_arrow_refs()).count() == 100


def rllib_ppo(folder):
    from ray.rllib.algorithms.ppo import PPOConfig

    config = PPOConfig().environment("CartPole-v1").env_runners(num_env_runners=2)
    algorithm = config.training(train_batch_size_per_learner=256, num_epochs=1).build_algo()
    steps = [algorithm.train()["env_runners"]["num_env_steps_sampled_lifetime"] for _ in range(2)]
    assert steps == [256, 512], steps
    saved = algorithm.save_to_path(f"{folder}/saved")
    algorithm.train()
    algorithm.restore_from_path(saved)
    assert algorithm.iteration == 2
    assert algorithm.env_runner_group.num_healthy_remote_workers() == 2
    algorithm.stop()


def until(condition):
    deadline = time.monotonic() + 300
    while not condition():
        assert time.monotonic() < deadline, "the condition was never met"
        time.sleep(0.1)


def serve_two_stages(folder):
    import pytest
    import requests
    from ray import serve

    @serve.deployment(health_check_period_s=0.5)
    class Model:
        @serve.batch(max_batch_size=4)
        async def __call__(self, numbers):
            return [2 * n for n in numbers]

        def count(self, n):
            yield from range(n)

        def run(self, function):
            return function()

    @serve.deployment
    class Front:
        def __init__(self, model):
            self.model = model

        async def __call__(self, request):
            return await self.twice(int(request.url.path[1:]))

        async def twice(self, n):
            return await self.model.remote(self.model.remote(n))

    def pid():
        with contextlib.suppress(ray.exceptions.RayActorError):
            return model.run.remote(os.getpid).result()

    front = serve.run(Front.bind(Model.bind()))
    model = serve.get_deployment_handle("Model", "default")
    assert requests.get("http://127.0.0.1:8000/3", timeout=60).json() == 12
    assert [response.result() for response in list(map(front.twice.remote, range(50)))] == list(range(0, 200, 4))
    assert list(model.options(stream=True).count.remote(200)) == list(range(200))
    assert model.run.remote(lambda: "x" * 5_000_000).result() == "x" * 5_000_000
    with pytest.raises(ZeroDivisionError):
        model.run.remote(lambda: 1 / 0).result()
    first = pid()
    with pytest.raises(ray.exceptions.RayActorError):
        model.run.remote(lambda: os._exit(1)).result()
    until(lambda: pid() not in (None, first))
    serve.shutdown()


def serve_outlives_its_program(folder):
    import requests
    from ray import serve

    def answer():
        with contextlib.suppress(requests.RequestException):
            return requests.get("http://127.0.0.1:8000/pid", timeout=60).json()

    address = ray.get_runtime_context().gcs_address
    subprocess.run([sys.executable, __file__, "deploy_fastapi", folder, address], check=True)
    first = answer()
    ray.kill(ray.get_actor("SERVE_CONTROLLER_ACTOR", "serve"), no_restart=False)
    os.kill(first, signal.SIGKILL)
    until(lambda: answer() not in (None, first))
    serve.shutdown()


def serve_keeps_its_port_from_other_tenants(folder):
    import requests
    from ray import serve

    other = """if True:
        import yr.ray; yr.ray.install()
        import sys, ray, requests
        from ray import serve
        ray.init(sys.argv[1])
        application = serve.deployment(name="lab")(lambda: "lab").bind()
        try:
            serve.run(application)
        except OSError as e:
            assert "port 8000 of this machine belongs to the Ray Serve of another tenant" in str(e)
        serve.start(http_options={"port": 8001})
        serve.run(application)
        assert requests.get("http://127.0.0.1:8001").text == "lab"
    """
    serve.run(serve.deployment(name="first")(lambda: "first").bind())
    address = ray.get_runtime_context().gcs_address
    subprocess.run([sys.executable, "-c", other, address], env={**os.environ, "YR_TENANT_ID": "lab"}, check=True)
    assert {requests.get("http://127.0.0.1:8000").text for _ in range(30)} == {"first"}
    serve.shutdown()


def serve_demands_a_token(folder):
    import grpc
    import psutil
    import pytest
    from ray import serve

    @serve.deployment
    def ports():
        return [one.laddr.port for one in psutil.Process().net_connections() if one.status == "LISTEN"]

    (port,) = serve.run(ports.bind()).options(_by_reference=False).remote().result()  # this call uses that port
    with grpc.insecure_channel(f"127.0.0.1:{port}") as channel, pytest.raises(grpc.RpcError) as refusal:
        channel.unary_unary("/ray.serve.ASGIService/HandleRequest")(b"", timeout=60)
    assert refusal.value.code() == grpc.StatusCode.UNAUTHENTICATED
    serve.shutdown()


def deploy_fastapi(folder):
    import fastapi
    from ray import serve

    api = fastapi.FastAPI()

    @serve.deployment(health_check_period_s=0.5)
    @serve.ingress(api)
    class Front:
        @api.get("/pid")
        def pid(self):
            return os.getpid()

    serve.run(Front.bind())


def serve_scales(folder):
    from ray import serve

    quickly = {"upscale_delay_s": 0, "downscale_delay_s": 1, "metrics_interval_s": 0.2, "look_back_period_s": 1}

    @serve.deployment(autoscaling_config={"min_replicas": 0, "max_replicas": 2, **quickly})
    async def held(n):
        while not os.path.exists(f"{folder}/go"):
            await asyncio.sleep(0.05)
        return n

    def replicas():
        return serve.status().applications["default"].deployments["held"].replica_states

    handle = serve.run(held.bind())
    responses = [handle.remote(n) for n in range(12)]
    until(lambda: replicas() == {"RUNNING": 2})
    Path(folder, "go").touch()
    assert [response.result() for response in responses] == list(range(12))
    until(lambda: not replicas())
    serve.shutdown()


def serve_loses_a_node(folder):
    import requests
    from ray import serve
    from ray.cluster_utils import Cluster

    @serve.deployment(num_replicas=2, health_check_period_s=1)
    def where(request):
        return ray.get_runtime_context().get_node_id()

    def await_answers_from(*nodes):
        missing = {node.node_id for node in nodes}

        def ask():
            with contextlib.suppress(ray.exceptions.RayActorError):  # a request may be sent to the lost replica
                missing.discard(handle.remote(None).result())
            return not missing

        until(ask)
        until(lambda: requests.get("http://127.0.0.1:8000", timeout=60).text in {node.node_id for node in nodes})

    ray.shutdown()
    cluster = Cluster(True, True, head_node_args={"num_cpus": 0, "include_dashboard": False})
    kept, lost = cluster.add_node(num_cpus=1), cluster.add_node(num_cpus=1)
    serve.start(proxy_location="HeadOnly")  # the nodes share one machine's ports
    handle = serve.run(where.bind())
    await_answers_from(kept, lost)
    cluster.remove_node(lost, allow_graceful=False)
    await_answers_from(kept, cluster.add_node(num_cpus=1))
    serve.shutdown()
    ray.shutdown()


def serve_gangs(folder):
    from ray import serve
    from ray.serve.config import GangSchedulingConfig

    @serve.deployment(num_replicas=2, gang_scheduling_config=GangSchedulingConfig(gang_size=2), health_check_period_s=1)
    def member():
        return serve.get_replica_context().gang_context.rank, os.getpid()

    def pids(without=()):
        found = {}

        def ask():
            with contextlib.suppress(ray.exceptions.RayActorError):
                rank, found[rank] = handle.remote().result()
            return found.keys() == {0, 1} and set(found.values()).isdisjoint(without)

        until(ask)
        return [found[0], found[1]]

    serve.start(proxy_location="Disabled")
    handle = serve.run(member.bind())
    first = pids()
    ray.kill(ray.get_actor("SERVE_CONTROLLER_ACTOR", "serve"), no_restart=False)
    until(lambda: serve.status().applications["default"].status == "RUNNING")
    assert pids() == first
    os.kill(first[0], signal.SIGKILL)
    pids(without=first)  # the whole gang is replaced
    serve.shutdown()
    until(lambda: ray.available_resources().get("CPU") == 3)


def serve_leaves_no_garbage(folder):
    import requests
    from ray import serve

    @serve.deployment
    def new_cycles(*_):
        gc.set_debug(gc.DEBUG_SAVEALL)
        known = len(gc.garbage)
        gc.collect()
        return [repr(one)[:150] for one in gc.garbage[known:]]

    handle = serve.run(new_cycles.bind())
    for ask in (lambda: requests.get("http://127.0.0.1:8000", timeout=60).json(), lambda: handle.remote().result()):
        found = [ask() for _ in range(10)][3:]
        assert not any(found), found
    serve.shutdown()


def util_joblib_and_dask(folder):
    import dask.array
    import joblib
    from ray.util.dask import ray_dask_get
    from ray.util.joblib import register_ray

    register_ray()
    with joblib.parallel_backend("ray"):
        assert joblib.Parallel(n_jobs=-1)(joblib.delayed(abs)(-n) for n in range(50)) == list(range(50))
    assert dask.array.arange(100, chunks=10).sum().compute(scheduler=ray_dask_get) == 4950


def util_collective(folder):
    @ray.remote
    class Member:
        def total(self, rank):
            import torch
            from ray.util import collective

            collective.init_collective_group(2, rank, backend="gloo")
            tensor = torch.full((2,), rank + 1.0)
            collective.allreduce(tensor)
            return tensor.tolist()

    members = [Member.remote() for _ in range(2)]
    assert ray.get([member.total.remote(rank) for rank, member in enumerate(members)]) == [[3, 3], [3, 3]]


def fugue_transform(folder):
    import fugue
    import fugue_ray  # noqa: F401
    import pandas

    def total(rows: pandas.DataFrame) -> pandas.DataFrame:
        return rows.groupby("key", as_index=False).sum()

    rows = pandas.DataFrame({"key": [0, 1] * 5, "n": range(10)})
    result = fugue.transform(rows, total, schema="*", partition={"by": "key"}, engine="ray")
    assert sorted((row["key"], row["n"]) for row in result.take_all()) == [(0, 20), (1, 25)]


def smallpond_query(folder):
    import pandas
    import smallpond

    pandas.DataFrame({"key": [0, 1] * 5, "n": range(10)}).to_parquet(f"{folder}/rows.parquet")
    ray.shutdown()  # smallpond starts its own cluster
    session = smallpond.init(data_root=f"{folder}/pond")
    rows = session.read_parquet(f"{folder}/rows.parquet").repartition(2, hash_by="key")
    result = session.partial_sql("select key, sum(n) as n from {0} group by key", rows)
    assert sorted((row["key"], row["n"]) for row in result.take_all()) == [(0, 20), (1, 25)]


def verl_single_controller(folder):
    from verl.single_controller.base import Worker
    from verl.single_controller.base.decorator import Dispatch, register
    from verl.single_controller.ray import RayClassWithInitArgs, RayResourcePool, RayWorkerGroup

    @ray.remote
    class Adder(Worker):
        @register(Dispatch.ONE_TO_ALL)
        def add(self, n):
            return n + self.rank

    group = RayWorkerGroup(RayResourcePool([2], use_gpu=False, max_colocate_count=1), RayClassWithInitArgs(Adder))
    assert group.add(10) == [10, 11]


if __name__ == "__main__":
    if sys.argv[3:]:
        ray.init(sys.argv[3])
    else:
        ray.init(num_cpus=3, include_dashboard=False)
    globals()[sys.argv[1]](sys.argv[2])
