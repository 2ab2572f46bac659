"""Prints in a driver what the workers of its job print, wherever they run (``Config.log_to_driver``).

The node follows the logs and sends what is new, with a cursor behind which to go on after a break. Standard
output comes to standard output, errors to standard error, each line with the process that wrote it in front:

    (Counter pid=4711) ready
    (pid=4712, node=node2) 42
"""

from __future__ import annotations

import http.client
import json
import sys
import threading
import time
from typing import Any, Callable
from urllib.parse import quote

from yr._base.switching import Lock
from yr._core.services.runtime import Runtime
from yr._core.transport.http import Connection
from yr.log import get_logger
from yr.worker import variable_is_on

WINDOW = 5.0  # seconds in which what others print too is merged
REMEMBERED = 10_000  # different lines at a time; more than these are printed without looking for repeats
FINISH_TIMEOUT = 5.0  # seconds that finalize waits for the rest
_AT_ONCE = 200  # lines
_RETRY = 0.5  # seconds between two tries to reach a daemon that is being restarted

Write = Callable[[str, str], None]  # stream ("out" or "err"), text of whole lines


class Repeats:
    """Passes lines on; merges those that several processes print within ``window`` seconds.

    The first one passes at once. Those of other processes that are equal to the letter are counted, and told in
    one line when the time is over. What a single process repeats passes as it is. ``_lock`` protects the table.
    """

    def __init__(self, write: Write, window: float = WINDOW, clock: Callable[[], float] = time.monotonic) -> None:
        self._write = write
        self._window = window
        self._clock = clock
        self._lock = Lock()
        self._seen: dict[tuple[str, str], list] = {}  # (stream, line) -> [process, until, prefix, times]; oldest first
        self._timer: threading.Timer | None = None

    def add(self, stream: str, process: str, prefix: str, lines: list[str]) -> None:
        """Take lines that a process has printed."""
        with self._lock:
            now = self._clock()
            self._tell(now)
            until = now + self._window
            passed = []
            seen = self._seen
            for line in lines:
                first = seen.get((stream, line))
                if first is None:
                    if line and not line.isspace():
                        seen[stream, line] = [process, until, prefix, 0]
                elif first[0] != process:
                    first[2] = prefix
                    first[3] += 1
                    continue
                passed.append(line)
            if len(seen) > REMEMBERED:
                self._tell(now, len(seen) - REMEMBERED)
            if passed:
                self._write(stream, "".join([f"{prefix}{line}\n" for line in passed]))
            if self._timer is None and len(passed) < len(lines):
                self._timer = threading.Timer(self._window, self._on_time)
                self._timer.daemon = True
                self._timer.start()

    def close(self) -> None:
        """Tell what was merged and not told yet."""
        with self._lock:
            if self._timer is not None:
                self._timer.cancel()
            self._tell(float("inf"))

    def _on_time(self) -> None:
        with self._lock:
            self._timer = None
            self._tell(self._clock())
            if any(entry[3] for entry in self._seen.values()):
                self._timer = threading.Timer(self._window / 2, self._on_time)
                self._timer.daemon = True
                self._timer.start()

    def _tell(self, now: float, least: int = 0) -> None:
        """Forget the lines whose time is over, and ``least`` in any case; tell how often others printed them."""
        over = []
        for key, (_, until, _, _) in self._seen.items():
            if until > now and len(over) >= least:
                break
            over.append(key)
        for stream, line in over:
            _, _, prefix, times = self._seen.pop((stream, line))
            if times == 1:
                self._write(stream, f"{prefix}{line}\n")
            elif times:
                self._write(stream, f"[repeated {times}x across cluster] {prefix}{line}\n")


class Output:
    """Follows the output of one job until it is over. Opened by :func:`follow`."""

    def __init__(self, runtime: Runtime, dedup: bool, write: Write) -> None:
        self._where = runtime.session.path
        self._path = f"/yr/v1/output/{quote(runtime.job, safe='')}"
        if variable_is_on("YR_LOG_PARTIAL_LINES"):
            self._path += "?partial=1"
        self._node = runtime.node
        self._write = write
        self._repeats = Repeats(write) if dedup else None
        self._cursors: dict[str, Any] = {}  # of each node
        self._finishing = threading.Event()
        self._complete = False  # the latest answer was read to its end
        self._response: Any = self._ask()  # at once: from now on nothing is missed, however short the program is
        self._thread = threading.Thread(target=self._serve, name="yr-output", daemon=True)
        self._thread.start()

    def finish(self) -> None:
        """Print what is left. Called when the job is over: the node sends the rest and ends its answer."""
        self._finishing.set()
        self._thread.join(FINISH_TIMEOUT)
        if self._thread.is_alive() or not self._complete:
            get_logger().warning("not all that workers printed is here; `yr logs` shows the rest")
        if self._repeats is not None:
            self._repeats.close()

    def _serve(self) -> None:
        last = False  # the job may end between two requests, so one more follows its end
        while True:
            try:
                self._response = self._response or self._ask()
                self._complete = False
                while self._take_sweep():
                    pass
                self._complete = True
            except (OSError, http.client.HTTPException, ValueError):
                pass  # the daemon is being restarted
            self._response = None
            if last:
                return
            last = self._finishing.wait(_RETRY)

    def _ask(self) -> Any:
        connection = Connection(self._where, None)
        connection.request("POST", self._path, json.dumps(self._cursors).encode())
        response = connection.getresponse()
        if response.status != 200:
            raise http.client.HTTPException(f"{response.status} {response.reason}")
        return response

    def _take_sweep(self) -> bool:
        """Print one part of the answer; false at its end. A part that breaks off is sent again as a whole."""
        first = self._response.read(1)  # unlike readline, it raises if the answer breaks off
        if not first:
            return False
        sweep = json.loads(first + self._response.readline())
        pieces = sweep.get("pieces") or []
        texts = [self._response.read(piece["size"]) for piece in pieces]
        if any(len(text) < piece["size"] for text, piece in zip(texts, pieces)):
            raise http.client.IncompleteRead(b"")
        self._cursors[sweep["node"]] = sweep["cursor"]
        for node in sweep.get("nodes") or []:  # the daemon forgets them when the job is over
            self._cursors.setdefault(node, None)
        for piece, text in zip(pieces, texts):
            self._print(sweep["node"], piece, text.decode("utf-8", "replace"))
        return True

    def _print(self, node: str, piece: dict[str, Any], text: str) -> None:
        process = f"pid={piece['pid']}" if piece["pid"] else "starting"
        where = f"{piece.get('class', '')} {process}".lstrip()
        prefix = f"({where}) " if node == self._node else f"({where}, node={node}) "
        lines = text.removesuffix("\n").split("\n")
        for k in range(0, len(lines), _AT_ONCE):  # between two writes the program's own threads may run
            some = lines[k : k + _AT_ONCE]
            if self._repeats is not None:
                self._repeats.add(piece["stream"], piece["worker"], prefix, some)
            else:
                self._write(piece["stream"], "".join([f"{prefix}{line}\n" for line in some]))


def follow(runtime: Runtime, dedup: bool) -> Output | None:
    """Begin to print what the workers of this job print; without a way to their logs, warn and go on."""
    try:
        return Output(runtime, dedup, _write)
    except (OSError, http.client.HTTPException) as e:
        get_logger().warning("log_to_driver: the logs cannot be followed (%s); use `yr logs`", e)
        return None


def _write(stream: str, text: str) -> None:
    file = sys.stderr if stream == "err" else sys.stdout
    try:
        file.write(text)
        file.flush()
    except (AttributeError, OSError, ValueError):
        pass  # the program has closed it, or has none
