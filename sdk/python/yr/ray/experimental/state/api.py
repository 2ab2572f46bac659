"""The former name of ``ray.util.state.api``."""

from yr.ray.util.state.api import *  # noqa: F403
