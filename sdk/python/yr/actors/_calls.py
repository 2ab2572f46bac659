"""References to actors, and the ways to send them something."""

from __future__ import annotations

import inspect
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Callable

from yr._core import deferred

from . import _node, _shapes

if TYPE_CHECKING:
    from typing_extensions import ParamSpec

    P = ParamSpec("P")


@dataclass
class Turn:
    """The action that runs, and what it has sent."""

    address: tuple[str, str]
    effects: list[dict[str, Any]] = field(default_factory=list)


turn: ContextVar[Turn | None] = ContextVar("yr_actor_turn", default=None)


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
        return Method(self._address, action, function)

    def __repr__(self) -> str:
        return "<actor {}/{}>".format(*self._address)


@dataclass
class Method:
    """A method of one actor."""

    address: tuple[str, str]
    action: str
    function: Callable[..., Any] | None

    def arguments(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        """A list or a dictionary, as HTTP has them."""
        if not (args and kwargs):
            return args or kwargs
        if self.function is None:
            raise TypeError("without the actor's class, give arguments either all by position or all by name")
        signature = deferred.signature(self.function)
        signature.bind(None, *args, **kwargs)
        return {**dict(zip(list(signature.parameters)[1:], args)), **kwargs}

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        result = call(*self.address, self.action, self.arguments(args, kwargs))
        try:
            hint = _shapes.hints(self.function).get("return", Any) if self.function else Any
            return _shapes.build(hint, result, f"the result of {self.action}")
        except NameError:  # the class came to a worker without the names in its annotations
            return result
        except ValueError as e:
            raise _node.ActorError(_node.DESERIALIZATION, message=f"{e}; the method has run") from None


def ref(system: str, name: str) -> Any:
    """A reference for a program that lacks the class: ``ref("Account", "ada").deposit(5)``. Results are plain data."""
    return Reference(system, name)


def call(system: str, name: str, action: str, payload: Any = None, *, parent: str = "") -> Any:
    """Call any actor, also one of a Spawn SDK, with one value as its JSON. ``parent`` spawns an unknown one."""
    running = turn.get()
    if running is not None and running.address == (system, name):
        text = f"actor {system}/{name} would wait for itself; write self.{action}(), or use actors.tell"
        raise _node.ActorError(_node.USAGE, message=text)
    return _node.ask(
        "POST", (system, name, action), None if payload is None else _shapes.encode(payload), parent=parent
    )


def tell(method: Callable[P, Any], /, *args: P.args, **kwargs: P.kwargs) -> None:
    """Call without waiting: ``tell(account.deposit, 5)``. An actor's messages leave when its method has succeeded."""
    _send(method, args, kwargs, {"async": 1})


def after(seconds: float, method: Callable[P, Any], /, *args: P.args, **kwargs: P.kwargs) -> None:
    """Call later: ``after(3600, account.remind)``. The message is stored, and outlives restarts."""
    if not 0 <= seconds <= 1e9:
        raise ValueError(f"a delay is 0 to 1e9 seconds, not {seconds!r}")
    _send(method, args, kwargs, {"delay": float(seconds)})


def _send(method: Any, args: tuple[Any, ...], kwargs: dict[str, Any], how: dict[str, Any]) -> None:
    if inspect.ismethod(method) and hasattr(method.__self__, "_address"):  # self.method
        method = Method(address(method.__self__), method.__name__, method.__func__)
    if not isinstance(method, Method):
        raise TypeError(f"{method!r:.60} is no method of an actor; write it uncalled, as in tell(account.deposit, 5)")
    payload, running = _shapes.encode(method.arguments(args, kwargs)), turn.get()
    system, name = method.address
    if running is None:
        _node.ask("POST", (system, name, method.action), payload, **how)
    else:
        running.effects.append({"system": system, "name": name, "action": method.action, "payload": payload, **how})


def publish(topic: str, value: Any) -> None:
    """Send a value to every actor that subscribes to a topic. It is stored until each has had it."""
    payload, running = _shapes.encode(value), turn.get()
    if running is None:
        _node.ask("POST", (), payload, topic=topic)
    else:
        running.effects.append({"topic": str(topic), "payload": payload})


def address(actor: Any) -> tuple[str, str]:
    """System and name of a reference, or of ``self``."""
    found: tuple[str, str] | None = getattr(actor, "_address", None)
    if found is None:
        raise TypeError(f"{actor!r:.60} is no actor; write Class.named(name) or actors.ref(system, name)")
    return found
