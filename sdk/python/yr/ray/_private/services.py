"""``ray._private.services``, for Modin."""

from yr.ray.util import get_node_ip_address

__all__ = ["get_node_ip_address"]
