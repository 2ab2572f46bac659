"""``ray.util.client``, which Tune asks whether the program is connected through Ray Client."""

from types import SimpleNamespace

# A program on another machine is an ordinary driver in yr, so libraries need not treat it differently.
ray = SimpleNamespace(is_connected=lambda: False)
