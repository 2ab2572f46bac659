"""Runs the behaviors in the cells of a notebook's kernel, whose event loop is always running: notebook.py NAME."""

from __future__ import annotations

import json
import os
import sys
import tempfile
from pathlib import Path

from behaviors import TIMEOUT
from jupyter_client.manager import KernelManager

CELLS = [
    "import behaviors, hosts, json, places; hosts.connect()",
    "outcomes = [behaviors.run({name!r})]",
    "outcomes += await places.gather({name!r})",
    "with open({path!r}, 'w') as file: json.dump(outcomes, file)",
]

with tempfile.TemporaryDirectory() as folder:
    path = os.path.join(folder, "outcomes")
    kernel = KernelManager(transport="ipc", ip=f"{folder}/socket", connection_file=f"{folder}/kernel.json")
    kernel.start_kernel(cwd=Path(__file__).parent, env={**os.environ, "IPYTHONDIR": folder})
    try:
        notebook = kernel.client()
        notebook.start_channels()
        notebook.wait_for_ready(TIMEOUT)
        for cell in CELLS:
            reply = notebook.execute_interactive(cell.format(name=sys.argv[1], path=path), timeout=TIMEOUT)
            assert reply["content"]["status"] == "ok", reply["content"]
        notebook.stop_channels()
    finally:
        kernel.shutdown_kernel()
    print(json.dumps(json.loads(Path(path).read_text())))
