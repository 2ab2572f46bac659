"""The private names of Ray that Modin, Daft and Ray's libraries use."""

import functools

from yr.ray import _importer

__getattr__ = functools.partial(_importer.missing_attribute, __name__)
