"""An instance's files on its node: the service's data folder, and the log index that `yr logs SERVICE` reads."""

from __future__ import annotations

import json
import os
from contextlib import suppress

LOG_INDEX = "workers-yr_services.jsonl"  # beside the logs; gateway/logs/services.go reads it


def make_data_folder() -> None:
    """Set ``YR_APP_DATA``. All releases and versions of a function have the same folder."""
    env = os.environ
    if "YR_APP_DATA" not in env and (root := env.get("YR_APPS_DIR")):
        names = env["RUNTIME_PROJECT_ID"], env["RUNTIME_PACKAGE"], env["RUNTIME_FUNC_NAME"]
        env["YR_APP_DATA"] = os.path.join(root, *names)
        with suppress(OSError):  # code that uses the folder gets its own error, with the path
            os.makedirs(env["YR_APP_DATA"], 0o700, exist_ok=True)


def register_log() -> None:
    """Record which service this worker's log belongs to. The entry outlives the instance."""
    env = os.environ
    name = ":".join((env["RUNTIME_SERVICE_FUNC_VERSION"], env["RUNTIME_FUNC_VERSION"]))
    urn = f"sn:cn:yrk:{env['RUNTIME_PROJECT_ID']}:function:{name}"
    with suppress(OSError):
        logs, own = os.path.split(os.readlink("/proc/self/fd/1"))
        entry = {"worker": own.removeprefix("runtime-").removesuffix(".out"), "class": urn}
        entry["release"] = env.get("YR_RELEASE", "")
        path = os.path.join(logs, LOG_INDEX)
        with open(path, "ab", buffering=0, opener=lambda file, flags: os.open(file, flags, 0o600)) as index:
            index.write(json.dumps(entry).encode() + b"\n")
