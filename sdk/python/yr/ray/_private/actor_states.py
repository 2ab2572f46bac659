"""The states of actors, which Ray Data polls."""

from __future__ import annotations

import enum
import time

import yr
from yr.introspection import listing

_ENDED = ("exited", "evicted", "fatal", "schedule_failed")  # states of instances
_MAX_AGE_SECONDS = 0.25  # Ray Data asks for each actor's state in each round of its scheduler


class ActorState(enum.IntEnum):
    """The states of an actor, with their numbers in Ray's protocol."""

    PENDING_CREATION = 1
    ALIVE = 2
    RESTARTING = 3
    DEAD = 4

    @classmethod
    def of(cls, state: str, restarts: int) -> ActorState:
        """Convert the state of a listed instance."""
        if state in _ENDED:
            return cls.DEAD
        if state not in ("scheduling", "creating"):
            return cls.ALIVE
        return cls.RESTARTING if restarts else cls.PENDING_CREATION


_states: dict[str, ActorState] = {}  # by instance ID
_states_expire = 0.0


def actor_state(instance_id: str) -> ActorState:
    """Return a recent state of an actor.

    The node that created an instance lists it until it ends. That is usually this node, so a lost node delays nothing.
    """
    global _states, _states_expire
    states = _states
    # An actor that has answered a call must not appear to be pending.
    may_have_started = states.get(instance_id) in (None, ActorState.PENDING_CREATION)
    if may_have_started or time.monotonic() > _states_expire:
        states = {row["id"]: ActorState.of(row["state"], row["restarts"]) for row in listing("instances", local=True)}
        if instance_id not in states:
            states.update({one.id: ActorState.of(one.state, one.restarts) for one in yr.list_instances()})
        states.setdefault(instance_id, ActorState.DEAD)
        _states, _states_expire = states, time.monotonic() + _MAX_AGE_SECONDS
    return states[instance_id]
