"""What the other languages call in Python. cpp/peer.cpp and java/peers/Peer.java have the same functions."""

from pathlib import Path

import yr


def add(a, b):
    return a + b


def half(x):
    return x / 2


def greet(name):
    return "hello " + name


def reverse(numbers):
    return numbers[::-1]


def lengths(lists):
    return {name: len(numbers) for name, numbers in lists.items()}


def flip(data):
    return bytes(data)[::-1]


def total(refs):
    return sum(yr.get(refs))


def boxed(n):
    return [yr.put(n)]


def fail():
    raise ValueError("out of cheese")


def block(size):
    import numpy as np

    return np.full(size, 7, np.uint8)


def where(buffer):
    """The shared file that has these bytes, and their offset in it: equal in two processes only without a copy."""
    import numpy as np

    address = np.frombuffer(buffer, np.uint8).ctypes.data
    for line in Path("/proc/self/maps").read_text().splitlines():
        span, _, offset, _, inode = line.split()[:5]
        start, end = (int(edge, 16) for edge in span.split("-"))
        if start <= address < end and "memfd:" in line:
            return f"{inode}+{int(offset, 16) + address - start}"
    raise ValueError("the bytes are a private copy")


def bump_cpp(counter):
    return yr.get(counter.add.invoke(1))


bump_java = bump_cpp


class Counter:
    def __init__(self, count):
        self.count = count

    def add(self, n):
        self.count += n
        return self.count


def serve(event, context):
    if "target" in event:
        return yr.Function(event["target"], context).invoke({"name": "relay"}).get()
    return f"hello {event['name']} in {context.get_trace_id()}"
