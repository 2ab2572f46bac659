"""Virtual actors: a name, a state that stays, and one call at a time. docs/actors.md tells more.

    from yr import actors

    @dataclass
    class Balance:
        cents: int = 0

    class Account(actors.Actor[Balance]):
        def deposit(self, cents: int) -> int:
            self.state.cents += cents
            return self.state.cents

    yr.init()
    actors.register(Account)
    Account.named("ada").deposit(500)

An actor is there whenever it is called, also after the program that registered its class has ended.
"""

from __future__ import annotations

from ._calls import after, call, publish, ref, tell, tell_stored
from ._classes import Actor, options, register, timer, topic
from ._dead import DeadLetter, dead_letters
from ._history import Revision, delete, history, restore
from ._node import ActorError

__all__ = [
    "Actor",
    "ActorError",
    "DeadLetter",
    "Revision",
    "after",
    "call",
    "dead_letters",
    "delete",
    "history",
    "options",
    "publish",
    "ref",
    "register",
    "restore",
    "tell",
    "tell_stored",
    "timer",
    "topic",
]
