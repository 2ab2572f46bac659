"""The leases of unfinished uploads, by which a later writer finds the parts of a killed one.

A lease is a durable key. Its writer changes it to COMMITTING before the commit, and a collector to REVOKED before it
deletes parts. Both use a compare-and-set, so only one succeeds, whatever the clocks say.

The key must outlive its writer, so its time to live is decades. The part of it that has passed is the time since the
last renewal, by the cluster's clock.
"""

from __future__ import annotations

import contextlib
import json
import threading
import weakref
from typing import NamedTuple

from yr.datasystem.kv_client import KVClient
from yr.datasystem.object_client import WriteMode

from ._client import read

WRITING, COMMITTING, REVOKED = "writing", "committing", "revoked"
RENEW_SECONDS = 300.0
_TTL_SECONDS = 1_000_000_000


class State(NamedTuple):
    """The value of a lease."""

    phase: str
    replaces: str = ""  # the upload that the commit expects to be current, if any

    def encode(self) -> str:
        """Return the stored form."""
        return json.dumps(self._asdict())


class Lease:
    """A writer's or a collector's view of one lease. Failures are those of ``KVClient``."""

    def __init__(self, client: KVClient, key: str) -> None:
        self._client, self._key = client, key
        self.state: State | None = None  # as last read or written; None if the key did not exist
        self._stopped = threading.Event()

    def load(self) -> State | None:
        """Read the state."""
        [stored] = read(self._client, [self._key])
        self.state = None if stored is None else State(**json.loads(bytes(stored)))
        return self.state

    def idle_seconds(self) -> float:
        """Return the time since the last renewal or change."""
        return _TTL_SECONDS - (self._client.ttl(self._key) or _TTL_SECONDS)

    def change(self, state: State) -> bool:
        """Replace the state, unless another process has changed it."""
        expected, durable = self.state and self.state.encode(), WriteMode.WRITE_THROUGH_L2_CACHE
        changed = self._client.compare_and_set(self._key, expected, state.encode(), durable, _TTL_SECONDS)
        if changed:
            self.state = state
        return changed

    def acquire(self) -> None:
        """Create the lease, and renew it until it is ended or this object is garbage."""
        self.change(State(WRITING))
        weakref.finalize(self, self._stopped.set)
        arguments = self._client, self._key, self._stopped
        with contextlib.suppress(RuntimeError):  # a program that is exiting starts no threads
            threading.Thread(target=_renew, args=arguments, name="yr-lease", daemon=True).start()

    def end(self, cleaned_up: bool) -> None:
        """Stop renewing. ``cleaned_up`` says that no unused parts remain; otherwise the key stays for a collector."""
        self._stopped.set()
        if cleaned_up and self.state:
            with contextlib.suppress(RuntimeError):
                self._client.delete([self._key])


def _renew(client: KVClient, key: str, stopped: threading.Event) -> None:
    while not stopped.wait(RENEW_SECONDS):
        with contextlib.suppress(RuntimeError):  # the commit finds out whether the lease was lost
            client.expire([key], _TTL_SECONDS)
