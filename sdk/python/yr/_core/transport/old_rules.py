"""Tells the node which old defaults this process has met, through any of its sessions."""

from __future__ import annotations

import weakref
from typing import TYPE_CHECKING

from yr._base import edition as _edition
from yr._core.protocol import control, fields, wire

if TYPE_CHECKING:
    from yr._core.transport.session import Session

_sessions: set[weakref.ref[Session]] = set()  # those whose nodes take reports


def report_through(session: Session) -> None:
    """Use a new session for reports, beginning with the rules that were met while the process had none."""
    is_only_session = _open_session() is None
    _sessions.add(weakref.ref(session, _sessions.discard))
    _edition.on_met = _send
    if is_only_session:
        for rule in tuple(_edition.met):
            _send(rule)


def _open_session() -> Session | None:
    sessions = (reference() for reference in _sessions.copy())
    return next((session for session in sessions if session and not session.dead), None)


def _send(rule: str) -> None:
    if session := _open_session():
        session.send(wire.frame(wire.MEASURE, control.encode(fields.MEASURES, {"old_rules": [rule]})))
