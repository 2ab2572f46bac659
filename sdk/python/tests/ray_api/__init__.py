"""Tests of yr.ray. With YR_TEST_ON_RAY=1 they run on an installed Ray instead, which confirms what they expect."""

import importlib
import os
import time

import pytest

ON_RAY = bool(os.environ.get("YR_TEST_ON_RAY"))
only_yr = pytest.mark.skipif(ON_RAY, reason="Ray differs")


def module(name):
    return importlib.import_module(name if ON_RAY else f"yr.{name}")


ray = module("ray")
errors = module("ray.exceptions")
strategies = module("ray.util.scheduling_strategies")


@ray.remote(num_cpus=0)
def gate(path, value=None):
    """Return the value once the path exists."""
    while not path.exists():
        time.sleep(0.01)
    return value


@ray.remote
def call(function, *args, **kwargs):
    return function(*args, **kwargs)
