"""A stand-in for NVIDIA's driver, with the real hooks in the order in which `nvidia-ctk cdi generate` lists them."""

from __future__ import annotations

import json
import shutil
import subprocess
from pathlib import Path
from typing import Any

HOOK = Path(__file__).parents[2] / "build/tools/bin/nvidia-cdi-hook"
VERSION = "550.1.1"
LIBRARY = f"libcuda.so.{VERSION}"

# The first hook adds the kernel module's file to both views of /proc, and notes what a hook can see.
# It has no variables, like the hooks of older toolkits. runc runs it in the container's root directory.
PREPARE = """
for proc in /proc ./proc; do
    mount -nt tmpfs driver $proc/driver; mkdir $proc/driver/nvidia
    echo 'ModifyDeviceFiles: 1' > $proc/driver/nvidia/params
done
stat -c '%A %u:%g' ../config.json > config-access; env > hook-variables
"""


def _hook(arguments: str, when: str = "createContainer") -> dict[str, Any]:
    command = [HOOK.name, *arguments.split()]
    return {"hookName": when, "path": f"/run/cdi/{HOOK.name}", "args": command, "env": ["NVIDIA_CTK_DEBUG=false"]}


def install(folder: Path) -> None:
    """Write the driver and its CDI file into the folder that a node sees as /run/cdi."""
    shutil.copy(HOOK, folder)
    compiler = ["gcc", "-shared", "-Wl,-soname,libcuda.so.1", "-o", str(folder / LIBRARY), "-xc", "-"]
    subprocess.run(compiler, input=b"int version(void) { return 550; }", check=True)
    card = {
        "deviceNodes": [{"path": "/dev/nvidia0"}, {"path": "/dev/dri/card1"}],
        "additionalGids": [44],
        "hooks": [
            _hook("create-symlinks --link ../card1::/dev/dri/by-path/pci-0000:01:00.0-card"),
            _hook("chmod --mode 755 --path /dev/dri"),
            _hook("apply-cuda-memory-limits --driver-root / --gpu-id GPU-0", when="createRuntime"),
        ],
    }
    options = ["ro", "nosuid", "nodev", "rbind", "rprivate"]
    driver = {
        "mounts": [{"hostPath": f"/run/cdi/{LIBRARY}", "containerPath": f"/driver/{LIBRARY}", "options": options}],
        "hooks": [
            {"hookName": "createContainer", "path": "/bin/sh", "args": ["sh", "-ec", PREPARE]},
            _hook("create-symlinks --link libcuda.so.1::/driver/libcuda.so"),
            _hook(f"enable-cuda-compat --host-driver-version={VERSION}"),
            _hook("update-ldcache --folder /driver"),
            _hook("disable-device-node-modification"),
            _hook("update-application-profile"),
        ],
    }
    devices = [{"name": "0", "containerEdits": card}]
    described = {"cdiVersion": "0.7.0", "kind": "nvidia.com/gpu", "devices": devices, "containerEdits": driver}
    (folder / "nvidia.json").write_text(json.dumps(described))
