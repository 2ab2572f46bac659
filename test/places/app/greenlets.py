"""A program with gevent's patches: greenlets.py WAY NAME."""

from __future__ import annotations

import sys

from gevent import monkey

way, name = sys.argv[1:]
if way == "gevent-late":  # the SDK has taken Python's own functions
    import hosts
monkey.patch_all()

import json  # noqa: E402

import behaviors  # noqa: E402
import gevent  # noqa: E402
import hosts  # noqa: E402
import places  # noqa: E402


def in_greenlets(name: str) -> places.Outcomes:
    """One more greenlet waits for a key during all of this, so a wait that stops the others hangs."""
    keys = behaviors.client()
    waiting = gevent.spawn(keys.get, [f"{name}-ended"], sub_timeout_ms=1000 * behaviors.TIMEOUT)
    copies = [gevent.spawn(behaviors.run, name) for _ in range(2 * places.COPIES)]
    outcomes = [copy.get() for copy in copies]
    keys.set(f"{name}-ended", "yes")
    assert waiting.get() == [b"yes"]
    return outcomes


if __name__ == "__main__":
    hosts.connect()
    forks = way == "gevent-fork"
    print(json.dumps(places.in_children("fork", in_greenlets, True, name) if forks else in_greenlets(name)))
