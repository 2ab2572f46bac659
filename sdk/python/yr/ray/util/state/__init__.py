"""``ray.util.state``: lists of what exists in the cluster now."""

import functools

from yr.ray._unsupported import placeholder
from yr.ray.util.state import exception as exception
from yr.ray.util.state.api import *  # noqa: F403
from yr.ray.util.state.common import ActorState as ActorState

__getattr__ = functools.partial(placeholder, __name__)
