"""Asks the daemon why a call is waiting, so that a wait that may never end is not silent."""

from __future__ import annotations

import json
from http.client import HTTPException
from typing import Any

from yr._core.transport.http import Connection

_TIMEOUT = 1.0  # seconds for the daemon's answer
_HELD = frozenset(("queued", "new", "scheduling", "creating"))  # without a worker; everything else goes on by itself


def why(where: Any, id: str) -> str:
    """What a call, an object or an instance waits for; empty if nothing holds it up.

    Args:
        where: what the session was opened with (``Session.path``).
        id: of what is waited for.
    """
    connection = Connection(where, _TIMEOUT)
    try:
        connection.request("GET", f"/yr/v1/why/{id}")
        response = connection.getresponse()
        explanation = json.loads(response.read())
        if response.status != 200:
            return ""
        if "queued" in explanation:  # a call whose result it needs
            held = [explanation["queued"]]
        else:  # nodes up to 0.1.0 lack that field
            held = [line for line in explanation.get("trail") or () if " is queued: " in line]
        if explanation["state"] in _HELD:
            held.insert(0, f"{explanation['kind']} {id} is {explanation['state']}: {explanation['reason']}")
        return held[0].strip() if held else ""
    except (OSError, HTTPException, ValueError, KeyError, TypeError) as e:
        return f"the yr daemon does not answer ({str(e) or type(e).__name__}); see `yr status`"
    finally:
        connection.close()
