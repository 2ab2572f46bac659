"""Runs tasks and actors in a test's own process, on a clock that skips. docs/replay.md tells more.

    def test_a_trial_ends(yr_sim):
        yr_sim.replace(charge, lambda user: "paid")
        run = trial.start("ada")
        yr_sim.skip(timedelta(days=13))
        run.send("plan", "gold")
        assert run.result() == "paid"

Without pytest, write ``with yr.testing.Simulator() as sim:``.
"""

from ._scheduler import Stuck
from ._simulator import Simulator, Step

__all__ = ["Simulator", "Step", "Stuck"]
