"""A process of the tests: it evaluates what it is sent, among the names of this module."""

from __future__ import annotations

import ctypes
import mmap
import os
import random
import sys
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.connection import Connection

import yr.datasystem
from yr.datasystem import Blob, DeviceBlobList, HeteroClient, kv_client

Pointer, Size = ctypes.c_void_p, ctypes.c_size_t
DRIVER = os.environ.get("YR_DEVICE")


def pattern(seed: int, size: int) -> bytes:
    """Its period divides no size of a step, a page or a blob."""
    return (random.Random(seed).randbytes(min(size, 65521)) * (size // 65521 + 1))[:size]


def must(result: int) -> None:
    assert result == 0, f"the driver gave {result}"


def hooks() -> ctypes.CDLL:
    """The functions of nixl_hooks.cpp."""
    library = ctypes.CDLL(os.environ["YR_NIXL_LIBRARY"])
    library.hooks_last_destination.restype = Pointer
    return library


class Host:
    def __init__(self):
        self.maps = []

    def use(self, device):
        pass

    def allocate(self, size):
        self.maps.append(mmap.mmap(-1, size, mmap.MAP_PRIVATE))
        return ctypes.addressof(ctypes.c_char.from_buffer(self.maps[-1]))

    def write(self, address, data):
        ctypes.memmove(address, data, len(data))

    def read(self, address, size):
        return ctypes.string_at(address, size)


class Cuda:
    def __init__(self):
        self.library = ctypes.CDLL("libcuda.so.1")
        must(self.library.cuInit(0))

    def use(self, device):
        context = Pointer()
        must(self.library.cuDevicePrimaryCtxRetain(ctypes.byref(context), device))
        must(self.library.cuCtxSetCurrent(context))

    def allocate(self, size):
        address = Pointer()
        must(self.library.cuMemAlloc_v2(ctypes.byref(address), Size(size)))
        return address.value

    def write(self, address, data):
        must(self.library.cuMemcpyHtoD_v2(Pointer(address), data, Size(len(data))))
        must(self.library.cuCtxSynchronize())

    def read(self, address, size):
        data = ctypes.create_string_buffer(size)
        must(self.library.cuMemcpyDtoH_v2(data, Pointer(address), Size(size)))
        return data.raw


class Ascend:
    def __init__(self):
        self.library = ctypes.CDLL("libascendcl.so")
        must(self.library.aclInit(None))

    def use(self, device):
        must(self.library.aclrtSetDevice(device))

    def allocate(self, size):
        address = Pointer()
        must(self.library.aclrtMalloc(ctypes.byref(address), Size(size), 0))
        return address.value

    def write(self, address, data):
        must(self.library.aclrtMemcpy(Pointer(address), Size(len(data)), data, Size(len(data)), 1))

    def read(self, address, size):
        data = ctypes.create_string_buffer(size)
        must(self.library.aclrtMemcpy(data, Size(size), Pointer(address), Size(size), 2))
        return data.raw


class Program:
    """Keeps blobs by the name of their key. The bytes of a key's blobs, one after the other, are a pattern."""

    def __init__(self, device, options):
        self.memory = {"cuda": Cuda, "ascend": Ascend}.get(DRIVER, Host)()
        self.memory.use(device)
        self.device = device
        self.blobs = {}
        self.client = HeteroClient(**options)
        self.client.init()

    def make(self, key, sizes, seed=None):
        """One allocation, with gaps between the blobs."""
        at = self.memory.allocate(sum(sizes) + 64 * len(sizes))
        self.blobs[key] = []
        for size in sizes:
            self.blobs[key].append(Blob(at + 64, size))
            at += 64 + size
        if seed is not None:
            self.fill(key, seed)

    def fill(self, key, seed):
        data, at = pattern(seed, sum(blob.size for blob in self.blobs[key])), 0
        for blob in self.blobs[key]:
            self.memory.write(blob.dev_ptr, data[at : at + blob.size])
            at += blob.size

    def content(self, key):
        return b"".join(self.memory.read(blob.dev_ptr, blob.size) for blob in self.blobs[key])

    def has(self, key, seed):
        data = self.content(key)
        return data == pattern(seed, len(data))

    def lists(self, *keys, offset=0):
        return [DeviceBlobList(self.device, self.blobs[key], offset) for key in keys]

    def call(self, method, keys, *more):
        return getattr(self.client, method)(keys, self.lists(*keys), *more)

    def get(self, *keys):
        return self.call("dev_mget", list(keys), 0)

    def read_for_ever(self, key, rounds):
        while True:
            self.client.dev_local_delete([key])
            rounds.append(self.get(key))

    def fault(self, function, result, after=0):
        self.memory.library.strict_fault(function.encode(), ctypes.c_long(after), result)

    def calls(self, function):
        return self.memory.library.strict_calls(function.encode())


def serve(connection: Connection) -> None:
    program = Program(*connection.recv())
    names = {**globals(), **{name: getattr(yr.datasystem, name) for name in yr.datasystem.__all__}}
    names.update({name: getattr(program, name) for name in dir(program) if not name.startswith("_")})
    names.update(threads=ThreadPoolExecutor(), SetParam=kv_client.SetParam)
    while True:
        code, variables = connection.recv()
        names.update(variables)
        try:
            *statements, last = code.split("; ")
            exec("\n".join(statements), names)
            connection.send((eval(last, names), None))
        except Exception as e:
            connection.send((None, e))


if __name__ == "__main__":
    try:
        serve(Connection(int(sys.argv[1])))
    except EOFError:
        pass
