"""What an instance has on its node's disk: its function's folder, and its line in the roll of `yr logs SERVICE`."""

from __future__ import annotations

import json
import os
from contextlib import suppress

ROLL = "workers-yr_services.jsonl"  # beside the logs; gateway/logs/services.go reads it


def make_data_folder() -> None:
    """Set ``YR_APP_DATA``. All releases and versions of a function have the same folder."""
    env = os.environ
    if "YR_APP_DATA" not in env and (root := env.get("YR_APPS_DIR")):
        names = env["RUNTIME_PROJECT_ID"], env["RUNTIME_PACKAGE"], env["RUNTIME_FUNC_NAME"]
        env["YR_APP_DATA"] = os.path.join(root, *names)
        with suppress(OSError):  # code that needs it fails with the path
            os.makedirs(env["YR_APP_DATA"], 0o700, exist_ok=True)


def enter_roll() -> None:
    """Say whose log this is, for the time after the instance too."""
    env = os.environ
    name = ":".join((env["RUNTIME_SERVICE_FUNC_VERSION"], env["RUNTIME_FUNC_VERSION"]))
    urn = f"sn:cn:yrk:{env['RUNTIME_PROJECT_ID']}:function:{name}"
    with suppress(OSError):
        logs, own = os.path.split(os.readlink("/proc/self/fd/1"))
        entry = {"worker": own.removeprefix("runtime-").removesuffix(".out"), "class": urn}
        path = os.path.join(logs, ROLL)
        with open(path, "ab", buffering=0, opener=lambda file, flags: os.open(file, flags, 0o600)) as roll:
            roll.write(json.dumps(entry).encode() + b"\n")
