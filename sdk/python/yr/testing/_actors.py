"""The actors of a simulator: states and stored messages in memory. Methods run in the host of real actors."""

from __future__ import annotations

import asyncio
import collections
import contextvars
import dataclasses
import datetime
import functools
import itertools
import json
import math
from typing import Any

import msgpack

from yr._base import idempotency as _idempotency
from yr._base.backoff import exponential
from yr._workloads.tasks.data import client
from yr.actors import _calls, _classes, _host, _node, _threads
from yr.actors._encoding import Encoded
from yr.exception import YRError

from ._scheduler import Scheduler
from ._worker import SimulatedWorker, on_behalf_of

Address = tuple[str, str]

_NOT_FOUND, _ATTEMPTS, _FIRST_DELAY, _MAX_DELAY = 1003, 10, 0.1, 300.0
_NOTHING = Encoded(b"", b"")


class _Host(_host.Host):
    """A host that uses the test's own classes instead of unpickled copies."""

    def __init__(self) -> None:
        self._classes = {}
        _threads.install()
        _idempotency.thread_check = _calls.current_call


@dataclasses.dataclass
class _Message:
    to: Address
    action: str
    payload: Encoded
    key: str = ""
    single_argument: bool = False
    id: str = ""  # set for a stored message
    attempts: int = 0


class Actors:
    """Answers the requests of ``yr.actors`` in place of a node."""

    def __init__(self, scheduler: Scheduler, worker: SimulatedWorker) -> None:
        self._scheduler, self._worker, self._host = scheduler, worker, _Host()
        self._types: dict[str, dict[str, Any]] = {}
        self._states: dict[Address, Encoded] = {}  # of the actors that were called
        self._incarnations: dict[Address, object] = {}  # changes when an actor is deleted, which ends its timers
        self._busy: set[Address] = set()
        self._receipts: dict[tuple[Address, str], Any] = {}
        self._published: set[tuple[str, str]] = set()  # topics and idempotency keys
        self._queues: dict[Address, collections.deque[_Message]] = collections.defaultdict(collections.deque)
        self._dead: dict[str, tuple[_Message, dict[str, Any]]] = {}
        self._ids = map(str, itertools.count(1))
        self._hidden_keys: dict[str, bytes] = {}

    def read(self, name: str) -> bytes | None:
        """As ``Durable.read``."""
        return self._hidden_keys.get(name)

    def write(self, name: str, data: bytes, ttl: int) -> None:
        """As ``Durable.write``. The value does not expire."""
        self._hidden_keys[name] = data

    def register(self, classes: tuple[type, ...], described: list[dict[str, Any]]) -> None:
        """As ``actors.register``."""
        self._host._classes.update({cls.__name__: _host._Class(cls) for cls in classes})
        for one in described:
            had = self._types.get(one["name"], {}).get("timers", ())
            self._types[one["name"]] = one
            existing = [to for to in self._incarnations if to[0] == one["name"]]
            for to, action in itertools.product(existing, one["timers"]):
                if action not in had:
                    self._plan_tick(to, action)

    def discover(self, cls: type) -> None:
        """Register a class at its first use, since the code of an application does not call ``actors.register``."""
        if cls.__name__ not in self._types:
            self.register((cls,), [_classes.describe(cls, [])])

    def actor_request(self, method: str, names: tuple[str, ...], body: bytes | None, query: dict[str, Any]) -> Any:
        """Answer a request to ``/actors/NAMES``."""
        if not self._worker.current() and not self._busy:
            self._scheduler.settle()
        if method == "POST" and not names:
            return self._publish(query["topic"], _decode(body), query.get("key", ""))
        if method == "DELETE" and len(names) == 2:
            return self._delete((names[0], names[1]))
        if method != "POST":
            raise _unsupported("the history of a state")
        message = _Message((names[0], names[1]), names[2], _decode(body), query.get("key", ""))
        self._check(message)
        if "noted" in query:
            return self._call(message, json.loads(query.get("callers", "[]")))
        return self._store(message, query.get("delay", 0.0))

    def request(self, method: str, target: str, query: dict[str, Any]) -> Any:
        """Answer a request about dead letters."""
        self._scheduler.settle()
        if method == "GET":
            found = [one for _, one in self._dead.values() if all(query[n] in ("", one[n]) for n in ("system", "name"))]
            return {"items": found, "more": False}
        if (dead := self._dead.pop(query["id"], None)) and target.endswith("/retry"):
            self._enqueue(dataclasses.replace(dead[0], attempts=0))
        return None

    def _check(self, message: _Message) -> None:
        system = message.to[0]
        if system not in self._types:
            raise _node.ActorError(
                _NOT_FOUND, message=f"no class {system} is registered; call actors.register({system})"
            )
        if message.action not in (*self._types[system]["actions"], "get_state"):
            raise _node.ActorError(_node.PARAM_INVALID, message=f"{system} has no method {message.action!r}")

    def _call(self, message: _Message, callers: list[str]) -> Any:
        to = message.to
        while not self._enter(to):
            self._worker.wait(lambda: to not in self._busy, math.inf)
        try:
            return self._receipts.get((to, message.key)) or self._run(message, callers)
        finally:
            self._busy.discard(to)

    def _enter(self, to: Address) -> bool:
        with self._scheduler.lock:
            if to in self._busy:
                return False
            self._busy.add(to)
        if to not in self._incarnations:
            self._incarnations[to], self._states[to] = object(), _NOTHING
            for action in self._types[to[0]]["timers"]:
                self._plan_tick(to, action)
        return True

    def _run(self, message: _Message, callers: list[str]) -> Any:
        to, state, context = message.to, self._states[message.to], contextvars.Context()
        if message.action not in self._types[to[0]]["actions"]:
            return _noted(state, False)
        context.run(on_behalf_of.set, self._worker.current())
        origin = message.id or message.key
        outcome = context.run(
            _without_loop,
            self._host.run,
            *to,
            message.action,
            *state,
            *message.payload,
            message.single_argument,
            origin,
            callers,
        )
        if "code" in outcome:
            raise _node.ActorError(outcome["code"], message=f"actor {'/'.join(to)}: {outcome['error']}")
        self._states[to] = Encoded(**outcome["state"])
        for effect in outcome["effects"]:
            self._apply(effect)
        changed = outcome["changed"] or bool(outcome["effects"]) or self._states[to] != state
        response = _noted(Encoded(**outcome["result"]), changed)
        if message.key and response["changed"]:
            self._receipts[to, message.key] = response
        return response

    def _apply(self, effect: dict[str, Any]) -> None:
        if "task" in effect:
            client.post("", msgpack.unpackb(effect["payload"]["data"]))
        elif "topic" in effect:
            self._publish(effect["topic"], Encoded(**effect["payload"]))
        else:
            to = effect["system"], effect["name"]
            self._store(
                _Message(to, effect["action"], Encoded(**effect["payload"]), effect["key"]), effect.get("delay", 0)
            )

    def _publish(self, topic: str, value: Encoded, key: str = "") -> None:
        if key:
            if (topic, key) in self._published:
                return
            self._published.add((topic, key))
        for to in list(self._incarnations):
            for action in self._types[to[0]]["topics"].get(topic, ()):
                self._store(_Message(to, action, value, single_argument=True), 0)

    def _delete(self, to: Address) -> None:
        for table in (self._incarnations, self._states, self._queues):
            table.pop(to, None)

    def _plan_tick(self, to: Address, action: str) -> None:
        incarnation = self._incarnations[to]

        def tick() -> None:
            if self._incarnations.get(to) is incarnation and action in self._types[to[0]]["timers"]:
                self._store(_Message(to, action, _NOTHING), 0)
                self._plan_tick(to, action)

        self._scheduler.at(self._scheduler.now + self._types[to[0]]["timers"][action], tick)

    def _store(self, message: _Message, delay: float) -> None:
        message.id, queue = next(self._ids), self._queues[message.to]

        def arrive() -> None:
            if self._queues.get(message.to) is queue:  # or the actor was deleted
                self._enqueue(message)

        self._scheduler.at(self._scheduler.now + delay, arrive)

    def _enqueue(self, message: _Message) -> None:
        queue = self._queues[message.to]
        queue.append(message)
        if len(queue) == 1:
            self._deliver(message.to, queue)

    def _deliver(self, to: Address, queue: collections.deque[_Message]) -> None:
        """Run the stored messages of an actor in their order. One that fails holds up the others."""
        while queue and self._queues.get(to) is queue:
            message = queue[0]
            try:
                self._check(message)
                self._call(message, [])
            except YRError as e:
                message.attempts += 1
                if message.attempts < (self._types.get(to[0], {}).get("attempts") or _ATTEMPTS):
                    delay = exponential(_FIRST_DELAY, _MAX_DELAY, message.attempts - 1)
                    self._scheduler.at(self._scheduler.now + delay, functools.partial(self._deliver, to, queue))
                    return
                self._dead_letter(message, e)
            queue.popleft()

    def _dead_letter(self, message: _Message, error: YRError) -> None:
        time = datetime.datetime.fromtimestamp(self._scheduler.now, datetime.timezone.utc)
        shown = {"system": message.to[0], "name": message.to[1], "id": message.id, "action": message.action}
        self._dead[message.id] = (
            message,
            {
                **shown,
                "payload": json.loads(message.payload.data or "null"),
                "attempts": message.attempts,
                "time": time.replace(tzinfo=None).isoformat(),
                "code": error.code,
                "error": str(error),
            },
        )


def _without_loop(function: Any, *args: Any) -> Any:
    """Call as in another process: an async method may start a loop although the caller's runs."""
    loop = asyncio._get_running_loop()
    asyncio._set_running_loop(None)
    try:
        return function(*args)
    finally:
        asyncio._set_running_loop(loop)


def _decode(body: bytes | None) -> Encoded:
    value = json.loads(body or "null")
    if isinstance(value, dict) and value.get("@type") == "yr.Noted":
        return Encoded(json.dumps(value["value"]).encode(), json.dumps(value["notes"]).encode())
    return Encoded(body or b"", b"")


def _noted(value: Encoded, changed: bool) -> dict[str, Any]:
    return {"@type": "yr.Noted", "value": json.loads(value.data or "null"), "notes": value.note(), "changed": changed}


def _unsupported(what: str) -> _node.ActorError:
    return _node.ActorError(_node.USAGE, message=f"yr.testing does not simulate {what}; use a cluster")
