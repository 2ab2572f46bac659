"""The private names of Ray that its libraries and other frameworks use. Only this package implements them."""

import functools

from yr.ray import _importer

__getattr__ = functools.partial(_importer.missing_attribute, __name__)
