"""Simulates workloads/tasks/controller/streams.go."""

from __future__ import annotations

from typing import Any


class Outputs:
    """The stream and the replies of one task."""

    def __init__(self) -> None:
        self.entries: list[dict[str, Any]] = []
        self.event_numbers: dict[tuple[str, str], int] = {}  # by the event's name and key
        self._replies: dict[tuple[str, int], bytes] = {}  # by the event's name and number
        self._sources: set[str] = set()  # the steps whose items are not withdrawn

    def add(self, item: dict[str, Any]) -> None:
        """Store an item or a reply."""
        source, retry = item.get("source", ""), item.get("retry", False)
        if event := item.get("reply_to"):
            self._replies.setdefault((event["name"], event["number"]), item["value"])
        elif not retry or source in self._sources:
            (self._sources.remove if retry else self._sources.add)(source)
            position = len(self.entries) + 1
            self.entries.append({"position": position, "source": source, "retry": retry, "value": item.get("value")})

    def reply(self, name: str, key: str) -> bytes:
        """Return the reply to an event, which is empty if there is none."""
        return self._replies.get((name, self.event_numbers[name, key]), b"")
