"""The runtime of this process: a worker has one all its life, a program from ``yr.init`` to ``yr.finalize``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from yr.exception import remote_error

if TYPE_CHECKING:
    from typing import Any, Callable, Protocol

    class ProcessRuntime(Protocol):
        """What references and the lower layers need of the runtime. ``services.runtime`` gives its whole type."""

        @property
        def session(self) -> Any:
            """The session with the node."""

        def get(self, refs: list[Any], timeout: float | None) -> list[Any]:
            """Return the values of references."""

        def wait(self, refs: list[Any], num: int, timeout: float | None) -> list[int]:
            """Return the positions of the first ``num`` references that are ready."""

        def is_ready(self, ref: Any) -> bool:
            """Return whether a reference has its outcome."""

        def adopt(self, id: bytes, ref: Any = None) -> None:
            """Count a reference that was made from an identifier."""

        def set_local(self, id: bytes, outcome: Any) -> None:
            """Give a reference an outcome in this process."""

        def when_ready(self, id: bytes, call: Callable[[], None]) -> None:
            """Call a function when an object is ready."""

        def when_freed(self, id: bytes, call: Callable[[], None]) -> None:
            """Call a function when an object has been freed."""

        def run_callback(self, call: Callable[[], None]) -> None:
            """Run user code on the thread for callbacks."""

        @property
        def awaiting(self) -> Callable[[Any, int], Any]:
            """Counts the coroutines of a call that wait for references."""


_current: ProcessRuntime | None = None


def current() -> ProcessRuntime | None:
    """Return the runtime of this process, if there is one."""
    return _current


def require() -> ProcessRuntime:
    """Return the runtime of this process. Raises if yr is not initialized."""
    if _current is None:
        text = b"yr is not initialised in this process; call yr.init() first"
        raise remote_error(4001, text, False, "failed to use yr")
    return _current


def set_current(runtime: ProcessRuntime | None) -> None:
    """Set the runtime of this process."""
    global _current
    _current = runtime
