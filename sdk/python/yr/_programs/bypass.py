"""The runtime of a driver whose environment says that the cluster has no data system (``YR_DATASYSTEM_DEPLOYED``).

Every yr daemon is one. But programs that are to run elsewhere too can be tried here: whatever needs a data
system is refused as it would be there, and direct calls work.
"""

from __future__ import annotations

from typing import Any, NoReturn

from yr._core.encoding.serialization import stored
from yr._core.services.runtime import Runtime
from yr.err_type import ErrorCode, ModuleCode
from yr.exception import YRRuntimeError
from yr.object_ref import ObjectRefDirect


class RuntimeWithoutDataSystem(Runtime):
    """Direct calls, instances, and nothing that lies in shared memory under a name."""

    def put(self, value: Any, exact: bool = False) -> NoReturn:
        """Refuse."""
        raise _disabled("put")

    def get(self, refs: list, timeout: float | None, allow_partial: bool = False, fail_fast: bool = False) -> list:
        """Return the values of direct references; refuse others."""
        if not all(isinstance(ref, ObjectRefDirect) for ref in refs):
            raise _disabled("get")
        return super().get(refs, timeout, allow_partial, fail_fast)

    def wait(self, refs: list, num: int, timeout: float | None) -> list:
        """Wait for direct references; refuse others."""
        if not all(isinstance(ref, ObjectRefDirect) for ref in refs):
            raise _disabled("wait")
        return super().wait(refs, num, timeout)

    def generate(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Refuse."""
        raise _disabled("generator")

    def pack_args(self, args: tuple, kwargs: dict, most: int | None = None) -> tuple:
        """Refuse references among the arguments."""
        with stored():  # A counted handle would be a reference.
            packed = super().pack_args(args, kwargs, most)
        _, deps, _, flags, _ = packed
        if len(deps) > (1 if flags else 0):  # one is the arguments themselves
            raise _disabled("an object reference as an argument")
        return packed

    @property
    def keys(self) -> NoReturn:
        """Refuse."""
        raise _disabled("kv")

    @property
    def streams(self) -> NoReturn:
        """Refuse."""
        raise _disabled("stream")


def _disabled(operation: str) -> YRRuntimeError:
    return YRRuntimeError(
        code=ErrorCode.ERR_DATASYSTEM_FAILED,
        module_code=ModuleCode.DATASYSTEM,
        message=f"DataSystem is disabled in this cluster; {operation} is unavailable",
    )
