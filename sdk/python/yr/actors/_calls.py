"""References to actors, and the ways to send them something."""

from __future__ import annotations

import functools
import inspect
import json
import sys
import threading
from contextvars import ContextVar, copy_context
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Callable, NamedTuple

from yr._base import context, edition as _edition, idempotency as _idempotency, units as _units
from yr._programs import release as _release

from . import _encoding, _hints, _node
from ._dump import Note, gather
from ._load import Tolerant
from ._parameters import parameters_of

if TYPE_CHECKING:
    from typing_extensions import ParamSpec

    P = ParamSpec("P")


class Effects:
    """The messages that a method and its threads have sent. They are stored with the state if the method returns."""

    def __init__(self) -> None:
        self.held: list[dict[str, Any]] = []
        self.is_closed = False  # the method has ended
        self.read_queues: set[tuple[int, int]] = set()  # IDs of a thread, and of a queue from which it has taken items
        self._lock = threading.Lock()

    def hold(self, effect: dict[str, Any]) -> bool:
        """Add a message. Return false if the method has ended, and the edition lets the caller send it instead."""
        with self._lock:
            if not self.is_closed:
                self.held.append(effect)
                return True
        _refuse_thread()
        return False

    def close(self) -> None:
        """Accept no further message."""
        with self._lock:
            self.is_closed = True


@dataclass
class RunningCall:
    """The running call of an actor's method, as one of its threads sees it."""

    address: tuple[str, str]
    chain: list[str]  # the actors that wait for each other, with this one last
    effects: Effects
    is_awaited: bool = True  # the method cannot end before this thread's code

    def waiting_actors(self, callee: tuple[str, str]) -> list[str]:
        """Return the actors that count as waiting for a call from this thread."""
        if self.is_awaited or _edition.has(_edition.Rule.THREAD_CIRCLES):
            return self.chain
        if "/".join(callee) in self.chain:
            text = f"a thread of actor {self.chain[-1]} calls {'/'.join(callee)}, which is busy until the method ends"
            _edition.notice(_edition.Rule.THREAD_CIRCLES, f"{text}; use actors.tell")
        return []


running_call: ContextVar[RunningCall | None] = context.turn


def current_call() -> RunningCall | None:
    """hot: return the call that the calling thread belongs to. In an actor's worker, every thread needs one."""
    running = running_call.get()
    if running is not None and not running.effects.is_closed and not context.foreign_items.get():
        return running
    if running is not None or context.hosts_actors:
        _refuse_thread()
    elif context.is_below_actors:
        _idempotency.refuse_process(_node.ActorError)
    return None


def _refuse_thread() -> None:
    running = running_call.get()
    if running and not running.effects.is_closed:
        why = (
            "has taken an item that another method has put into a queue, so its effect would count for the wrong"
            " method. Submit the work to a shared ThreadPoolExecutor instead"
        )
    else:
        why = (
            "belongs to no running method of an actor, so a retry could repeat its effect. Wait for the thread in the"
            " method that starts it, submit the work to a ThreadPoolExecutor, or use actors.tell or a task for work in"
            " the background"
        )
    text = f"thread {threading.current_thread().name!r} calls an actor or a task, but {why}"
    if _edition.has(_edition.Rule.ACTOR_THREADS):
        raise _node.ActorError(_node.USAGE, message=text)
    _edition.notice(_edition.Rule.ACTOR_THREADS, text)


class Reference:
    """An actor's address. Its attributes are the actor's methods, so its own begin with an underscore."""

    def __init__(self, system: str, name: str, cls: type | None = None) -> None:
        if not isinstance(system, str) or not isinstance(name, str):
            raise TypeError(f"the name of an actor is text, not {system!r:.60} and {name!r:.60}")
        self._address, self._cls = (system, name), cls

    def __getattr__(self, action: str) -> Method:
        if action.startswith("_"):
            raise AttributeError(action)
        function = getattr(self._cls, action, None)
        if self._cls is not None and not inspect.isfunction(function):
            raise AttributeError(f"{self._cls.__name__} has no method {action!r}; a reference has only methods")
        if _node.local and self._cls is not None:
            _node.local.discover(self._cls)
        return Method(self._address, action, function)

    def __repr__(self) -> str:
        return "<actor {}/{}>".format(*self._address)


@dataclass
class Method:
    """A method of one actor."""

    address: tuple[str, str]
    action: str
    function: Callable[..., Any] | None
    key: str | None = None

    def options(self, *, key: str) -> Method:
        """The same method with a key: ``ada.deposit.options(key="order-7")(5)`` changes the actor at most once.

        Keys belong to one actor. With another method, a key that is in use fails with 1001.
        """
        if not isinstance(key, str) or not key:
            raise ValueError(f"the key of a call is text, and not empty: {key!r:.60}")
        return replace(self, key=key)

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self._result(Call(self.address, self.action, self._payload(args, kwargs)).send(self.key))

    async def aio(self, /, *args: Any, **kwargs: Any) -> Any:
        """Call without blocking the loop: ``await ada.deposit.aio(5)``. Cancelling does not take the call back."""
        return self._result(await Call(self.address, self.action, self._payload(args, kwargs)).send_async(self.key))

    def _annotations(self) -> dict[str, Any]:
        try:
            return _hints.hints(self.function) if self.function else {}
        except NameError:  # the class came to a worker without the names in its annotations
            return {}

    def _payload(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> _encoding.Payload:
        """Encode the arguments as a list or a dictionary, as the HTTP API takes them."""
        given: Any = args or kwargs
        if not given:
            return _encoding.Payload(b"{}")
        parameters = parameters_of(self.function)
        if args and kwargs:
            if self.function is None:
                raise TypeError("without the actor's class, give arguments either all by position or all by name")
            parameters.signature.bind(None, *args, **kwargs)
            given = {**dict(zip(list(parameters.signature.parameters)[1:], args)), **kwargs}
        hints = self._annotations()
        parts = {
            str(at): _encoding.dump(hints.get(name, Any), given[at], name, sent=True)
            for at, name in parameters.names(given).items()
        }
        plain, note = gather(parts)
        return _encoding.payload(given, plain if isinstance(given, dict) else list(plain.values()), note)

    def _result(self, reply: Reply) -> Any:
        if self.function is None:
            return reply.plain
        try:
            hint = self._annotations().get("return", Any)
            return Tolerant().load(hint, reply.plain, reply.note, f"the result of {self.action}")
        except ValueError as e:
            raise _node.ActorError(_node.DESERIALIZATION, message=f"{e}; the method has run") from None


class Reply(NamedTuple):
    """The reply to a call. ``changed``: the call, or the first with its key, changed the state or sent a message."""

    plain: Any
    note: Note
    changed: bool

    def _yr_shown(self) -> Any:
        return self.plain


@dataclass
class Call:
    """An encoded call. Every call that waits for a reply goes through ``send``."""

    address: tuple[str, str]
    action: str
    payload: _encoding.Payload | None
    parent: str = ""

    def send(self, key: str | None, caller: object = None) -> Reply:
        """Send the call and wait. With a key, the reply to a call that changed something is stored for retries."""
        running = current_call()
        chain = None if running is None else running.waiting_actors(self.address)
        if chain and chain[-1] == "/".join(self.address):
            advice = f"write self.{self.action}(), or use actors.tell"
            raise _node.ActorError(
                _node.USAGE, message=f"actor {'/'.join(self.address)} would wait for itself; {advice}"
            )
        if chain and (own := "/".join(self.address)) in chain:
            circle = " -> ".join([*chain[chain.index(own) :], own])
            text = (
                f"actors wait for each other in a circle: {circle}; {self.action} did not run. Use actors.tell for it"
            )
            raise _node.ActorError(_node.USAGE, message=text)
        if not key and _idempotency.is_active():
            key = _idempotency.next_key(self.address, self.action, self.payload and self.payload.plain())
        name, shown = f"{self.address[0]}.{self.action}", (self.address[1], self.payload)
        try:
            sent = _as_step(name, shown, key, lambda key: (reply := self._request(key, chain), reply.changed))
        except _node.ActorError as e:
            if running and e.code == _node.USER_EXCEPTION:
                _check_result(key, name, Reply(type(e), {}, False), caller)
            raise
        response = Reply(*sent)
        if response.changed:
            _idempotency.note_change()
        if running:
            _check_result(key, name, response, caller)
        return response

    def _request(self, key: str | None, chain: list[str] | None) -> Reply:
        body = None if self.payload is None else self.payload.body()
        query = {
            "parent": self.parent,
            "key": key,
            "callers": chain is not None and json.dumps(chain),
        }
        response = _node.actor_request(
            "POST", (*self.address, self.action), body, noted=1, **{k: v for k, v in query.items() if v}
        )
        if isinstance(response, dict) and response.get("@type") == "yr.Noted":
            return Reply(response["value"], response.get("notes", {}), response["changed"])
        return Reply(response, {}, True)  # a node of early 0.1.0 sends only the value

    async def send_async(self, key: str | None) -> Reply:
        """Run ``send`` in a thread."""
        import asyncio

        loop = asyncio.get_running_loop()
        return await loop.run_in_executor(_node.threads.get(), copy_context().run, self.send, key, context.caller())


def _check_result(key: str | None, name: str, reply: Reply, caller: object) -> None:
    if text := _idempotency.may_be_swapped(key, f"the call of {name}", reply.plain, reply.changed, caller):
        raise _node.ActorError(_node.USAGE, message=text)


def _as_step(name: str, shown: tuple[str, _encoding.Payload | None], key: str | None, send: Callable[..., Any]) -> Any:
    """Send a request. In a task it is a step, whose idempotency key prevents duplicates."""
    if "yr._workloads.tasks.steps.attempt" not in sys.modules:
        return send(key)[0]
    return _tasks_module().as_step(name, shown, key, send)


@functools.cache
def _tasks_module() -> Any:
    """An import statement would take some microseconds in each call."""
    from . import _tasks

    return _tasks


def _single(value: Any, where: str) -> _encoding.Payload:
    return _encoding.payload(value, *_encoding.dump(Any, value, where, sent=True))


def ref(system: str, name: str) -> Any:
    """A reference for a program that lacks the class: ``ref("Account", "ada").deposit(5)``. Results are plain data."""
    return Reference(_release.system(system), name)


def call(system: str, name: str, action: str, payload: Any = None, *, parent: str = "", key: str | None = None) -> Any:
    """Call any actor, also one of a Spawn SDK, with one value as its JSON. ``parent`` spawns an unknown one."""
    encoded = None if payload is None else _single(payload, "the payload")
    return Call((_release.system(system), name), action, encoded, parent).send(key).plain


def tell(method: Callable[P, Any], /, *args: P.args, **kwargs: P.kwargs) -> None:
    """Call without waiting, or start a task: ``tell(account.deposit, 5)``.

    What an actor's method tells is stored in one commit with its state. From elsewhere, see ``tell_stored``.
    """
    _send(method, args, kwargs, {"async": 1})


def tell_stored(method: Callable[P, Any], /, *args: P.args, **kwargs: P.kwargs) -> None:
    """Like ``tell``, but the message is on disk when this returns, and stays until it has succeeded."""
    _send(method, args, kwargs, {"stored": 1})


def after(seconds: float | timedelta, method: Callable[P, Any], /, *args: P.args, **kwargs: P.kwargs) -> None:
    """Call later: ``after(3600, account.remind)``. The message is stored, and outlives restarts."""
    delay = _units.seconds(seconds)
    if not 0 <= delay <= 1e9:
        raise ValueError(f"a delay is 0 to 1e9 seconds, not {seconds!r}")
    _send(method, args, kwargs, {"delay": float(delay)})


def _send(method: Any, args: tuple[Any, ...], kwargs: dict[str, Any], how: dict[str, Any]) -> None:
    if inspect.ismethod(method) and hasattr(method.__self__, "_address"):  # self.method
        method = Method(address(method.__self__), method.__name__, method.__func__)
    if not isinstance(method, Method):
        _start(method, args, kwargs, how.get("delay"))
        return
    payload, running = method._payload(args, kwargs), current_call()
    system, name = method.address
    addressed = {"system": system, "name": name, "action": method.action, "key": method.key or ""}
    if running is None or not running.effects.hold({**addressed, "payload": payload._asdict(), **how}):

        def send(key: str | None) -> tuple[Any, bool]:
            return _node.actor_request(
                "POST", (system, name, method.action), payload.body(), key=key or "", **how
            ), True

        key = method.key
        if not key and _idempotency.is_active():
            key = _idempotency.next_key("tell", method.address, method.action, payload.plain())
        _as_step(f"tell {system}.{method.action}", (name, payload), key, send)


def _start(task: Any, args: tuple[Any, ...], kwargs: dict[str, Any], delay: float | None) -> None:
    from . import _tasks

    if not isinstance(task, _tasks.Task):
        advice = "write it uncalled, as in tell(account.deposit, 5)"
        raise TypeError(f"{task!r:.60} is no method of an actor, and no task; {advice}")
    task, running = task.options(delay=delay), current_call()
    if running is not None:
        name, request = _tasks.request(task, args, kwargs)
        if running.effects.hold({"task": name, "payload": {"data": request}}):
            return
    task.start(*args, **kwargs)


def publish(topic: str, value: Any) -> None:
    """Send a value to every actor that subscribes to a topic. It is stored until each subscriber has handled it.

    While the stream ``actors:TOPIC`` has a consumer, it gets the bytes of the topic's messages too, at most once. Over
    HTTP, a second message with the same key is dropped for 7 days.
    """
    topic = _node.qualified(topic)
    payload, running = _single(value, "the value"), current_call()
    if running is None or not running.effects.hold({"topic": str(topic), "payload": payload._asdict()}):

        def send(key: str | None) -> tuple[Any, bool]:
            return _node.actor_request("POST", (), payload.body(), topic=topic, key=key or ""), True

        key = None
        if _idempotency.is_active():
            key = _idempotency.next_key("publish", str(topic), payload.plain())
        _as_step("publish", (topic, payload), key, send)


def address(actor: Any) -> tuple[str, str]:
    """System and name of a reference, or of ``self``."""
    found: tuple[str, str] | None = getattr(actor, "_address", None)
    if found is None:
        raise TypeError(f"{actor!r:.60} is no actor; write Class.named(name) or actors.ref(system, name)")
    return found
