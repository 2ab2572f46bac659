"""A program may replace ``yr.datasystem.lib`` with a module that has only ``libds_client_py``."""

import subprocess
import sys

PROGRAM = """
import importlib, pkgutil, sys, types
from unittest import mock

library = sys.modules["yr.datasystem.lib"] = types.ModuleType("yr.datasystem.lib")
native = library.libds_client_py = mock.Mock()
import yr.datasystem

for module in pkgutil.iter_modules(yr.datasystem.__path__):
    if module.name != "transfer_engine":  # libds_client_py has never been its library
        importlib.import_module(f"yr.datasystem.{module.name}")

good = mock.Mock(is_error=lambda: False)
native.KVClient.return_value = types.SimpleNamespace(
    Set=lambda key, value, mode, ttl: good,
    SetValue=lambda value, mode, ttl: (good, "new"),
    MSet=lambda keys, values, mode, ttl, existence: (good, keys),
    MCreate=lambda keys, sizes, mode, ttl: (good, sizes),
)
keys = yr.datasystem.KVClient("127.0.0.1", 1)
keys.set("a", b"1")
assert (keys.set_value(b"1"), keys.mset(["a"], [b"1"]), keys.mcreate(["a"], [1])) == ("new", ["a"], [1])
native.StreamClient.return_value.Subscribe = lambda stream, name, kind: (good, None)
yr.datasystem.StreamClient("127.0.0.1", 1).subscribe("stream", "name", 0)
"""


def test_the_clients_load_and_make_the_calls_of_0_3() -> None:
    subprocess.run([sys.executable, "-c", PROGRAM], check=True)
