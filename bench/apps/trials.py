"""A search with Ray Tune and its default settings, which give each short trial a new actor."""

from __future__ import annotations

import tempfile
from typing import Any, Callable

STORE_MIB = 2048


def prepare(ray: Any, scale: int) -> tuple[str, Callable[[], Any]]:
    from ray import tune

    def descend(config: dict[str, float]) -> None:
        position = 1.0
        for _ in range(3):
            position -= config["rate"] * 2 * position
            tune.report({"loss": position**2})

    def search(trials: int) -> list[tuple[float, float]]:
        space = {"rate": tune.grid_search([number / trials for number in range(trials)])}
        with tempfile.TemporaryDirectory() as folder:
            quiet = tune.RunConfig(storage_path=folder, verbose=0)
            results = tune.Tuner(descend, param_space=space, run_config=quiet).fit()
            return sorted((result.config["rate"], result.metrics["loss"]) for result in results)

    search(2)
    return f"{20 * scale} trials", lambda: search(20 * scale)
