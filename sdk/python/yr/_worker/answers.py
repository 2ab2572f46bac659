"""How a worker answers: callers in Python get pickles, callers in other languages what those can read.

The arguments tell which caller it is: see "Values between languages" in pkg/wire/PROTOCOL.md.
"""

from __future__ import annotations

from typing import Any, Callable

from yr._core.encoding import portable, serialization
from yr._core.protocol import wire
from yr._core.protocol.wire import Place
from yr._core.services.runtime import Runtime
from yr.exception import describe_user_exception, pack_user_exception

_PORTABLE = bytes((serialization.PORTABLE,))


def _handles(found: Any) -> Any:
    """What makes handles of instances is loaded when the first one comes from another language."""
    if isinstance(found, dict) and "instanceID" in found:
        from yr._programs import foreign as _foreign

        return _foreign._handle_from_map(found)
    return found


portable.unpack_hooks.insert(0, _handles)


def is_portable(task: tuple, runtime: Runtime) -> bool:
    """hot: say whether the caller of a task speaks another language than Python."""
    data = task[4]
    if task[7] & wire.FLAG_ARGS_BLOB:
        data = task[5][-1]
        if isinstance(data, Place):
            data = runtime.peek(data)
    return data[:1] == _PORTABLE


def encoder(task: tuple, runtime: Runtime) -> Callable[[Any], Any]:
    """Return what serialises values for the caller of a task."""
    return serialization.encode_portable if is_portable(task, runtime) else runtime.encode_result


def user_exception(task: tuple, runtime: Runtime, e: BaseException) -> tuple[bool, bytes]:
    """Return what the caller of a task gets of an exception: ``(it is a Python object, its bytes)``."""
    try:
        if is_portable(task, runtime):
            return False, describe_user_exception(e).encode(errors="replace")
    except Exception:  # the arguments themselves are what is wrong
        pass
    return True, pack_user_exception(e)
