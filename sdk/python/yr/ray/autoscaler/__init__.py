"""``ray.autoscaler``."""

import functools

from yr.ray import _importer

__getattr__ = functools.partial(_importer.missing_attribute, __name__)
