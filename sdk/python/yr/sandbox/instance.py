"""What runs on the node: the instance behind a ``yr.sandbox.Sandbox``."""

from __future__ import annotations

import fnmatch
import io
import json
import os
import socket
import subprocess
import sys
import tarfile
import tempfile
import threading
from collections.abc import Iterator
from concurrent.futures import Future, TimeoutError  # noqa: A004  another one before Python 3.11
from pathlib import Path
from typing import Any, Callable

from yr.decorator.instance_proxy import instance
from yr.sandbox._attached import Attached
from yr.sandbox._files import Files

__all__ = ["SandboxInstance"]


@instance
class SandboxInstance(Files):
    """Runs commands and keeps files in a directory of its own. What it started ends with it.

    Commands are plain processes of the node's user: they are kept together, not locked in.
    """

    def __init__(
        self,
        working_dir: str | None = None,
        env: dict[str, str] | None = None,
        before_checkpoint_func: Callable[[], Any] | None = None,
        after_restore_func: Callable[[], Any] | None = None,
    ) -> None:
        self.env = dict(env or {})
        self._hooks = before_checkpoint_func, after_restore_func
        self._open(working_dir)

    def _open(self, working_dir: str | None) -> None:
        own = "" if working_dir else _new_folder()
        self.working_dir = working_dir or own
        os.makedirs(self.working_dir, exist_ok=True)
        self._lock = threading.Lock()  # protects what follows
        self._number = 0
        self._running: dict[int, Future] = {}
        self._attached: dict[str, Attached] = {}
        self._guard, theirs = socket.socketpair()
        guard = os.path.join(os.path.dirname(__file__), "_guard.py")
        with theirs:
            self._process = subprocess.Popen(
                [sys.executable, "-I", "-S", guard, str(theirs.fileno()), own],
                pass_fds=[theirs.fileno()],
                start_new_session=True,  # it outlives this process by the moment that it needs
            )
        threading.Thread(target=self._listen, name="yr-sandbox", daemon=True).start()

    def __yr_shutdown__(self, grace_period_second: int) -> None:
        """End everything that was started."""
        self._guard.shutdown(socket.SHUT_RDWR)
        self._process.wait()

    # ---- commands

    def execute(
        self,
        command: str | list[str],
        working_dir: str | None = None,
        env: dict[str, str] | None = None,
        timeout: float | None = None,
    ) -> dict[str, Any]:
        """Run a command to its end; see ``Sandbox.exec``."""
        with tempfile.TemporaryDirectory(prefix="yr_exec_") as files:
            out, err = os.path.join(files, "out"), os.path.join(files, "err")
            order = {
                "argv": ["/bin/sh", "-c", command] if isinstance(command, str) else list(command),
                "cwd": os.path.join(self.working_dir, working_dir or ""),
                "env": {**os.environ, **self.env, **(env or {})},
                "out": out,
                "err": err,
            }
            ended: Future = Future()
            number = self._start(order, ended)
            late = ""
            try:
                answer = ended.result(timeout)
            except TimeoutError:
                self._kill(number)
                answer, late = ended.result(), f"the command timed out after {timeout} s"
            text = [Path(f).read_text(errors="replace") if os.path.exists(f) else "" for f in (out, err)]
        problem = late or answer.get("error", "")
        return {
            "returncode": -1 if problem else answer["status"],
            "stdout": text[0],
            "stderr": text[1] + problem,
        }

    def attach(
        self, argv: list[str], terminal: str, rows: int, columns: int, options: dict[str, Any] | None = None
    ) -> str:
        """Start a command, in a terminal of that kind if one is named. Return its number for ``tell`` and ``hear``."""
        options = options or {}
        command = Attached(argv, bool(terminal), bool(options.get("no_stdin")))
        command.resize(rows, columns)
        env = {**os.environ, **self.env, **({"TERM": terminal} if terminal else {})}
        env.update(options.get("env") or {})
        cwd = os.path.join(self.working_dir, options.get("cwd") or "")
        number = self._start({**command.order, "cwd": cwd, "env": env}, command.ended)
        self._attached[str(number)] = command
        if options.get("timeout"):
            timer = threading.Timer(options["timeout"], self._kill, [number])
            timer.daemon = True
            timer.start()
            command.ended.add_done_callback(lambda _: timer.cancel())
        return str(number)

    def _kill(self, number: int) -> None:
        with self._lock:
            self._order({"kill": number})

    def hand_over(self) -> None:
        """Return nothing, unlike the restored instance of a sandbox with an image."""

    def tell(self, number: str, data: bytes | None, close: bool, kill: bool, rows: int, columns: int) -> int:
        """Give a command input, the end of that, SIGKILL or a size. Return how many bytes it took."""
        command = self._command(number)
        if kill:
            self._kill(int(number))
            self._attached.pop(number, None)
        if rows:
            command.resize(rows, columns)
        taken = command.write(data) if data else 0
        if close and taken == len(data or b""):
            command.close_input()
        return taken

    def hear(self, number: str) -> dict[str, Any]:
        """Wait a moment for a command's output. With the last comes its exit code, and it is forgotten."""
        news = self._command(number).read()
        if "exit_code" in news:
            self._attached.pop(number, None)
        return news

    def _command(self, number: str) -> Attached:
        command = self._attached.get(number)
        if command is None:
            raise LookupError(f"this sandbox has no command {number}; it may have ended")
        return command

    def _start(self, order: dict[str, Any], ended: Future) -> int:
        with self._lock:
            self._number += 1
            self._running[self._number] = ended
            self._order({"id": self._number, "mark": True, **order})
            return self._number

    def _order(self, order: dict[str, Any]) -> None:
        self._guard.sendall(json.dumps(order).encode() + b"\n")

    def _listen(self) -> None:
        with self._guard.makefile("rb") as answers:
            for line in answers:
                answer = json.loads(line)
                with self._lock:
                    ended = self._running.pop(answer["id"])
                ended.set_result(answer)
        for ended in list(self._running.values()):
            ended.set_result({"error": "the sandbox has ended"})

    # ---- files

    def list_files(
        self,
        path: str = ".",
        recursive: bool = False,
        max_depth: int | None = None,
        include_files: bool = True,
        include_dirs: bool = True,
    ) -> dict[str, Any]:
        """See ``Sandbox.list_files``."""
        # As openYuanrong counts: with 0, what the directories in ``path`` have is listed too.
        depth = 1 if not recursive else None if max_depth is None else max_depth + 2
        found = (_describe(p) for p in _walk(self._at(path), depth))
        return {"items": [item for item in found if (include_dirs if item["is_directory"] else include_files)]}

    def search_files(self, path: str, pattern: str, exclude_patterns: list[str] | None = None) -> dict[str, Any]:
        """See ``Sandbox.search_files``."""
        top = self._at(path)
        found = (p for p in _walk(top, None) if matches(str(p.relative_to(top)), pattern, exclude_patterns))
        return {"items": [_describe(p) for p in found]}

    def get_working_dir(self) -> str:
        """Where commands run."""
        return self.working_dir

    def cleanup(self) -> None:
        """Remove what lies in the working directory."""
        self.execute(["find", ".", "-mindepth", "1", "-delete"])

    def get_internal_urls(self) -> dict[int, str]:
        """The addresses under which others in the cluster reach the ports."""
        host = os.environ.get("YR_INTERNAL_HOST_IP") or os.environ.get("HOST_IP")
        urls = {}
        for mapping in os.environ.get("YR_PORT_FORWARDINGS", "").split(";"):
            parts = mapping.split(":")
            if host and len(parts) == 3 and parts[1].isdigit() and parts[2].isdigit():
                scheme = "https" if parts[0].lower() == "https" else "http"
                urls[int(parts[2])] = f"{scheme}://{host}:{parts[1]}"
        return urls

    # ---- checkpoints: the files of the working directory, not the processes

    def __yr_before_snapshot__(self) -> None:
        if self._hooks[0] is not None:
            self._hooks[0]()

    def __yr_after_snapstart__(self) -> None:
        if self._hooks[1] is not None:
            self._hooks[1]()

    def __getstate__(self) -> dict[str, Any]:
        archive = io.BytesIO()
        with tarfile.open(fileobj=archive, mode="w:gz", compresslevel=1) as tar:
            tar.add(self.working_dir, arcname=".")
        return {"env": self.env, "_hooks": self._hooks, "files": archive.getvalue()}

    def __setstate__(self, state: dict[str, Any]) -> None:
        self.env, self._hooks = state["env"], state["_hooks"]
        self._open(None)
        with tarfile.open(fileobj=io.BytesIO(state["files"])) as tar:
            tar.extractall(self.working_dir)


def matches(path: str, pattern: str, excluded: list[str] | None) -> bool:
    """Return whether a relative path, or its last part, fits the pattern and none of the excluded ones."""
    names = [os.path.basename(path), path]
    return bool(fnmatch.filter(names, pattern)) and not any(fnmatch.filter(names, e) for e in excluded or ())


def _walk(top: Path, depth: int | None) -> Iterator[Path]:
    """Everything below a directory, at most so many levels down; links are not followed."""
    for entry in sorted(top.iterdir()):
        yield entry
        if entry.is_dir() and not entry.is_symlink() and depth != 1:
            yield from _walk(entry, None if depth is None else depth - 1)


def _describe(path: Path) -> dict[str, Any]:
    status = path.lstat()
    directory = path.is_dir()
    return {
        "name": path.name,
        "path": str(path),
        "size": status.st_size,
        "is_directory": directory,
        "modified_time": status.st_mtime,
        "type": "directory" if directory else path.suffix,
    }


def _new_folder() -> str:
    try:
        return tempfile.mkdtemp(prefix="yr_sandbox_", dir="/tmp")
    except PermissionError:  # Landlock gives a tenant only its own $TMPDIR
        return tempfile.mkdtemp(prefix="yr_sandbox_")
