"""Decodes events and encodes results. hot: ``json.loads`` and ``json.dumps`` take longer than a short handler."""

from __future__ import annotations

import json
from typing import Any

from yr._workloads.services.failure import Failure, message_of
from yr.functionsdk.function import MAX_BODY

_decoder = json.JSONDecoder()
_encode = json.JSONEncoder(allow_nan=False).encode


def decode_event(body: bytes) -> Any:
    """Decode a request body into the handler's event."""
    try:
        text = str(body, "utf-8").strip("\ufeff \t\r\n") if body else ""
        event, end = _decoder.raw_decode(text) if text else (None, 0)
        if end < len(text):
            raise json.JSONDecodeError("Extra data", text, end)
        if type(event) is str:
            event = _decoder.decode(event) if event else None
    except (ValueError, RecursionError) as e:
        raise Failure("event", f"the body is neither JSON nor a JSON string with JSON in it: {e}") from None
    return {} if event is None else event


def encode_result(result: Any) -> bytes:
    """Encode the handler's result as a response body."""
    try:
        text = _encode("" if result is None else result)
    except Exception as e:
        raise Failure("result", f"the handler returned what cannot be written as JSON: {message_of(e)}") from None
    if len(text) > MAX_BODY:
        raise Failure("size", f"the result has {len(text)} bytes, at most {MAX_BODY} are possible; use a stream")
    return text.encode()
