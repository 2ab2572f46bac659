"""The driver of make bench-scale: ``SIZE NODE...``. It prints the seconds until one node has an object, and all."""

import os
import sys
import time
import zlib

import yr


@yr.instance
class Reader:
    """One on each node."""

    def check(self, data: bytes) -> int:
        """Of all bytes."""
        return zlib.crc32(data)


def read_by(readers: list, size: int) -> float:
    """Seconds until all have read a new object."""
    data = os.urandom(size)
    ref, checksum = yr.put(data), zlib.crc32(data)
    began = time.perf_counter()
    assert set(yr.get([reader.check.invoke(ref) for reader in readers], timeout=60)) == {checksum}
    return time.perf_counter() - began


yr.init()
size, nodes = int(sys.argv[1]), sys.argv[2:]
readers = [Reader.options(yr.InvokeOptions(cpu=300, memory=128, custom_resources={n: 1})).invoke() for n in nodes]
read_by(readers, 1)
print("ready", flush=True)
input()
print("seconds:", read_by(readers[:1], size), read_by(readers, size))
