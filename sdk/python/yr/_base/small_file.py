"""Reads the configuration files that users write, with the limit of pkg/textfile."""

from __future__ import annotations

MAX_BYTES = 4 << 20


def read(path: str) -> bytes:
    """Return the content of a file, or raise ValueError if it is above the limit."""
    with open(path, "rb") as file:
        content = file.read(MAX_BYTES + 1)
    if len(content) > MAX_BYTES:
        advice = "check that it is the right file, or shorten it"
        raise ValueError(f"{path} is too large: the limit is {MAX_BYTES >> 20} MiB; {advice}")
    return content
