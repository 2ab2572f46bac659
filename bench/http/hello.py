"""What yr runs."""

from typing import Any


def handler(event: dict[str, str], context: Any) -> str:
    """The same as every peer does."""
    return "hello " + event["name"]


def site(environ: dict[str, Any], start_response: Any) -> list[bytes]:
    """A WSGI application that reads each upload."""
    environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
    start_response("200 OK", [("Content-Length", "14")])
    return [b"hello yuanrong"]
