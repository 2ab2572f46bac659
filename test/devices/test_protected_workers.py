"""Device objects move between the protected workers of a tenant."""

import sys
from pathlib import Path

from node import Node

PROGRAM = """
import os, numpy, yr
from yr.datasystem import Blob, DeviceBlobList, HeteroClient

@yr.instance
class Holder:
    def call(self, method, value, *args):
        host, port = os.environ["DATASYSTEM_ADDR"].split(":")
        self.client, self.memory = HeteroClient(host, int(port)), numpy.full(1 << 20, value, "u1")
        self.client.init()
        blobs = DeviceBlobList(0, [Blob(self.memory.ctypes.data, self.memory.nbytes)])
        assert not getattr(self.client, method)(["weights"], [blobs], *args)
        return set(self.memory.tolist())

yr.init(yr.Config(tenant_id="lab"))
writer, reader = (Holder.options(yr.InvokeOptions(env_vars={"TZ": zone})).invoke() for zone in ("UTC", "CET"))
yr.get(writer.call.invoke("dev_mset", 7))
print(yr.get(reader.call.invoke("dev_mget", 0, 60000)))
"""


def test_workers_of_two_templates_share_an_object(tmp_path: Path) -> None:
    with Node(tmp_path, YR_DEVICE="host").start() as node:
        assert node.run(sys.executable, "-c", PROGRAM) == "{7}\n"
