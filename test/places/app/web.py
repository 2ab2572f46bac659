"""A web application for `gunicorn -k gevent`. With --preload, gunicorn imports it, forks, and then patches."""

from __future__ import annotations

import json
import threading
from typing import Any

import behaviors
import yr

behaviors.client()
_connecting: dict[str, Any] = {}


def app(environ: dict[str, Any], start_response: Any) -> list[bytes]:
    with _connecting.setdefault("lock", threading.Lock()):  # a lock from before the patches would stop the process
        if not yr.is_initialized():
            yr.init()
    outcomes = behaviors.run(environ["QUERY_STRING"]) if environ["QUERY_STRING"] else {}
    start_response("200 OK", [("Content-Type", "application/json")])
    return [json.dumps(outcomes).encode()]
