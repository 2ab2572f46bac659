"""What the tests deploy."""

import os
import time
from datetime import timedelta

from multinode import Multinode
from multinode.errors import InvocationCancelledError, InvocationTimedOutError

mn = Multinode()


@mn.function(max_concurrency=2)
def power(base, exponent=2):
    print("raising", base)
    return base**exponent


@mn.function()
def sum_of_squares(n):
    return sum(power.map(range(n)))


@mn.function(cpu=3)
def greedy():
    return power.call_remote(5)


@mn.function()
def variable(name):
    return os.environ[name]


@mn.function()
def patient(mark):
    try:
        yield "begun"
        os.mkdir(mark)
        time.sleep(3600)
    except InvocationCancelledError:
        yield "tidied"


@mn.function(timeout=timedelta(seconds=2))
def slow():
    try:
        time.sleep(3600)
    except InvocationTimedOutError:
        return "as far as it got"


@mn.function(max_retries=1)
def bad(how):
    if how == "dies":
        os.kill(os.getpid(), 9)
    if how == "raises":
        raise ValueError(os.environ["MULTINODE_EXECUTION_ID"][:12])
    return "x" * how
