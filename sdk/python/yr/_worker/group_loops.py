"""An event loop for each concurrency group, so that a method that blocks its loop delays only its own group."""

from __future__ import annotations

import asyncio
import threading
from typing import Any

from yr._core.services.runtime import Runtime

from .executor import new_event_loop
from .loop import Loop, current_job
from .tasks import Tasks


class GroupLoops(Loop):
    """The base class's loop runs no user code. Each of its jobs waits for a runner on the loop of a group."""

    def __init__(self, runtime: Runtime, tasks: Tasks, page: memoryview, n: int, groups: dict[str, str]) -> None:
        super().__init__(runtime, tasks, page, n)
        self._groups = groups  # by method; the constructor and all other methods are in the group ""
        self._loops = {group: _start_loop(group) for group in {"", *groups.values()}}
        self._jobs: dict[Any, Any] = {}  # by runner
        tasks.current_call = lambda: self._running.get(self._jobs.get(current_job()))

    async def _run(self, task: tuple[Any, ...]) -> None:
        if asyncio.get_running_loop() is not self._loop:  # a traced task comes here a second time
            await super()._run(task)
            return
        group = getattr(task[3], "group", self._groups.get(task[3].decode(), ""))
        loop = self._loops.get(group) or self._loops.setdefault(group, _start_loop(group))
        runner = self._run_for(asyncio.current_task(), task)
        await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(runner, loop))

    async def _run_for(self, job: Any, task: tuple[Any, ...]) -> None:
        runner = asyncio.current_task()
        self._jobs[runner] = job
        try:
            await super()._run(task)
        finally:
            del self._jobs[runner]
            self._session.flush()  # the next task may block this loop before the job learns of the end

    def _cancel_running(self, id: bytes) -> None:
        for runner, job in self._jobs.copy().items():
            if self._running.get(job) == id:
                runner.get_loop().call_soon_threadsafe(runner.cancel)
        if id not in self._running.values():  # otherwise a runner that starts later must see the cancellation
            self._cancelled.discard(id)

    def _awaiting(self, job: asyncio.Future[Any] | None, change: int) -> asyncio.Future[Any] | None:
        job = job or self._jobs.get(current_job())
        if job is not None:
            self._loop.call_soon_threadsafe(super()._awaiting, job, change)
        return job


def _start_loop(group: str) -> asyncio.AbstractEventLoop:
    loop = new_event_loop()
    loop.call_soon(asyncio.set_event_loop, loop)
    threading.Thread(target=loop.run_forever, name=f"yr-loop-{group}", daemon=True).start()
    return loop
