"""Idempotency keys for the requests of an actor's method or a task's step, so that a retry repeats no effect."""

from __future__ import annotations

import hashlib
import threading
import time
from typing import Any, Callable

from yr._base import context, edition
from yr._base.context import in_thread, message as entered

USAGE = 4008
step_scope: Callable[[], Scope | None] | None = None  # set in a process that runs tasks
thread_check: Callable[[], object] | None = None  # set in a process that runs actors


class _EqualRequests:
    """What the equal requests of one attempt have returned, and to whom."""

    def __init__(self) -> None:
        self.callers: set[object] = set()
        self.results: set[int] = set()  # hashes
        self.changed = False  # a retry gets a stored result


class Scope:
    """A block that runs for a message whose name is the same in all its attempts. Without a name there are no keys."""

    def __init__(self, message: str, digest: Callable[[str, Any, float], bytes]) -> None:
        self.message, self.begun = message, time.time()
        self.digest = digest  # of a request, without readings of the clock
        self.counts: dict[bytes, int] = {}  # of equal requests
        self.equals: dict[bytes, _EqualRequests] = {}  # by digest; only in an actor's method
        self.unanswered: dict[str, bytes] = {}  # the digest of each key, until ``may_be_swapped`` has its result
        self.changed = False  # a request has changed another actor or a task
        self.has_ended = False
        self.lock = threading.Lock()  # protects ``counts`` and ``equals``

    def __enter__(self) -> Scope:
        self._token = entered.set(self if self.message else None)
        return self

    def __exit__(self, *_: object) -> None:
        self.has_ended = True
        entered.reset(self._token)


def _current() -> Scope | None:
    scope: Scope | None = entered.get(step_scope() if step_scope else None)
    if scope and in_thread.get() and (scope.has_ended or context.foreign_items.get()):
        return None  # the thread may serve other messages now
    return scope


def check_caller(error: Callable[..., Exception]) -> None:
    """Before a request: raise if the calling thread or process of an actor's worker may not send one."""
    if thread_check:
        thread_check()
    elif context.is_below_actors:
        refuse_process(error)


def refuse_process(error: Callable[..., Exception]) -> None:
    """Raise or report that a descendant of an actor's worker sends a request."""
    text = (
        "this child process of an actor calls an actor or a task, but belongs to no running method, so a retry could"
        " repeat its effect. Return the result to the method and make the call there, or start the process in a task"
    )
    if edition.has(edition.Rule.ACTOR_THREADS):
        raise error(USAGE, message=text)
    edition.notice(edition.Rule.ACTOR_THREADS, text)


def is_active() -> bool:
    """Return whether ``next_key`` returns keys."""
    return _current() is not None


def has_rules() -> bool:
    """Return whether the calling code's requests get keys, or ``check_caller`` may object to them."""
    return bool(thread_check) or context.is_below_actors or is_active()


def note_change() -> None:
    """Have the method count as one that changed something, so that a call with its key does not run again."""
    if scope := _current():
        scope.changed = True


def next_key(*request: Any) -> str | None:
    """hot: the key of a request, from its message, its arguments, and the number of equal requests before it."""
    if (scope := _current()) is None:
        return None
    digest = scope.digest(scope.message, request, scope.begun)
    if in_thread.get():
        # All threads share one count, because each attempt may divide the work among them in another way.
        digest += b" in a thread"
    with scope.lock:
        scope.counts[digest] = count = scope.counts.get(digest, 0) + 1
    key = "actor-" + hashlib.sha256(ascii((scope.message, digest, count)).encode()).hexdigest()[:32]
    if context.turn.get():
        scope.unanswered[key] = digest
    return key


def may_be_swapped(key: str | None, what: str, result: Any, changed: bool = True, caller: object = None) -> str:
    """Note the result of a request. Return the text of an error if a retry could give it to another thread.

    Equal requests get their keys in the order of their arrival, which differs between attempts if they have several
    callers. That is harmless if their results are equal, or if none is stored.
    """
    scope: Scope | None = entered.get(None)
    if not (scope and key and (digest := scope.unanswered.pop(key, None))):
        return ""
    with scope.lock:
        equals = scope.equals.setdefault(digest, _EqualRequests())
        equals.callers.add(caller or context.caller())
        equals.results.add(hash(repr(result)))
        equals.changed |= changed
        if not equals.changed or len(equals.callers) == 1 or len(equals.results) == 1:
            return ""
    text = (
        f"{what} has run, but another thread, job or asyncio task of this method has made an equal request with another"
        " result, and a retry could swap the results. Give each request its own key, or arguments that differ"
    )
    if edition.has(edition.Rule.EQUAL_CALLS):
        return text
    edition.notice(edition.Rule.EQUAL_CALLS, text)
    return ""
