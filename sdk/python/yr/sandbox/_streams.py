"""Commands whose output arrives while they run, and the Python session, which is such a command."""

from __future__ import annotations

import codecs
import contextlib
import hashlib
import json
import secrets
import time
from pathlib import Path
from typing import Any, Callable, Optional

OnOutput = Optional[Callable[[str], object]]

_MAX_KEPT = 4 << 20  # characters of each stream
_MAX_OUTCOME = 32 << 20
_INPUT_CHUNK = 256 << 10
_KERNEL_SLACK = 90  # seconds by which the session's client may be late with its own timeout
# A file in the working directory must not replace a module that the session itself imports.
_BOOTSTRAP = "import sys; sys.path = [p for p in sys.path if p]; exec(sys.argv.pop(1))"


class Stream:
    """Decodes one output stream, passes it to a callback, and keeps its beginning."""

    def __init__(self, callback: OnOutput) -> None:
        self._callback = callback
        self._decoder = codecs.getincrementaldecoder("utf-8")("replace")
        self._parts: list[str] = []
        self.size = 0

    def add(self, data: bytes, final: bool) -> None:
        """Take the next bytes."""
        text = self._decoder.decode(data, final)
        if text and self.size < _MAX_KEPT:
            self._parts.append(text[: _MAX_KEPT - self.size])
        self.size += len(text)
        if text and self._callback:
            self._callback(text)

    def text(self) -> str:
        """Return what was kept."""
        return "".join(self._parts)


class _MarkedStream(Stream):
    """A stream that ends at a marker, which begins with its only zero byte. ``outcome`` is what follows."""

    def __init__(self, callback: OnOutput, marker: bytes) -> None:
        super().__init__(callback)
        self._marker, self._held = marker, b""
        self.outcome: bytearray | None = None

    def add(self, data: bytes, final: bool) -> None:
        if self.outcome is not None:
            self.outcome += data[: _MAX_OUTCOME - len(self.outcome)]
            return
        data, found, rest = (self._held + data).partition(self._marker)
        self._held, zero = b"", data.rfind(b"\0")
        if found:
            self.outcome = bytearray(rest)
        elif zero >= 0 and not final and self._marker.startswith(data[zero:]):
            data, self._held = data[:zero], data[zero:]
        super().add(data, final or bool(found))


def run(
    call: Callable[..., Any], argv: list[str], options: dict[str, Any], out: Stream, err: Stream, stdin: bytes = b""
) -> dict[str, Any]:
    """Run a command with the options ``cwd``, ``env`` and ``timeout``, and return a result like that of ``exec``."""
    timeout, news = options.get("timeout"), {}
    deadline = time.monotonic() + (timeout or float("inf"))
    try:
        number = call("attach", argv, "", 0, 0, {**options, "no_stdin": not stdin})
    except OSError as e:
        return {"returncode": -1, "stdout": "", "stderr": str(e)}
    try:
        closed = False
        while "exit_code" not in news:
            if not closed:
                taken = call("tell", number, stdin[:_INPUT_CHUNK], len(stdin) <= _INPUT_CHUNK, False, 0, 0)
                stdin = stdin[taken:]
                closed = not stdin
                if taken:
                    continue
            news = call("hear", number)
            out.add(bytes(news.get("stdout", b"")), "exit_code" in news)
            err.add(bytes(news.get("stderr", b"")), "exit_code" in news)
    except BaseException:
        with contextlib.suppress(Exception):  # the first error is the one to report
            call("tell", number, b"", False, True, 0, 0)
        raise
    code, notes = news["exit_code"], ""
    if code == 128 + 9 and time.monotonic() >= deadline:  # SIGKILL
        code, notes = -1, f"the command timed out after {timeout} s"
    if max(out.size, err.size) > _MAX_KEPT:
        notes += "\nthe output was truncated"
    return {"returncode": code, "stdout": out.text(), "stderr": err.text() + notes}


def run_code(
    call: Callable[..., Any],
    session: str,
    code: str,
    timeout: float | None,
    on_stdout: OnOutput,
    on_stderr: OnOutput,
    ipython: bool,
) -> dict[str, Any]:
    """See ``Sandbox.run_code``."""
    marker = secrets.token_hex(16)
    kernel, cells = (Path(__file__).with_name(file).read_text() for file in ("_kernel.py", "_cells.py"))
    name = hashlib.sha256(session.encode()).hexdigest()
    argv = ["python3", "-u", "-c", _BOOTSTRAP, kernel, name, marker, str(timeout or 0), cells, str(ipython)]
    out = _MarkedStream(on_stdout, f"\0{marker}".encode())
    options = {"timeout": timeout and 2 * timeout + _KERNEL_SLACK}  # the code may wait as long as it may run
    done = run(call, argv, options, out, Stream(on_stderr), code.encode())
    try:
        outcome = dict(json.loads((out.outcome or b"").partition(b"\n")[0]))
    except (ValueError, TypeError):
        outcome = {"error": f"python3 gave no result (exit code {done['returncode']}): {done['stderr'][-2000:]}"}
    return {
        "stdout": done["stdout"],
        "stderr": done["stderr"],
        "result": outcome.get("result"),
        "error": outcome.get("error"),
        "new_session": bool(outcome.get("new_session")),
        **({"outputs": outcome["outputs"]} if outcome.get("outputs") else {}),
    }
