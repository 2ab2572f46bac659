"""An actor: it has a name and a stored state, and handles one call at a time.

Run `python counter.py` twice on a cluster from `yr start`: the count continues.
"""

from dataclasses import dataclass

import yr
from yr import actors


@dataclass
class Count:
    """The state, which is saved before each answer. A new field needs a default."""

    value: int = 0


class Counter(actors.Actor[Count]):
    """Each name has a counter of its own, which its first call creates."""

    def add(self, amount: int) -> int:
        """Adds to the count, and returns the new count."""
        self.state.value += amount
        return self.state.value


if __name__ == "__main__":
    yr.init()
    actors.register(Counter)
    print("visits:", Counter.named("visits").add(1))
