"""The instance that runs methods of actors for a node (workloads/actors/workers). It keeps nothing between them."""

from __future__ import annotations

import inspect
import json
import pickle
import traceback
from typing import Any

from yr._core import deferred

from . import _calls, _shapes
from ._classes import first_state, methods, state_of
from ._node import DESERIALIZATION, PARAM_INVALID, USER_EXCEPTION

_MAX_TEXT = 16_000  # characters of an error


class _Failure(Exception):
    """Its arguments are a code and a text."""


class _Class:
    def __init__(self, cls: Any) -> None:
        self.cls, self.state = cls, state_of(cls)
        self.methods = {name: (f, deferred.signature(f), _shapes.hints(f)) for name, f in methods(cls).items()}

    def load(self, stored: bytes) -> Any:
        if not stored:
            return first_state(self.state)
        try:
            try:
                return _shapes.build(self.state, json.loads(stored), "state")
            except ValueError:
                migrated = _shapes.encode(self.cls.migrate(json.loads(stored)))
                return _shapes.build(self.state, json.loads(migrated), "state")
        except Exception as e:
            advice = "It is kept: give the class a migrate method, register the former one, or restore a revision"
            raise _Failure(DESERIALIZATION, f"its state does not fit its class: {e}. {advice}") from None

    def call(self, actor: Any, action: str, payload: bytes, whole: bool) -> Any:
        function, signature, hints = self.methods[action]
        try:
            given = json.loads(payload) if payload else None if whole else []
            if whole or not isinstance(given, (list, dict)):
                given = [given]
            bound = signature.bind(actor, **given) if isinstance(given, dict) else signature.bind(actor, *given)
            for name, value in list(bound.arguments.items())[1:]:
                p = signature.parameters[name]
                if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD):
                    bound.arguments[name] = _shapes.build(hints.get(name, Any), value, name)
        except (TypeError, ValueError, RecursionError) as e:
            raise _Failure(PARAM_INVALID, f"the arguments do not fit {action}{signature}: {e}") from None
        result = function(*bound.args, **bound.kwargs)
        if inspect.iscoroutine(result):
            import asyncio

            return asyncio.run(result)
        return result


class Host:
    """The classes of one registration."""

    def __init__(self, code: bytes) -> None:
        self._classes = {cls.__name__: _Class(cls) for cls in pickle.loads(code)()}

    def run(self, system: str, name: str, action: str, state: bytes, payload: bytes, whole: bool) -> dict[str, Any]:
        """One turn; with ``whole`` the payload is the only argument."""
        of, turn = self._classes[system], _calls.Turn((system, name))
        token = _calls.turn.set(turn)
        try:
            actor = of.cls()
            actor._address, actor.state = turn.address, of.load(state)
            result = _shapes.encode(of.call(actor, action, payload, whole))
            left = _shapes.encode(actor.state)
            if left != state:
                _shapes.build(of.state, json.loads(left), "state")  # what is saved can be loaded
            return {"state": left, "result": result, "checkpoint": actor._checkpoint, "effects": turn.effects}
        except _Failure as e:
            code, text = e.args
        except (Exception, SystemExit) as e:
            code, text = USER_EXCEPTION, f"{action} raised {type(e).__name__}: {e}\n\n{traceback.format_exc()}"
        finally:
            _calls.turn.reset(token)
        return {"code": code, "error": text[:_MAX_TEXT].encode(errors="replace").decode()}
