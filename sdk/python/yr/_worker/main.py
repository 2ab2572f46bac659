"""The life of a worker: connect, learn what it is for, run tasks, end.

The forked child of a template calls :func:`run` and never comes back from it.
"""

from __future__ import annotations

import atexit
import logging
import mmap
import os
import signal
import sys
import threading
import time
from typing import Any, Callable, NoReturn

from yr._base import context as _context, edition as _edition
from yr._base.booleans import variable_is_on
from yr._core.process import references
from yr._core.protocol import control, wire
from yr._core.services import runtime as core
from yr._core.services.instances import RUNNING
from yr._core.services.runtime import Runtime
from yr._core.shared_memory.memfd import memfd
from yr._core.transport.session import Dismissed

from . import program
from .ending import THREAD_SECONDS, exit_now, flush_files, flush_stdio, leave
from .executor import Pool, Serial
from .interrupts import Interrupts
from .tasks import Tasks

ASYNC_CONCURRENCY = 1000
DEFAULT_GRACE_MS = 30_000
SAY_SECONDS = 1.0
STARTING_CHECKS, STARTING_SECONDS = 50, 0.001  # for how long a task may be about to start
TASK_SECONDS = 1.0  # what a task may still take once its worker was told to end
LOST_SECONDS = 10.0  # what the end may take when no daemon is left that would see to it
_FOREVER = float("inf")
_log = logging.getLogger("yr.worker")


def run(worker_id: str, token: str, socket_path: str) -> NoReturn:
    """Serve as worker ``worker_id`` of the agent at ``socket_path``; ends the process."""
    os.environ["YR_AGENT_SOCKET"] = socket_path  # so that a program that user code starts finds this node
    _context.become_worker()
    _edition.choose(_edition.of_variable() or _edition.OLDEST)  # never that of a project in its folder
    program.prepare()
    try:
        worker = Worker(worker_id, token, socket_path)
    except Dismissed:
        os._exit(1)  # its output is the job's: not the place to tell of it
    code = worker.serve()
    if worker.tasks.idle:
        flush_stdio()
        os._exit(code)  # no user code has run: there is nothing to end
    leave(code, worker.tasks.forget, worker.patience)


class Worker:
    """One worker process."""

    def __init__(self, worker_id: str, token: str, socket_path: str) -> None:
        fd = memfd("yr-progress")
        os.ftruncate(fd, mmap.PAGESIZE)
        self._page_map = mmap.mmap(fd, mmap.PAGESIZE)
        self._page = memoryview(self._page_map).cast("Q")
        self.runtime = Runtime.connect(
            socket_path,
            role=core.ROLE_WORKER,
            token=token,
            worker_id=worker_id.encode(),
            code_paths=sys.path,
            progress_fd=-1 if os.environ.get("YR_CONTAINER_RUNTIME") == "runsc" else fd,  # gVisor exports no memory
        )
        core.set_current(self.runtime)
        self.session = self.runtime.session
        self.session.is_worker = True
        self._stopping: Any = None
        self._ending = threading.Lock()  # held, for good, by the thread that shuts down
        self._code = 0  # that the process ends with
        self.patience = THREAD_SECONDS  # with threads of user code, at the end
        self._late = False  # the running task has had its time
        assignment = self.runtime.assignment or control.decode(control.WORKER_ASSIGNMENT, b"")
        for path in reversed(assignment["code_paths"]):
            if path and path not in sys.path:
                sys.path.insert(0, path)
        if _context.in_release():
            from yr._programs import release as _release

            _release.prepare_worker(assignment["options"] or {})
        self.tasks = Tasks(self.runtime, assignment, self._page)
        if variable_is_on("YR_DEBUG"):  # InvokeOptions.debug
            from yr.debugger import under_debugger

            self.tasks.code = under_debugger(self.tasks.code)  # type: ignore[method-assign]
            self.tasks.method = under_debugger(self.tasks.method)  # type: ignore[method-assign]
        self.executor = self._executor(assignment)
        self._interrupts = Interrupts(self.executor.running)
        self.session.handlers[wire.RECALL] = self._on_recall
        self.session.handlers[wire.CANCEL] = self._on_cancel
        self.session.handlers[wire.YIELDED] = self._on_yielded
        self.session.handlers[wire.SHUTDOWN] = self._on_shutdown
        self.session.on_lost = self._on_lost
        self.session.resume_state = self._resume_state
        self.runtime.before_resume(self._say_again)
        signal.signal(signal.SIGTERM, self._on_sigterm)
        atexit.register(self._say_last)  # the first is the last to run
        self._forking = False
        os.register_at_fork(before=self._before_fork, after_in_parent=self._after_fork, after_in_child=self._forked)
        self.session.start_background()

    def _executor(self, assignment: dict) -> Any:
        options = assignment["options"] or control.decode(control.OPTIONS, b"")
        concurrency = assignment["concurrency"] or options["concurrency"]
        if options["is_async"] and not self.tasks.stateless:
            if options["method_groups"] and variable_is_on("YR_WORKER_LOOP_PER_GROUP"):
                from .group_loops import GroupLoops

                return GroupLoops(self.runtime, self.tasks, self._page, concurrency, options["method_groups"])
            from .loop import Loop

            return Loop(self.runtime, self.tasks, self._page, concurrency or ASYNC_CONCURRENCY)
        if concurrency > 1 and variable_is_on("YR_WORKER_INLINE"):
            from .inline import InlinePool

            return InlinePool(self.runtime, self.tasks, self._page, concurrency)
        if concurrency > 1:
            separate = variable_is_on("YR_WORKER_THREADS_PER_GROUP", default=_edition.has(_edition.Rule.GROUP_THREADS))
            groups = options["concurrency_groups"] if separate else None
            return Pool(self.runtime, self.tasks, self._page, concurrency, variable_is_on("YR_LAZY_THREADS"), groups)
        return Serial(self.runtime, self.tasks, self._page)

    def serve(self) -> int:
        """Read and run until told to stop; return the exit code."""
        if main := self._read(lends=not self.executor.in_main):
            self._lend_main_thread(main)
        elif self._stopping is None:  # an instance's code has ended it
            self._say_all()
            return 1
        else:
            self._tell_user_code()
            self._shut_down()
        return self._code

    def _read(self, lends: bool) -> Any:
        """hot: start what is delivered. If it ``lends``, only until there is a ``__yr_main__`` to return."""
        session = self.session
        tasks, pending, start = self.tasks, session.tasks, self.executor.start_pending
        can_start = getattr(self.executor, "can_start", pending.__len__)
        wait = getattr(self.executor, "wait", session.wait)

        def due() -> bool:
            return bool(pending and can_start()) or self._stopping is not None or tasks.fatal

        while self._stopping is None:
            try:
                if pending:
                    session.unpark()
                    start()
                    if tasks.fatal:
                        break
                    if lends and (main := getattr(type(tasks.instance), "__yr_main__", None)):
                        return main
                    if tasks.successor:
                        self.executor, tasks.successor = tasks.successor, None
                        start, wait = self.executor.start_pending, self.executor.wait
                wait(due, _FOREVER)
            except BaseException as e:  # of a signal handler that user code has left behind
                self.executor.interrupted(e)
                if not isinstance(e, Exception):
                    self._stopping = self._stopping or {"grace_ms": -1, "reason": type(e).__name__}
        return None

    def _lend_main_thread(self, main: Callable[[Any], None]) -> None:
        """Run ``__yr_main__`` while another thread reads. ``__yr_shutdown__`` has it return; so the process ends."""
        returned = threading.Event()

        def read() -> None:
            self._read(lends=False)
            self._stopping = self._stopping or {"grace_ms": -1, "reason": "the instance has ended"}
            end = time.monotonic() + self._grace_ms() / 1000 - TASK_SECONDS
            self._shut_down()
            self.patience = end - time.monotonic()
            if not returned.wait(TASK_SECONDS):
                exit_now(self._code)

        reader = threading.Thread(target=read, name="yr-read", daemon=True)
        reader.start()
        while not returned.is_set():
            try:
                main(self.tasks.instance)
                returned.set()
            except BaseException as e:  # of a signal handler
                self.executor.interrupted(e)
                if not isinstance(e, Exception):
                    self._stopping = self._stopping or {"grace_ms": -1, "reason": type(e).__name__}
        self._stopping = self._stopping or {"grace_ms": -1, "reason": "the instance has ended"}
        reader.join()
        self._tell_user_code()

    # ---- frames (called by the thread that reads)

    def _on_recall(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        self.tasks.give_back(wire.YIELD_RECALLED)

    def _on_cancel(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        message = control.decode(control.CANCEL, bytes(buf[pos:end]))
        for id in message["ids"]:
            self.executor.cancel(id)
            self.tasks.note_cancel(id, self.executor.running())
            if message["raise"]:
                self._interrupts.interrupt(id)

    def _on_yielded(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        if self.session.yields_done < self.session.yields_asked:
            self.session.yields_done += 1

    def _on_shutdown(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        self._stop(control.decode(control.SHUTDOWN, bytes(buf[pos:end])))

    def _stop(self, why: dict) -> None:
        self._stopping = why
        self.session.tasks.clear()
        if self.executor.in_main and self.executor.running():
            threading.Thread(target=self._interrupt_task, name="yr-end", daemon=True).start()

    def _interrupt_task(self) -> None:
        """The main thread is in user code: tell that as any process is told, by SIGTERM."""
        if not self.tasks.stateless:
            time.sleep(TASK_SECONDS)
        handler = signal.getsignal(signal.SIGTERM)
        if callable(handler) and not self._ending.locked():
            self._late = True
            signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGTERM)
            time.sleep(TASK_SECONDS)
            if not self._late or handler != self._on_sigterm:
                return  # it was heard; the daemon knows how long that may take
        # It runs what is not Python, and may never come back.
        self._shut_down()
        exit_now(self._code)

    def _on_sigterm(self, number: int, frame: Any) -> None:
        """End as if the agent had asked, once the running task has ended or had its time."""
        if os.getpid() != self.runtime.pid:  # a process that user code forked is no worker
            signal.signal(number, signal.SIG_DFL)
            os.kill(os.getpid(), number)
            return
        self._stopping = self._stopping or {"grace_ms": -1, "reason": "SIGTERM"}
        if self._late:
            self._late = False
            if self.executor.running():
                self.tasks.interrupted = True
                raise SystemExit(0)

    def _tell_user_code(self) -> None:
        """User code that has a handler of its own for SIGTERM expects the signal before the process ends."""
        handler = signal.getsignal(signal.SIGTERM)
        if callable(handler) and handler != self._on_sigterm and not self._late:
            try:
                signal.raise_signal(signal.SIGTERM)
            except SystemExit:
                pass  # that is what happens
            except BaseException:
                _log.exception("the handler of SIGTERM failed")

    def _before_fork(self) -> None:
        """What user code forks is born with the default action: CPython forgets a signal that comes too early."""
        main = threading.current_thread() is threading.main_thread()
        self._forking = main and signal.getsignal(signal.SIGTERM) == self._on_sigterm
        if self._forking:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)

    def _after_fork(self) -> None:
        if self._forking:
            signal.signal(signal.SIGTERM, self._on_sigterm)

    def _forked(self) -> None:
        """In the child: the task is the parent's, and who returns from it here has reached the end."""
        self.tasks.out = _End()  # type: ignore[assignment]

    def _shut_down(self) -> None:
        """Run the user's shutdown hook and say what is still to be said; the process must end then."""
        self._ending.acquire()
        self.executor.rest(TASK_SECONDS)
        grace_ms = self._grace_ms()
        hands_over = (
            bool(self._stopping.get("save")) and self.tasks.instance is not None and not self.executor.running()
        )
        saved = hands_over and self._save(grace_ms)
        hook = getattr(self.tasks.instance, "__yr_shutdown__", None)
        if hook is not None:
            try:
                hook(grace_ms // 1000)
            except BaseException:
                _log.exception("__yr_shutdown__ failed")
        if hands_over and not saved:  # the hook may have closed what cannot be pickled
            self._save(grace_ms)
        self._say_all()

    def _grace_ms(self) -> int:
        given: int = self._stopping["grace_ms"]
        return DEFAULT_GRACE_MS if given < 0 else given

    def _save(self, grace_ms: int) -> bool:
        """Save the instance, which goes on in another worker."""
        try:
            self.runtime.state.save(max(1, grace_ms / 1000))
        except Exception:
            _log.exception("the instance goes on elsewhere, but what it is now could not be saved")
            return False
        return True

    def _say_all(self) -> None:
        """Write what is queued before the process ends."""
        self.runtime.measures.flush()
        end = time.monotonic() + SAY_SECONDS
        while (self.session.out or references.dropped) and not self.session.dead and time.monotonic() < end:
            self.session.flush()

    def _say_last(self) -> None:
        """The interpreter ends: user code has said all, and nothing may run beside what is taken down."""
        if os.getpid() == self.runtime.pid:
            self._say_all()
            self.session.close("the worker has ended")
            flush_files()

    # ---- a lost agent

    def _on_lost(self, text: str) -> None:
        """Nobody is left to work for, nor to see to it that the process ends in time."""
        print(f"yr worker ends: {text}", file=sys.stderr)
        flush_stdio()
        self._code = 1
        threading.Thread(target=self._end_in_time, name="yr-last", daemon=True).start()
        self._stop({"grace_ms": int(LOST_SECONDS * 1000), "reason": text})

    def _end_in_time(self) -> None:
        time.sleep(LOST_SECONDS)
        os._exit(1)

    def _resume_state(self) -> dict:
        after = self.tasks.drop_unstarted()
        for _ in range(STARTING_CHECKS):  # a task that has just left the queue is about to be marked as started
            if self._page[0] >= after:
                break
            time.sleep(STARTING_SECONDS)
        constructed = not self.tasks.stateless and self.tasks.instance is not None
        return {
            "leases": self.runtime.leases(),
            "worker": {
                "assignment": self.session.welcome["assignment"],
                "running": self.executor.running(),
                "finished": [call for _, call in self.tasks.dropped.copy()],
                "last_delivery": max(self._page[0], after),
                "instance_state": RUNNING if constructed else 0,
            },
        }

    def _say_again(self, out: list) -> None:
        self.tasks.say_again(out)
        self.executor.say_again(out)
        self.runtime.measures.say_again(out)


class _End:
    """Takes the place of the frames to be written: the first one ends the process."""

    def append(self, frame: bytes) -> None:
        """End as ``os._exit`` does; the agent has this session from the parent."""
        flush_stdio()
        os._exit(0)
