"""Keeps a set of numbers as files in a lasting folder."""

import os
import pathlib

UPLOADS = pathlib.Path(__file__).parent / "uploads"


def handler(event, context):
    if event["store"] == "ballast":
        with open(UPLOADS / "ballast", "wb") as file:
            file.writelines(os.urandom(1 << 20) for _ in range(event["write"]))
        return {}
    if "write" in event:
        (UPLOADS / f"{event['write']}.upload").touch()
        return {"receipt": ""}
    return {"numbers": [int(path.stem) for path in UPLOADS.glob("*.upload")]}
