"""``yr.Group``: instances that are made together, and end together.

    group = yr.Group("team", yr.GroupOptions(timeout=60))
    opt = yr.InvokeOptions(group_name="team")
    workers = [Worker.options(opt).invoke(n) for n in range(4)]    # nothing is made yet
    group.invoke()                                                 # all of them, or none
    yr.get([w.step.invoke() for w in workers])
    group.terminate()

A group is a resource group (``yr.resource_group``) with a bundle for each member.
"""

from __future__ import annotations

import threading
import uuid
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Callable

from yr._base.switching import RLock
from yr._programs import checkpoints as _checkpoints
from yr.config import MAX_INT32, GroupOptions
from yr.err_type import ErrorCode, ErrorInfo, ModuleCode
from yr.exception import YRRuntimeError
from yr.runtime_holder import global_runtime

if TYPE_CHECKING:
    from typing import Protocol

    from yr._core.services.runtime import Runtime

    class _Handle(Protocol):
        """What a group needs of an instance's handle."""

        _active: bool
        _group: str
        _waits: bool

        @property
        def instance_id(self) -> str: ...

        def terminate(self) -> None: ...

        def _started(self, runtime: Runtime, target: int, instance_id: str) -> None: ...

        def _stopped(self) -> None: ...


__all__ = ["Group"]


@dataclass
class _Member:
    """An instance that belongs to a group."""

    handle: _Handle
    wire: dict[str, Any]  # its options, as they travel
    start: Callable[[dict[str, Any]], int]  # see Runtime.prepare
    checkpoint: str = ""  # of a suspended one


class _Table:
    """The groups of one runtime."""

    def __init__(self, runtime: Runtime) -> None:
        self.runtime = runtime
        self.registered: dict[str, list[_Member]] = {}  # group name -> instances that were not made yet
        self.invoked: dict[str, Group] = {}


_lock = RLock()  # guards _table and what is in it
_table: _Table | None = None


def _tables(runtime: Runtime) -> _Table:
    """The table of this runtime. The caller holds ``_lock``."""
    global _table
    if _table is None or _table.runtime is not runtime:
        _table = _Table(runtime)
    return _table


def register(name: str, handle: _Handle, wire: dict[str, Any], start: Callable[[dict[str, Any]], int]) -> None:
    """Keep an instance until its group is invoked."""
    handle._group, handle._waits = name, True
    with _lock:
        _tables(global_runtime.get_runtime()).registered.setdefault(name, []).append(_Member(handle, wire, start))


class Group:
    """Instances whose ``InvokeOptions.group_name`` is the group's name.

    Args:
        group_name: free again after ``terminate``.
        group_opts: see ``yr.GroupOptions``.

    Raises:
        RuntimeError: the timeout is negative and not -1.
    """

    def __init__(self, group_name: str = "", group_opts: GroupOptions | None = None) -> None:
        self.group_name = group_name
        self.group_opts = group_opts or GroupOptions()
        timeout = self.group_opts.timeout
        if timeout != -1 and not 0 <= timeout <= MAX_INT32:
            raise RuntimeError(f"invalid timeout {timeout} in GroupOptions, expect:-1, [0, {MAX_INT32:#x}]")
        self._members: list[_Member] = []
        self._suspended = False
        self._resource_group = ""

    def invoke(self) -> None:
        """Make all instances of the group, or none; return at once. Calls of their methods wait for them.

        Raises:
            YRRuntimeError: (1001) there is a running group of this name, or no instance belongs to it; not initialised.
        """
        runtime = global_runtime.get_runtime()
        with _lock:
            table = _tables(runtime)
            if self.group_name in table.invoked:
                raise _error(f"group {self.group_name!r} exists already; terminate it first, or choose another name")
            members = table.registered.pop(self.group_name, [])
            if not members:
                raise _error(
                    f"group {self.group_name!r} has no instance; make some with InvokeOptions(group_name=...) first"
                )
            table.invoked[self.group_name] = self
        self._members = members
        self._start(runtime)

    def _start(self, runtime: Runtime) -> None:
        """Ask for room and make every member in its bundle: anew, or from its checkpoint."""
        timeout = self.group_opts.timeout
        self._resource_group = runtime.groups.create_nameless(
            self.group_opts.strategy,
            [{"CPU": m.wire["cpu"], "Memory": m.wire["memory"], **m.wire["custom_resources"]} for m in self._members],
            0 if timeout == -1 else max(1, int(timeout * 1000)),
        )
        fate = uuid.uuid4().hex if self.group_opts.same_lifecycle else ""
        for index, member in enumerate(self._members):
            member.wire.update(
                resource_group=self._resource_group, bundle=index + 1, schedule_timeout_ms=-1, group=fate
            )
            if not member.checkpoint:
                member.handle._started(runtime, member.start(member.wire), member.handle.instance_id)
                continue
            note = _checkpoints.note_of(runtime, member.checkpoint)
            member.handle._started(runtime, *_checkpoints.create(runtime, member.checkpoint, note, member.wire))

    def wait(self) -> None:
        """Wait until every instance runs.

        Raises:
            Exception: what a constructor raised.
            YRRuntimeError: the group found no room in time, or an instance ended.
        """
        runtime = global_runtime.get_runtime()
        for member in self._members:
            runtime.instance_ready(member.handle.instance_id, threading.TIMEOUT_MAX)

    def suspend(self) -> None:
        """Write a checkpoint of every instance, end them, and give their room back.

        Calls that were sent before have ended then. Only handles of this process follow their instances to ``resume``.

        Raises:
            YRRuntimeError: (1001) the group does not run; an instance cannot be written.
        """
        runtime = self._running()
        for member in self._members:
            former, member.checkpoint = member.checkpoint, _checkpoints.take(member.handle, -1, leave_running=True)
            if former:
                _checkpoints.delete(former)
        for member in self._members:
            runtime.kill(member.handle.instance_id, wait=False)
            member.handle._stopped()
        self._suspended = True
        runtime.groups.remove(self._resource_group)

    def resume(self) -> None:
        """Make the instances again as they were when the group was suspended; return at once, as ``invoke`` does.

        Raises:
            YRRuntimeError: (1001) the group is not suspended.
        """
        runtime = self._running(suspended=True)
        self._suspended = False
        self._start(runtime)

    def _running(self, suspended: bool = False) -> Runtime:
        runtime = global_runtime.get_runtime()
        with _lock:
            known = _tables(runtime).invoked.get(self.group_name) is self
        if not known or self._suspended != suspended:
            raise _error(f"group {self.group_name!r} {'is not suspended' if suspended else 'does not run'}")
        return runtime

    def terminate(self) -> None:
        """End all instances and give their room back. Again, or before ``invoke``: nothing."""
        runtime = global_runtime.get_runtime()
        with _lock:
            table = _tables(runtime)
            if table.invoked.get(self.group_name) is not self:
                return
            del table.invoked[self.group_name]
        if not self._suspended:
            for member in self._members:
                member.handle.terminate()
            runtime.groups.remove(self._resource_group)
        for member in self._members:
            member.handle._active = False
            if member.checkpoint:
                _checkpoints.delete(member.checkpoint)


def _error(text: str) -> YRRuntimeError:
    error = YRRuntimeError.from_error_info(
        ErrorInfo(ErrorCode.ERR_PARAM_INVALID, ModuleCode.RUNTIME, text), "failed to create group"
    )
    assert isinstance(error, YRRuntimeError)
    return error
