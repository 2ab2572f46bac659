"""Sessions of function services: state that several requests of one conversation share."""

from __future__ import annotations

import copy
import threading
from typing import Any

from yr.exception import YRRuntimeError
from yr.functionsdk._service import current_session, missing

__all__ = ["ManagedSessionObj", "SessionService"]

SESSION_INTERRUPTED, SESSION_NOT_WAITING = 5002, 5003


class SessionService:
    """The way to a session; ``context.get_session_service()`` gives it.

    Args:
        session_id: empty outside of a session.
        session: that of the request.
    """

    def __init__(self, session_id: str = "", session: ManagedSessionObj | None = None) -> None:
        self.session_id = session_id
        self._session = session

    def load_session(self, session_id: str | None = None) -> ManagedSessionObj | None:
        """The session of the request, or None outside of one.

        Args:
            session_id: accepted and ignored: a request has one session.

        Raises:
            YRRuntimeError: (1015) the function was not registered with ``enableAgentSession``.
        """
        if not self.session_id:
            return None
        session = self._session or current_session.get()
        if session is None:
            raise missing(f"loading the session {self.session_id}", "registered with enableAgentSession")
        return session


class ManagedSessionObj:
    """What the requests of one session share. They run in one instance, one after the other unless one waits.

    Args:
        session_id: its id.
        histories: what earlier requests have left.
    """

    def __init__(self, session_id: str, histories: list[Any] | None = None) -> None:
        self._id = session_id
        self._histories = list(histories or [])
        self._changed = threading.Condition()
        self._waiting = False
        self._said: dict[str, Any] | None = None
        self._interrupted = False

    def get_id(self) -> str:
        """The id of the session."""
        return self._id

    def get_histories(self) -> list[Any]:
        """A copy of what the session remembers."""
        return copy.deepcopy(self._histories)

    def set_histories(self, histories: list[Any]) -> None:
        """Replace what the session remembers; kept when the request ends.

        Raises:
            TypeError: not a list.
        """
        if not isinstance(histories, list):
            raise TypeError(f"invalid type for 'histories', actual: {type(histories)}, expect: {list}")
        self._histories = copy.deepcopy(histories)

    def notify(self, message: dict[str, Any]) -> None:
        """Wake the request that waits in ``wait_for_notify``, or the next that does.

        Raises:
            RuntimeError: the message is None.
        """
        if message is None:
            raise RuntimeError("a session cannot be notified with None")
        with self._changed:
            self._said = message
            self._changed.notify_all()

    def wait_for_notify(self, timeout_ms: int = -1) -> dict[str, Any] | None:
        """Wait for ``notify``; other requests of the session run meanwhile.

        Args:
            timeout_ms: -1 waits for ever.

        Returns:
            The message, or None when there was none in time.

        Raises:
            YRRuntimeError: (5003) another request of the session waits already; (5002) the session was interrupted.
        """
        with self._changed:
            if self._waiting:
                raise YRRuntimeError(code=SESSION_NOT_WAITING, message=f"somebody waits in session {self._id} already")
            self._waiting = True
            try:
                seconds = None if timeout_ms < 0 else timeout_ms / 1000
                self._changed.wait_for(lambda: self._said is not None or self._interrupted, seconds)
                if self._interrupted:
                    raise YRRuntimeError(code=SESSION_INTERRUPTED, message=f"session {self._id} was interrupted")
                message, self._said = self._said, None
                return message
            finally:
                self._waiting = False

    def interrupt(self) -> None:
        """End the wait of the session, and refuse later ones."""
        with self._changed:
            self._interrupted = True
            self._changed.notify_all()

    def is_interrupted(self) -> bool:
        """Whether somebody asked that the session's work stops."""
        return self._interrupted
