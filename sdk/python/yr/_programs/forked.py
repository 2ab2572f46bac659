"""``yr.get`` in a forked child, such as a DataLoader's: it reads objects that its parent refers to.

The child has a session for that alone, opened by its first ``get``. It refers to an object only while it gets it or
has a view of it, so the parent's references decide how long objects live.
"""

from __future__ import annotations

import os
from typing import Any

from yr._core.process.references import Ending
from yr._core.services.runtime import Runtime, current, forked_from
from yr._core.transport.session import ROLE_DATA, ROLE_WORKER
from yr.object_ref import ObjectRef

_readers: dict[int, Runtime] = {}  # by pid; those of ancestors are never used, nor collected


def get(refs: list[ObjectRef], timeout: float | None, allow_partial: bool) -> list[Any]:
    """Do what ``Runtime.get`` does. References of a session that the child has opened itself are read through that."""
    own = current()
    if own is not None and (not isinstance(own, Runtime) or all(r._id in own.session.objects.values for r in refs)):
        return own.get(refs, timeout, allow_partial)
    if own is not None:
        own.catch_up()
    reader = _reader()
    held = []
    for ref in refs:
        reader.adopt(ref._id)
        held.append(Ending(reader.session.dropped, ref._id))
    return reader.get(refs, timeout, allow_partial)


def _reader() -> Runtime:
    reader = _readers.get(os.getpid())
    if reader is None:
        parent = forked_from[-1]
        token = "" if parent.role == ROLE_WORKER else parent.session.hello["token"]
        made = Runtime.connect(parent.session.path, role=ROLE_DATA, tenant=parent.tenant, token=token, command="fork")
        reader = _readers.setdefault(os.getpid(), made)
        if reader is not made:  # another thread was faster
            made.close()
    return reader


def _after_fork_in_child() -> None:
    for reader in _readers.values():
        if not reader.closed:
            reader.abandon()


os.register_at_fork(after_in_child=_after_fork_in_child)
