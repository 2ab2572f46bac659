"""Importing this module installs the import hook. ``YR_PRELOAD`` lists it before the frameworks that import Ray."""

from yr.ray._importer import install

install()
