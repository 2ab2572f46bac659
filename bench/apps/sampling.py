"""The sampling of RLlib's PPO: runners get the weights, play CartPole, and return their episodes."""

from __future__ import annotations

from typing import Any, Callable

from systems import CORES

STORE_MIB = 512
ROUNDS, STEPS = 10, 200  # STEPS is for each runner and round


def prepare(ray: Any, scale: int) -> tuple[str, Callable[[], Any]]:
    from ray.rllib.algorithms.ppo import PPOConfig

    config = PPOConfig().environment("CartPole-v1").debugging(seed=1)
    algorithm = config.env_runners(num_env_runners=CORES).build_algo()
    runners = algorithm.env_runner_group

    def sample(rounds: int) -> list[int]:
        lengths = []
        for _ in range(rounds):
            runners.sync_weights(from_worker_or_learner_group=algorithm.learner_group, inference_only=True)
            played = runners.foreach_env_runner(lambda one: one.sample(num_timesteps=STEPS), local_env_runner=False)
            lengths += [len(episode) for episodes in played for episode in episodes]
        return [len(lengths), sum(lengths)]

    sample(1)
    return f"{ROUNDS * scale * STEPS * CORES} steps", lambda: sample(ROUNDS * scale)
