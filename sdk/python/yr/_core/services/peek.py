"""A reference to a generator's next item, before that item has arrived."""

from __future__ import annotations

from typing import cast

from yr._core.process.references import Callback
from yr._core.protocol.wire import Failure
from yr._core.services.items import Items, item_id
from yr.err_type import ErrorCode
from yr.generator import ObjectRefGenerator
from yr.object_ref import ObjectRef

_NO_ITEM = Failure(ErrorCode.ERR_PARAM_INVALID.value, False, b"the generator has ended without another item")


def peek(generator: ObjectRefGenerator) -> ObjectRef:
    """Return the reference that ``next`` will return, without waiting. No other thread may take an item meanwhile.

    The node does not know the item until it is ready, so until then only this process can use the reference.
    If the call ends first, the item is an error.
    """
    items = cast(Items, generator._items)
    objects, index = items._session.objects, items._taken
    id = item_id(items.id, index)
    with objects.lock:  # The first count belongs to the reference that Items.file creates, earlier or later.
        objects.values.setdefault(id, None)
        objects.extra[id] = objects.extra.get(id, 0) + 1
        ref: ObjectRef = ObjectRef(id)

    def fail_if_missing() -> None:  # It also keeps the generator alive, because a dropped one receives nothing.
        outcome = objects.values.get(generator._id)
        items.file(index, outcome if isinstance(outcome, Failure) else _NO_ITEM, [])

    objects.add_watch([items.id], Callback(fail_if_missing))
    return ref
