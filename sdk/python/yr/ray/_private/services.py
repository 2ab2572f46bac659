"""``ray._private.services``, for Modin."""

import functools

from yr.ray._unsupported import placeholder
from yr.ray.util import get_node_ip_address

__all__ = ["get_node_ip_address"]
__getattr__ = functools.partial(placeholder, __name__)
