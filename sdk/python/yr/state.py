"""``yr.save_state`` and ``yr.load_state``: what an instance is survives its process and its node.

    @yr.instance
    class Trainer:
        def step(self, batch):
            ...
            if self.steps % 100 == 0:
                yr.save_state()

An instance that is restarted (``InvokeOptions.recover_retry_times``) goes on from the state last saved.
"""

from __future__ import annotations

from typing import Any

from yr._core.services.durable import Unsaved
from yr._core.services.runtime import ROLE_WORKER
from yr.exception import remote_error
from yr.runtime_holder import global_runtime

__all__ = ["load_state", "save_state"]

DEFAULT_TIMEOUT = 30  # seconds
_WITHOUT_LIMIT = 24 * 3600


def save_state(timeout_sec: int = DEFAULT_TIMEOUT) -> None:
    """Save the whole instance whose method calls this, in the place of what it saved before.

    Everything that its attributes hold must be picklable, and have 64 GiB at most. A reference among them keeps
    its object only as long as the instance's process lives.

    The worker needs memory for the pickle. The timeout grows by a second for each 10 MB.

    Args:
        timeout_sec: above 0, or -1 for no limit.

    Raises:
        RuntimeError: called in a driver.
        TypeError: the timeout is no int, or an attribute cannot be pickled.
        YRRuntimeError: the cluster could not take it; (1001) it is too large, or the timeout is out of range.
    """
    state, timeout = _of_this_instance("save_state", "Failed to save state", timeout_sec)
    try:
        state.save(timeout)
    except Unsaved as e:
        raise remote_error(e.code, str(e).encode(), False, "Failed to save state") from None


def load_state(timeout_sec: int = DEFAULT_TIMEOUT) -> None:
    """Put the object that was saved last in the place of this instance. The next call meets it.

    The method that calls this goes on with the old object as ``self``.

    Args:
        timeout_sec: above 0, or -1 for no limit.

    Raises:
        RuntimeError: called in a driver.
        TypeError: the timeout is no int.
        YRRuntimeError: nothing was saved, or it cannot be read.
    """
    state, timeout = _of_this_instance("load_state", "Failed to load state", timeout_sec)
    try:
        state.load(timeout)
    except Unsaved as e:
        raise remote_error(e.code, str(e).encode(), False, "Failed to load state") from None


def _of_this_instance(function: str, prefix: str, timeout: Any) -> tuple[Any, float]:
    runtime = global_runtime.get_runtime()
    state = runtime.state
    if runtime.role != ROLE_WORKER:
        raise RuntimeError(f"{function} is only supported on cloud with posix api")
    if not isinstance(timeout, int):
        raise TypeError("an integer is required")
    if timeout <= 0 and timeout != -1:
        text = f"invalid timeout: {timeout}, please set it above 0, or to -1 for no limit"
        raise remote_error(1001, text.encode(), False, prefix)
    if state is None:
        text = f"yr.{function} was called in a function, which has no state; call it in a method of an instance"
        raise remote_error(4006, text.encode(), False, prefix)
    return state, _WITHOUT_LIMIT if timeout == -1 else timeout
