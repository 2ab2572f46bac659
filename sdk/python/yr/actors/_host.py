"""The instance that runs methods of actors for a node (workloads/actors/workers). It keeps nothing between them."""

from __future__ import annotations

import inspect
import json
import pickle
import traceback
from collections.abc import Sequence
from typing import Any

from yr import _idempotency, _python_version
from yr._core import deferred

from . import _calls, _hints, _shapes
from ._classes import Actor, first_state, methods, state_of
from ._load import load
from ._node import DESERIALIZATION, PARAM_INVALID, USER_EXCEPTION
from ._shapes import Encoded

_MAX_TEXT = 16_000  # characters of an error


class _Failure(Exception):
    """Its arguments are a code and a text."""


class _Class:
    def __init__(self, cls: Any) -> None:
        self.cls, self.state = cls, state_of(cls)
        self.methods = {name: (f, deferred.signature(f), _hints.hints(f)) for name, f in methods(cls).items()}

    def load(self, stored: Encoded) -> Any:
        if not stored.data:
            return first_state(self.state)
        try:
            try:
                return load(self.state, json.loads(stored.data), stored.note(), "state")
            except ValueError:
                if inspect.getattr_static(self.cls, "migrate") is vars(Actor)["migrate"]:
                    raise
                migrated = _shapes.dump(self.state, self.cls.migrate(json.loads(stored.data)), "state")
                return load(self.state, *migrated, "state")
        except Exception as e:
            advice = "It is kept: give the class a migrate method, register the former one, or restore a revision"
            raise _Failure(DESERIALIZATION, f"its state does not fit its class: {e}. {advice}") from None

    def call(self, actor: Any, action: str, payload: Encoded, whole: bool) -> Any:
        function, signature, hints = self.methods[action]
        try:
            given, note = json.loads(payload.data) if payload.data else None if whole else [], payload.note()
            if whole or not isinstance(given, (list, dict)):
                given, note = [given], {"in": {"0": note}}
            if isinstance(given, dict):
                signature.bind(actor, **given)
            else:
                signature.bind(actor, *given)
            notes = note.get("in", {})
            values = {
                at: load(hints.get(name, Any), given[at], notes.get(str(at), {}), name)
                for at, name in _calls.parameters(signature, given).items()
            }
        except (TypeError, ValueError, AttributeError, RecursionError) as e:
            raise _Failure(PARAM_INVALID, f"the arguments do not fit {action}{signature}: {e}") from None
        result = function(actor, **values) if isinstance(given, dict) else function(actor, *values.values())
        if inspect.iscoroutine(result):
            import asyncio

            return asyncio.run(result)
        return result

    def encode(self, action: str, result: Any, state: Any) -> dict[str, Any]:
        try:
            answer = _shapes.dump(self.methods[action][2].get("return", Any), result, "the result")
            left = _shapes.dump(self.state, state, "state", exact=True)
            return {"result": _shapes.pack(*answer)._asdict(), "state": _shapes.pack(*left)._asdict()}
        except (TypeError, ValueError) as e:
            text = f"the state or result of {action} cannot be stored as it is, so the state is as before: {e}"
            raise _Failure(USER_EXCEPTION, text) from None


class Host:
    """The classes of one registration."""

    def __init__(self, code: bytes) -> None:
        _python_version.check()
        self._code = pickle.loads(code)  # it keeps the subclasses that came with them
        self._classes = {cls.__name__: _Class(cls) for cls in self._code()}

    def run(
        self,
        system: str,
        name: str,
        action: str,
        state: bytes,
        state_notes: bytes,
        payload: bytes,
        payload_notes: bytes,
        whole: bool,
        message: str = "",
        callers: Sequence[str] = (),
    ) -> dict[str, Any]:
        """One turn; with ``whole`` the payload is the only argument.

        ``message`` is the same in all attempts of a stored message or a call with a key. ``callers`` wait for the turn.
        """
        of, turn = self._classes[system], _calls.Turn((system, name), [*callers, f"{system}/{name}"])
        token = _calls.turn.set(turn)
        try:
            actor = of.cls()
            actor._address, actor.state = turn.address, of.load(Encoded(state, state_notes))
            with _idempotency.Scope(message and f"{system}/{name} {message}") as scope:
                result = of.call(actor, action, Encoded(payload, payload_notes), whole)
            outcome = {"checkpoint": actor._checkpoint, "effects": turn.effects, "changed": scope.changed}
            return {**of.encode(action, result, actor.state), **outcome}
        except _Failure as e:
            code, text = e.args
        except (Exception, SystemExit) as e:
            code, text = USER_EXCEPTION, f"{action} raised {type(e).__name__}: {e}\n\n{traceback.format_exc()}"
        finally:
            _calls.turn.reset(token)
        return {"code": code, "error": text[:_MAX_TEXT].encode(errors="replace").decode()}
