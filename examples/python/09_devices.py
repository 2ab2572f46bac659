"""Device objects: weights go from one process to three others, straight from memory to memory.

    python 09_devices.py

Here the device is the host and the weights are numpy's. With cards, leave YR_DEVICE out and give their addresses.
"""

from __future__ import annotations

import numpy as np
import yr
from yr.datasystem import Blob, DeviceBlobList, HeteroClient

KEYS = [f"layer-{n}" for n in range(4)]


@yr.instance
class Model:
    def __init__(self) -> None:
        self.layers = [np.zeros((512, 512), np.float32) for _ in KEYS]
        self.blobs = [DeviceBlobList(0, [Blob(layer.ctypes.data, layer.nbytes)]) for layer in self.layers]
        self.client = HeteroClient()
        self.client.init()

    def train(self) -> None:
        """Offering copies nothing, so the old offer ends before the weights change."""
        self.client.dev_delete(KEYS)
        for layer in self.layers:
            layer += 1
        if failed := self.client.dev_mset(KEYS, self.blobs):
            raise RuntimeError(f"another process offers {failed}")

    def update(self) -> float:
        """Reads from the trainer, or from a replica that was quicker."""
        if failed := self.client.dev_mget(KEYS, self.blobs, 0):
            raise RuntimeError(f"{failed} did not arrive")
        return float(np.mean(self.layers))


def main() -> None:
    yr.init(edition="0.6")
    on_host = Model.options(yr.InvokeOptions(cpu=300, env_vars={"YR_DEVICE": "host"}))
    trainer, *replicas = (on_host.invoke() for _ in range(4))
    for step in (1, 2):
        yr.get(trainer.train.invoke())
        print(f"after step {step} the replicas have", yr.get([replica.update.invoke() for replica in replicas]))
    yr.finalize()


if __name__ == "__main__":
    main()
