"""``ray.util.state.exception``."""


class RayStateApiException(Exception):
    """Never raised by yr.ray. Ray's libraries catch it."""
