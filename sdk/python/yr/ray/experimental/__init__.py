"""``ray.experimental``."""

import functools

from yr.ray import _importer
from yr.ray.experimental.locations import get_local_object_locations, get_object_locations

__all__ = ["get_local_object_locations", "get_object_locations"]
__getattr__ = functools.partial(_importer.missing_attribute, __name__)
