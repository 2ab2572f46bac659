"""The objects that this process refers to, and how many of its references are left.

``values`` is the one table: an identifier is in it as long as this process holds a reference, and
its entry says what is known: ``None`` while pending, then the value. A result whose entry is gone is
dropped where it is parsed, so that unread results cost nothing.

Dropping a reference must be possible in any thread at any moment, also inside a garbage collection
that interrupts one of our own critical sections. The death of an ``ObjectRef`` therefore only appends to
``dropped`` (atomic, takes no lock); the next flush turns what it finds there into RELEASE frames.
"""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Iterable
from types import MethodType
from typing import Any, Callable

from yr._base.origin import ours
from yr._base.switching import STEPS_NEED_NO_LOCK, RLock
from yr._core.process.unread import Unread
from yr._core.protocol.wire import Place

dropped: deque = deque()  # identifiers of references that died; process-wide, drained by the live session
drop = dropped.append
unviewed: deque = deque()  # likewise, of views of shared memory that died


_NOTHING: list = []


class _Foreign:
    """The entry of a reference that came from elsewhere and has not been asked for."""

    def __repr__(self) -> str:
        return "FOREIGN"


FOREIGN = _Foreign()


class _Away:
    """The entry of a value that is ready, and left memory since we were told where it lies."""

    def __repr__(self) -> str:
        return "AWAY"


AWAY = _Away()


def at_end(id: bytes) -> MethodType:
    """Return what an ``ObjectRef`` calls when it dies.

    No line of Python runs then: what a signal handler raises in a destructor reaches nobody.
    """
    return MethodType(drop, id)


class Ending:
    """Held by something, says that nothing refers to that any more; by ``__del__``, as an ``ObjectRef`` does."""

    __slots__ = ("__del__",)

    def __init__(self, queue: deque | None = None, id: bytes = b"") -> None:
        if queue is not None:
            self.__del__ = MethodType(queue.append, id)


class Nested(threading.local):
    """Where references note themselves while a value that may hold them is pickled or loaded in this thread."""

    ids: list | None = None
    stored = False  # the bytes go where the references in them do not count
    unawaited = False  # a reference was pickled whose class has awaited_when_nested = False
    table: Any = None  # the Objects that count the references which are loaded


nested = Nested()


class Local:
    """The entry of a value that was set in this process (``ObjectRef.set_data``)."""

    __slots__ = ("error", "value")

    def __init__(self, value: Any = None, error: BaseException | None = None) -> None:
        self.value = value
        self.error = error


class Waiter:
    """A sleeping thread: woken when all but ``missing`` of its identifiers are ready, or to take over reading."""

    __slots__ = ("_lock", "missing", "pending")

    def __init__(self, pending: Iterable = (), missing: int = 0) -> None:
        self.pending = set(pending)
        self.missing = missing
        self._lock = threading.Lock()
        self._lock.acquire()

    def notify(self, id: Any) -> None:
        """One of the identifiers became ready."""
        self.pending.discard(id)
        if len(self.pending) <= self.missing:
            self.wake()

    def wake(self) -> None:
        """End the sleep; harmless when nobody sleeps."""
        try:
            self._lock.release()
        except RuntimeError as e:
            if not ours(e):
                raise  # else it was awake already

    def sleep(self, timeout: float) -> None:
        """Sleep until woken, at most ``timeout`` seconds."""
        self._lock.acquire(timeout=timeout)


class Callback:
    """Calls a function once an identifier is ready, in the thread that reads; it must not block.

    If an exception comes in between it is called again.
    """

    __slots__ = ("_call", "_lock")

    def __init__(self, call: Callable[[], None]) -> None:
        self._call: Callable[[], None] | None = call
        self._lock = RLock()

    def notify(self, id: Any) -> None:
        """Run the callback, unless another thread does."""
        call = None
        try:
            with self._lock:
                # At once: it is this thread that calls.
                call = self._call
                self._call = None

            if call is not None:
                call()
        except BaseException:
            if call is not None:
                self._call = call
            raise


class Objects:
    """The table of one session. ``lock`` protects what more than one line changes, and is held for a step only.

    References die into the process-wide queues, which the session of ``yr.init`` drains. Any other session
    has no ``ObjectRef``, so it is ``separate`` and has queues of its own.
    """

    def __init__(self, separate: bool = False) -> None:
        self.dropped: deque = deque() if separate else dropped
        self.unviewed: deque = deque() if separate else unviewed
        self.retained: list = []  # identifiers of which the agent is to be told that we refer to them,
        self.gone: list = []  # and of those that nobody here refers to any more
        self.releases = 0  # how often it was told
        self.lent: dict = {}  # values of keys: id -> [place, views]; the agent counts a reference for each view
        self.values: dict = {}  # id -> None (pending) | FOREIGN | AWAY | bytes | Place | Failure | Local
        self.views: dict = {}  # id -> live views of its memory, as far as `unviewed` was read
        self.leaving: dict = {}  # id -> its place in an own slab, which we let go and were not told that it is free
        self._leaving_at: dict = {}  # the other way round
        self.extra: dict = {}  # id -> local references beyond the first
        self.watch: dict = {}  # id -> watchers
        self.news: list = []  # identifiers that became ready, of which their watchers are to be told
        self.contains: dict = {}  # id -> references inside its value, where there are any
        self.inline_puts: dict = {}  # id -> bytes held by the agent for an inline put
        self.inline_bytes = 0
        self.unread = Unread()
        self.lock = RLock()

    def adopt(self, id: bytes, ref: Any = None) -> None:
        """Count one more local reference, ``ref`` if that is new; of the first the agent must be told."""
        values, retained, end = self.values, self.retained, MethodType(drop, id)
        # At once: the first reference, as most of those in a large value are.
        if STEPS_NEED_NO_LOCK and ref is not None and id not in values:
            ref.__del__ = end
            values[id] = FOREIGN
            retained.append(id)
            return

        extra = self.extra
        with self.lock:
            # At once: it is counted, and will tell of its end.
            if ref is not None:
                ref.__del__ = end
            if id in values:
                extra[id] = extra[id] + 1 if id in extra else 1
            else:
                values[id] = FOREIGN
                retained.append(id)

    def open_view(self, id: bytes, place: Place | None, view: Ending, ref: Ending) -> bool:
        """Count a view of ``id`` and, like :meth:`adopt`, the reference that goes with it, until those two end.

        With ``place`` only if the object still lies there; else false: it has left memory.
        """
        values, views, extra, retained = self.values, self.views, self.extra, self.retained
        view_ends, ref_ends = MethodType(self.unviewed.append, id), MethodType(self.dropped.append, id)
        with self.lock:
            # At once: both are counted, and will tell of their end.
            if place is not None and (id not in values or values[id] is not place):
                return False
            view.__del__ = view_ends
            ref.__del__ = ref_ends
            views[id] = views[id] + 1 if id in views else 1
            if id in values:
                extra[id] = extra[id] + 1 if id in extra else 1
            else:
                values[id] = FOREIGN
                retained.append(id)
        return True

    def evict(self, ids: list, own: Callable[[Place], Any] = lambda place: False) -> list:
        """Forget where those of ``ids`` lie that nobody here has a view of, and return them.

        What lies in memory of our ``own`` is still there until we are told that it is free: a daemon
        that dies before it has moved it will want to know.
        """
        values, views, lent = self.values, self.views, self.lent
        self._end_views()
        agreed = []
        for id in ids:
            place = values.get(id)
            lies = isinstance(place, Place)
            ours = lies and bool(own(place))  # type: ignore[arg-type]
            with self.lock:
                # At once: nobody begins to look at it meanwhile.
                if id in views or id in lent:
                    continue
                if lies and id in values and values[id] is place:
                    values[id] = AWAY
                    if ours:
                        self.leaving[id] = place
                        self._leaving_at[place] = id
                agreed.append(id)
        return agreed

    def freed(self, places: list) -> None:
        """The agent says that these places in own slabs are free: what lay there has left, or is gone."""
        leaving, leaving_at = self.leaving, self._leaving_at
        if leaving_at:
            for place in places:
                with self.lock:
                    # At once: it does not lie there any more.
                    if place in leaving_at:
                        id = leaving_at[place]
                        del leaving_at[place]
                        if id in leaving and leaving[id] == place:
                            del leaving[id]

    def _end_views(self) -> None:
        unviewed, views = self.unviewed, self.views
        while unviewed:
            with self.lock:
                # At once: the view is counted no more.
                if unviewed:
                    id = unviewed[0]
                    del unviewed[0]
                    if id in views:
                        if views[id] > 1:
                            views[id] = views[id] - 1
                        else:
                            del views[id]

    def pin(self, ids: list, known: list) -> None:
        """Count one more local reference to each of ``ids`` that is known here, and append those to ``known``."""
        values, extra = self.values, self.extra
        for id in ids:
            with self.lock:
                # At once: it is counted.
                if id in values:
                    extra[id] = extra[id] + 1 if id in extra else 1
                    known.append(id)

    def made(
        self, id: bytes, value: Any, out: list, frame: bytes, inline: int, contains: Any = (), held: Any = _NOTHING
    ) -> None:
        """Note a value that was made here, and queue the frame that tells of it.

        ``inline``: the bytes that the agent must hold for it. ``held`` has its place, which is the agent's from now on.
        """
        with self.lock:
            # At once: it is there, here and for the agent.
            if inline:
                self.inline_bytes += inline
                self.inline_puts[id] = inline
            if contains:
                self.contains[id] = contains
            self.values[id] = value
            if held:
                del held[0]
            out.append(frame)

    def lend(self, id: bytes, place: Place) -> None:
        """An answer brought the place of a key's value, and a reference: its view drops that by ``dropped``."""
        lent, first = self.lent, [place, 1]
        with self.lock:
            # At once: it is counted.
            if id in lent:
                lent[id][1] += 1
            else:
                lent[id] = first

    def take_dropped(self) -> list:
        """Forget the identifiers whose last local reference is gone; return the list that has them until they are sent.

        One that was lent is there once for each of its views.
        """
        values, extra, puts, contains = self.values, self.extra, self.inline_puts, self.contains
        dropped, lent, gone, lock = self.dropped, self.lent, self.gone, self.lock
        if self.unviewed:
            self._end_views()
        last = [None]
        while dropped:
            last[0] = None  # this may run a destructor
            # At once: the only reference to a small result is gone, as mostly.
            if STEPS_NEED_NO_LOCK and dropped:
                id = dropped[0]
                if id in values and id not in extra and id not in puts and id not in contains:
                    last[0] = values[id]
                    del dropped[0], values[id]
                    gone.append(id)
                    continue

            with lock:
                # At once: one reference less.
                if dropped:
                    id = dropped[0]
                    del dropped[0]
                    if extra and id in extra:
                        if extra[id] > 1:
                            extra[id] = extra[id] - 1
                        else:
                            del extra[id]
                    elif id in values:
                        last[0] = values[id]
                        del values[id]
                        if puts and id in puts:
                            self.inline_bytes -= puts[id]
                            del puts[id]
                        if contains and id in contains:
                            del contains[id]
                        gone.append(id)
                    elif id in lent:
                        if lent[id][1] > 1:
                            lent[id][1] -= 1
                        else:
                            del lent[id]
                        gone.append(id)
        return gone

    def set(self, id: Any, value: Any) -> None:
        """Record what an awaited identifier turned out to be, if anybody still wants to know."""
        values, watch, news = self.values, self.watch, self.news
        with self.lock:
            # At once: it is there, and so is the news.
            if id in values:
                values[id] = value
                if id in watch:
                    news.append(id)

        if news:
            self.tell()

    def tell(self) -> None:
        """Tell the watchers of what became ready. What an exception interrupts is told again."""
        news, watch = self.news, self.watch
        while first := news[:1]:  # another thread may take it
            id = first[0]
            for watcher in tuple(watch.get(id, ())):
                watcher.notify(id)
            with self.lock:
                # At once: they know.
                if news and news[0] is id:
                    del news[0]
                    if id in watch:
                        del watch[id]

    def is_ready(self, id: Any) -> bool:
        """Say whether a value or an error is known. Unknown identifiers count as ready: they fail."""
        v = self.values.get(id, self)
        return v is not None and v is not FOREIGN

    def add_watch(self, ids: Iterable, watcher: Any) -> None:
        """Have ``watcher`` told of each of ``ids``, also of those that are ready by now."""
        ids, watch = list(ids), self.watch
        for id in ids:
            watch.setdefault(id, []).append(watcher)
            if self.is_ready(id):
                watcher.notify(id)

    def remove_watch(self, watcher: Waiter) -> None:
        """Forget ``watcher``."""
        watch = self.watch
        for id in list(watcher.pending):  # without a GIL, list() locks the set and tuple() does not
            watchers = watch.get(id)
            if watchers and watcher in watchers:
                watchers.remove(watcher)
                with self.lock:
                    # At once: nobody else came.
                    if id in watch and not watch[id]:
                        del watch[id]
