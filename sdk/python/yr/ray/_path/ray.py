"""Serves ``import ray`` with ``yr.ray`` in a process that has this folder on its module search path."""

import sys

import yr.ray

if __name__ == "ray":
    del sys.modules["ray"]
    yr.ray.install()
