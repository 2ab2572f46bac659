"""The template: a warm interpreter from which workers are forked.

The daemon runs one for each (interpreter, exec-time environment), as
``python -c "...; main()" <control fd> <preload> [<fd to keep>]``, and asks it for workers over
the control socket. One message brings a batch of orders; three go back: an empty
one (forking begins), the pids, and another empty one (it is over). A message is a
little-endian u32 length and that much JSON.

The template owns nothing but its control socket and that of a spare. It must stay single-threaded
(a lock held by another thread would stay locked in the child for ever) and must
not import user code, which would leak into all later workers, unless ``YR_PRELOAD`` asks for it. It
ends when the daemon's end of the socket is closed.
"""

from __future__ import annotations

import contextlib
import ctypes
import faulthandler
import gc
import json
import os
import select
import signal
import socket
import struct
import sys
from collections.abc import Iterator
from typing import Any, NoReturn

from yr._worker import spare, written_pages
from yr._worker.preload import import_modules, report_failure

_HEADER = struct.Struct("<I")
_MARK = _HEADER.pack(0)  # the empty message

# Libraries that user code is likely to import, loaded while nothing is asked for:
# the first worker does not wait for them, the later ones have them.
_PRELOAD = (
    "yr._worker.loop",
    "msgpack",
    "yr._workloads.services.host",
    "yr.apis",
    "yr._core.services.streams",
    "yr.ray",
    "numpy",
)
_IDLE_BEFORE_PRELOAD_MS = 50
_LONE_ORDERS = 3  # after so many in a row, another one is likely
_SAMPLES = 2  # workers whose written pages are compared
_SPARE_MS = 10_000  # how long a spare waits for an order

# BLAS and OpenMP read these when they are loaded and then start their threads.
_THREAD_COUNTS = (
    "OMP_NUM_THREADS",
    "OPENBLAS_NUM_THREADS",
    "MKL_NUM_THREADS",
    "BLIS_NUM_THREADS",
    "NUMEXPR_NUM_THREADS",
    "VECLIB_MAXIMUM_THREADS",
)

# What sets the number in a library that is loaded, by the variable that would come before OMP_NUM_THREADS.
_THREAD_SETTERS = {
    "OPENBLAS_NUM_THREADS": [f"{a}openblas_set_num_threads{z}" for a in ("", "scipy_") for z in ("", "64_")],
    "MKL_NUM_THREADS": ["MKL_Set_Num_Threads"],
    "BLIS_NUM_THREADS": ["bli_thread_set_num_threads"],
    "": ["flexiblas_set_num_threads", "omp_set_num_threads"],
}

_MT19937_WORDS = 624  # the state of numpy's global generator
_THREADS_STARTED = 75  # exit code: a preloaded library started threads; run without preloading


def main() -> NoReturn:
    """Serve fork requests; in a forked child, become the worker and run it."""
    control, preload = int(sys.argv[1]), sys.argv[2] == "1"
    sys.path[:] = [p for p in sys.path if p]  # the working directory is nobody's code
    kept = {int(fd) for fd in sys.argv[3:]}  # locked, and open as long as this process and its workers live
    _close_all_but({0, 1, 2, control} | kept)
    import_modules()  # may restart this program, which must then inherit the descriptors
    for fd in kept:
        os.set_inheritable(fd, False)
    _write("/proc/self/comm", "yr-template")
    _set_up_for_workers()

    gc.disable()  # one collection follows the imports, in _freeze
    from yr._worker import main as worker

    order = _Template(socket.socket(fileno=control), preload).serve()
    _become(order)
    report_failure()
    worker.run(order["worker"], order["token"], order["socket"])
    sys.exit(0)


class _Template:
    """The control loop. Only ``serve`` is called from outside."""

    def __init__(self, control: socket.socket, preload: bool) -> None:
        self._control = control
        self._preload = list(_PRELOAD) if preload else []
        self._spare: spare.Spare | None = None
        self._written: written_pages.Ranges = []  # learned once, from workers that had copied nothing ahead
        self._former_spares: list[int] = []  # the last pids; the newest worker is still starting

    def serve(self) -> dict[str, Any]:
        """Answer the daemon until it closes the socket. Returns only in a worker: its order."""
        if _threads() > 1:
            sys.exit(
                f"{_threads()} threads run after the imports (a .pth file or sitecustomize "
                "starts them?); workers can only be forked from a single-threaded interpreter"
            )
        _freeze()
        self._send({"version": ".".join(map(str, sys.version_info[:3])), "executable": sys.executable})
        lone_orders = 0  # in a row
        while True:
            self._preload_while_idle()
            if self._spare and not self._is_asked(_SPARE_MS):
                self._spare.close()
                self._spare = None
            message = self._receive()
            if message is None:
                os._exit(0)
            self._write(_MARK)
            order = self._fork(message["forks"])
            if order is not None:
                return order
            self._write(_MARK)
            # A spare would lack what is preloaded later. In a burst it only costs, because a batch shares one fork.
            is_burst = len(message["forks"]) > 1 or self._is_asked(0)
            lone_orders = 0 if is_burst else lone_orders + 1
            if not self._preload and lone_orders >= _LONE_ORDERS:
                if not self._written and len(self._former_spares) > _SAMPLES:
                    self._written = written_pages.of_workers(self._former_spares[:_SAMPLES])
                forked = spare.fork(self._control, self._written)
                if isinstance(forked, dict):
                    return forked
                self._spare = forked

    def _is_asked(self, within_ms: int) -> bool:
        poll = select.poll()
        poll.register(self._control, select.POLLIN)
        return bool(poll.poll(within_ms))

    def _preload_while_idle(self) -> None:
        while self._preload and not self._is_asked(_IDLE_BEFORE_PRELOAD_MS):
            _import_without_threads(self._preload.pop(0))
            if _threads() > 1:
                os._exit(_THREADS_STARTED)
            _freeze()
            if not self._preload:
                written_pages.minimize()  # it takes milliseconds, and the next import would undo it

    def _fork(self, orders: list[dict[str, Any]]) -> dict[str, Any] | None:
        """Fork one worker for each order; returns its order, but only in a worker.

        The workers are children of a process that ends at once, so that they pass
        to the daemon (the nearest subreaper), which can then reap them: exit
        statuses are exact and no pid is reused before the daemon knows. That
        process tells the pids itself, so that they are not lost with the template.
        """
        waiting, self._spare = self._spare, None
        pids = [waiting.pid] if waiting and orders and waiting.start(orders[0]) else []
        if len(pids) == len(orders):
            self._send({"pids": pids, "error": ""})
            self._former_spares = [*self._former_spares[-_SAMPLES:], *pids]
            return None
        try:
            between = os.fork()
        except OSError as e:
            self._send({"pids": pids, "error": str(e)})
            return None
        if between == 0:
            order = self._fork_each(orders[len(pids) :], pids)
            self._control.close()
            return order
        if os.waitpid(between, 0)[1] != 0:
            sys.exit("the process that forks was killed")
        return None

    def _fork_each(self, orders: list[dict[str, Any]], pids: list[int]) -> dict[str, Any]:
        """In the process between: fork the workers, tell their pids, end. Returns only in a worker."""
        error = ""
        try:
            for order in orders:
                pid = os.fork()
                if pid == 0:
                    return order
                pids.append(pid)
        except OSError as e:
            error = str(e)
        self._send({"pids": pids, "error": error})
        os._exit(0)

    def _receive(self) -> Any:
        header = self._exactly(_HEADER.size)
        if header is None:
            return None
        body = self._exactly(*_HEADER.unpack(header))
        return None if body is None else json.loads(body)

    def _exactly(self, n: int) -> bytes | None:
        chunks = []
        while n:
            chunk = self._control.recv(min(n, 1 << 20))
            if not chunk:
                return None
            chunks.append(chunk)
            n -= len(chunk)
        return b"".join(chunks)

    def _send(self, message: Any) -> None:
        body = json.dumps(message).encode()
        self._write(_HEADER.pack(len(body)) + body)

    def _write(self, data: bytes) -> None:
        try:
            self._control.sendall(data)
        except OSError:
            os._exit(0)  # the daemon is gone


def _set_up_for_workers() -> None:
    """Make the settings that all workers share. After the fork, each worker would copy the pages of this code."""
    sys.stdout.reconfigure(line_buffering=True, write_through=False)
    sys.stderr.reconfigure(line_buffering=True, write_through=False)
    _default_signals()
    faulthandler.enable()


def _become(order: dict[str, Any]) -> None:
    """Turn a fresh copy of the template into the worker that ``order`` describes."""
    os.setsid()  # a group of its own: the daemon kills the worker with all its children
    _write("/proc/self/comm", "yr-worker")
    _entitle(order["title"])
    _redirect(order["out"], 1)
    _redirect(order["err"], 2)

    os.environ.update(order["env"])
    _widen_numpy()
    _enter(order["dir"], order["fallback_dir"])
    sys.path[:0] = order["paths"] or []
    sys.argv[:] = ["yr-worker", order["worker"]]

    _seed_numpy()  # the module random seeds itself after a fork
    gc.enable()


def _seed_numpy() -> None:
    """Give numpy's global generator a random state. ``seed()`` does the same, but touches 90 more pages."""
    if numpy_random := sys.modules.get("numpy.random"):
        state = memoryview(os.urandom(4 * _MT19937_WORDS)).cast("I")
        try:
            numpy_random.set_state(("MT19937", state, _MT19937_WORDS))
        except (TypeError, ValueError):  # a preloaded module has chosen another algorithm
            numpy_random.seed()


def _widen_numpy() -> None:
    """Give the BLAS that the template has loaded with one thread as many as this worker has."""
    threads = os.environ.get("OMP_NUM_THREADS", "")
    if "numpy" not in sys.modules or not threads.isdecimal() or int(threads) < 2:
        return
    for name in ("numpy._core._multiarray_umath", "numpy.core._multiarray_umath"):
        path = getattr(sys.modules.get(name), "__file__", None) or ""
        if path.endswith(".so"):
            library = ctypes.CDLL(path)  # finds the symbols of what it is linked with too
            for variable, setters in _THREAD_SETTERS.items():
                for setter in setters:
                    if variable not in os.environ and hasattr(library, setter):
                        getattr(library, setter)(ctypes.c_long(int(threads)))


def _entitle(title: str) -> None:
    """Put ``title`` where the kernel has the command line of this process, for ps and top."""
    with contextlib.suppress(OSError, ValueError):
        with open("/proc/self/stat", "rb", buffering=0) as file:
            fields = file.read().rpartition(b")")[2].split()
        start, end = int(fields[45]), int(fields[46])  # arg_start and arg_end of proc_pid_stat(5)
        room = end - start
        with open("/proc/self/mem", "r+b", buffering=0) as memory:
            memory.seek(start)
            memory.write(title.encode()[: room - 1].ljust(room, b"\0"))


def _redirect(path: str, fd: int) -> None:
    flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC
    try:
        file = os.open(path, flags, 0o600)
    except OSError as e:  # a full disk must not keep work from running
        print(f"worker output is lost: {e}", file=sys.stderr, flush=True)
        file = os.open(os.devnull, os.O_WRONLY | os.O_CLOEXEC)
    os.dup2(file, fd)
    os.close(file)


def _default_signals() -> None:
    for number in (signal.SIGHUP, signal.SIGTERM, signal.SIGQUIT, signal.SIGCHLD, signal.SIGUSR1, signal.SIGUSR2):
        signal.signal(number, signal.SIG_DFL)
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())


def _enter(directory: str, fallback: str) -> None:
    for place in (directory, fallback):
        if place:
            try:
                os.chdir(place)
            except OSError as e:
                print(f"cannot work in {place}: {e.strerror}", file=sys.stderr)
            else:
                return


def _import_without_threads(name: str) -> None:
    """Import ``name`` if it is there, its native thread pools kept to the calling thread.

    If the user chose a number of threads, numpy must see it: it is left for
    the worker to import.
    """
    if name == "numpy" and any(os.environ.get(v, "1") != "1" for v in _THREAD_COUNTS):
        return
    with _one_thread(), contextlib.suppress(Exception):  # the worker's own import tells the user
        __import__(name)
        if name == "numpy":
            __import__("numpy.random")


@contextlib.contextmanager
def _one_thread() -> Iterator[None]:
    unset = [v for v in _THREAD_COUNTS if v not in os.environ]
    os.environ.update(dict.fromkeys(unset, "1"))
    try:
        yield
    finally:
        for v in unset:
            del os.environ[v]


def _threads() -> int:
    return len(os.listdir("/proc/self/task"))


def _freeze() -> None:
    """Keep the collector away from what is here now: touching it would unshare its pages."""
    gc.disable()
    gc.collect()
    gc.freeze()


def _close_all_but(kept: set[int]) -> None:
    """Close what a wrapper script in the interpreter's place has left open."""
    for fd in map(int, os.listdir("/proc/self/fd")):
        if fd not in kept:
            with contextlib.suppress(OSError):  # the listing's own descriptor
                os.close(fd)


def _write(path: str, text: str) -> None:
    with contextlib.suppress(OSError), open(path, "wb", buffering=0) as file:
        file.write(text.encode())
