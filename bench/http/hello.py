"""What yr runs."""

from typing import Any


def handler(event: dict[str, str], context: Any) -> str:
    """The same as every peer does."""
    return "hello " + event["name"]
