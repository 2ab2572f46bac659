"""What node pools can add to the cluster, for sizes and timeouts that the user has left open."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable
from typing import Any, TypeVar

from yr.exception import YRTimeoutError
from yr.object_ref import DefaultTimeout, notice_timeout
from yr.runtime_holder import global_runtime

T = TypeVar("T")

LABEL = "yr.pool"  # of the nodes of pools
_REQUEST_TIMEOUT = 10.0  # seconds
_LONGEST_BOOT = 3600.0  # seconds; in a busy cluster, some machine may always be starting for other work


def offers() -> list[dict[str, Any]]:
    """Return each pool's ``yr.PoolOffer``. Local mode and nodes before version 0.4 have none."""
    from yr._core.transport import http  # its imports cost more than the rest of this package

    with contextlib.suppress(RuntimeError, TimeoutError, http.DaemonSilent):
        return http.items(global_runtime.get_runtime().session.path, "/yr/v1/pools/offers", _REQUEST_TIMEOUT)
    return []


def outlast_boot(timeout: Any, error: YRTimeoutError, read: Callable[..., T], refs: Any, allow_partial: bool) -> T:
    """Continue a read that has timed out, until a default timeout has passed since a machine was last starting."""
    began = time.monotonic()
    while isinstance(timeout, DefaultTimeout) and time.monotonic() - began < _LONGEST_BOOT:
        ages = [pool["starting_seconds_ago"] for pool in offers() if "starting_seconds_ago" in pool]
        left = timeout - min(ages, default=timeout)
        if left <= 0:
            break
        deadline = time.monotonic() + left
        try:
            return read(refs, left, allow_partial)
        except YRTimeoutError:
            if time.monotonic() < deadline:  # the call itself has failed with this error
                raise
    notice_timeout(timeout, error)
    raise error
