"""A session in the instance that it is pinned to. Its requests run one at a time."""

from __future__ import annotations

import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from yr.functionsdk._service import current_session
from yr.session_service import ManagedSessionObj

MAX_HISTORIES = 6 << 20  # bytes of JSON


class Session(ManagedSessionObj):
    """``histories`` is JSON, or empty."""

    def __init__(self, session_id: str, histories: str) -> None:
        super().__init__(session_id, json.loads(histories or "[]"))
        self._request_lock = threading.Lock()
        self._requests = 0
        self._changes = 0
        self._text = histories

    @contextmanager
    def request(self, report: dict[str, Any]) -> Iterator[None]:
        """Hold the session's lock while a handler runs, and add changed histories to the report."""
        with self._changed:
            self._requests += 1
        token = current_session.set(self)
        with self._request_lock:
            before = self._changes
            try:
                yield
            finally:
                current_session.reset(token)
                if self._changes != before:
                    report.update(change=self._changes, histories=self._text)
                with self._changed:
                    self._requests -= 1
                    self._interrupted = self._interrupted and self._requests > 0

    def set_histories(self, histories: list[Any]) -> None:
        """Raises ``TypeError`` or ``ValueError`` for what cannot be stored."""
        text = json.dumps(histories)
        if len(text) > MAX_HISTORIES:
            raise ValueError(f"histories of {len(text)} bytes as JSON, at most {MAX_HISTORIES} are possible")
        super().set_histories(histories)
        self._text = text
        self._changes += 1

    def wait_for_notify(self, timeout_ms: int = -1) -> dict[str, Any] | None:
        """Wait for a notification, and let the session's other requests run meanwhile."""
        self._request_lock.release()
        try:
            return super().wait_for_notify(timeout_ms)
        finally:
            self._request_lock.acquire()

    def interrupt(self) -> None:
        """Mark the session as interrupted until its last running request ends."""
        with self._changed:
            if self._requests:
                super().interrupt()
