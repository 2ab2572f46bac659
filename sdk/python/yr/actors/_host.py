"""The instance that runs actors' methods for a node (workloads/actors/workers). It keeps no state between calls."""

from __future__ import annotations

import inspect
import json
import pickle
import traceback
from collections.abc import Sequence
from typing import Any

from yr._base import (
    context,
    django as _django,
    idempotency as _idempotency,
    python_version as _python_version,
    records as _records,
)
from yr._programs import release as _release

from . import _calls, _encoding, _hints, _node, _threads
from ._classes import methods, state_of
from ._encoding import Encoded
from ._load import Tolerant, load
from ._node import DESERIALIZATION, PARAM_INVALID, USER_EXCEPTION
from ._parameters import parameters_of
from ._request_keys import RequestKeys
from ._state import State

_MAX_TEXT = 16_000  # characters of an error


class _Failure(Exception):
    """Its arguments are a code and a text."""


def _load_argument(hint: Any, plain: Any, note: dict[str, Any], name: str) -> Any:
    """An unknown field is of another release if the caller had a record. In plain JSON it is a mistake."""
    return (Tolerant().load if "renamed" in note else load)(hint, plain, note, name)


class _Class:
    def __init__(self, cls: Any) -> None:
        self.cls, self.state = cls, state_of(cls)
        self.methods = {name: (f, parameters_of(f), _hints.hints(f)) for name, f in methods(cls).items()}

    def load(self, stored: Encoded) -> State:
        try:
            return State(self.cls, self.state, stored)
        except Exception as e:
            advice = "It is kept: give the class a migrate method, register the former one, or restore a revision"
            raise _Failure(DESERIALIZATION, f"its state does not fit its class: {e}. {advice}") from None

    def call(self, actor: Any, action: str, payload: Encoded, single_argument: bool) -> Any:
        function, parameters, hints = self.methods[action]
        try:
            given, note = json.loads(payload.data) if payload.data else None if single_argument else [], payload.note()
            if single_argument or not isinstance(given, (list, dict)):
                given, note = [given], {"in": {"0": note}}
            parameters.check(given)
            notes = note.get("in", {})
            values = {
                at: _load_argument(hints.get(name, Any), given[at], notes.get(str(at), {}), name)
                for at, name in parameters.names(given).items()
            }
        except (TypeError, ValueError, AttributeError, RecursionError) as e:
            raise _Failure(PARAM_INVALID, f"the arguments do not fit {action}{parameters.signature}: {e}") from None
        result = function(actor, **values) if isinstance(given, dict) else function(actor, *values.values())
        if inspect.iscoroutine(result):
            import asyncio

            return asyncio.run(result)
        return result

    def encode(self, action: str, result: Any, actor: Any, state: State) -> dict[str, Any]:
        try:
            response = _encoding.dump(self.methods[action][2].get("return", Any), result, "the result", sent=True)
            left = state.encode(actor.state, rewrite=actor._checkpoint)
            return {"result": _encoding.pack(*response)._asdict(), "state": left._asdict()}
        except (TypeError, ValueError) as e:
            text = f"the state or result of {action} cannot be stored as it is, so the state is as before: {e}"
            raise _Failure(USER_EXCEPTION, text) from None


class Host:
    """The classes of one registration."""

    def __init__(self, code: bytes, entries: dict[str, str] | None = None) -> None:
        _python_version.check()
        _threads.install()
        if entries:
            self._classes = {system: _Class(_release.load(entry)) for system, entry in entries.items()}
        else:
            self._code = pickle.loads(code)  # keeps the subclasses that came with the classes alive
            self._classes = {cls.__name__: _Class(cls) for cls in self._code()}
        # These come last, because the imports above may send requests.
        _idempotency.thread_check = _calls.current_call
        if context.is_worker:
            context.host_actors()
            _node.runtime().hosts_workload = True

    def run(
        self,
        system: str,
        name: str,
        action: str,
        state: bytes,
        state_notes: bytes,
        payload: bytes,
        payload_notes: bytes,
        single_argument: bool,
        message: str = "",
        callers: Sequence[str] = (),
    ) -> dict[str, Any]:
        """Run one method call. With ``single_argument`` the payload is the only argument.

        ``message`` is the same in all attempts of a stored message or a call with a key. ``callers`` are the actors
        that wait for this call.
        """
        of, effects = self._classes[system], _calls.Effects()
        running_call = _calls.RunningCall((system, name), [*callers, f"{system}/{name}"], effects)
        context.in_thread.set(False)  # asgiref copies variables back from its threads, unless they are set here
        context.foreign_items.set(())
        token, slotted = _calls.running_call.set(running_call), _records.slotted.set({})
        try:
            _django.renew_connections()
            actor, loaded = of.cls(), of.load(Encoded(state, state_notes))
            actor._address, actor.state = running_call.address, loaded.value
            with _idempotency.Scope(message and f"{system}/{name} {message}", RequestKeys().digest) as scope:
                result = of.call(actor, action, Encoded(payload, payload_notes), single_argument)
            outcome = {"checkpoint": actor._checkpoint, "effects": effects.held, "changed": scope.changed}
            return {**of.encode(action, result, actor, loaded), **outcome}
        except _Failure as e:
            code, text = e.args
        except BaseException as e:
            if not _fails_only_its_call(e):
                raise
            code, text = USER_EXCEPTION, f"{action} raised {type(e).__name__}: {e}\n\n{traceback.format_exc()}"
        finally:
            effects.close()
            _calls.running_call.reset(token)
            _records.slotted.reset(slotted)
            _django.renew_connections()
        return {"code": code, "error": text[:_MAX_TEXT].encode(errors="replace").decode()}


def _fails_only_its_call(error: BaseException) -> bool:
    """Return whether a method's exception is its result. A simulator lets Ctrl-C and its own stops through."""
    if context.hosts_actors or isinstance(error, (Exception, SystemExit)):
        return True
    import asyncio  # it takes time to import

    return isinstance(error, asyncio.CancelledError)
