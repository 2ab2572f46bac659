"""What the daemon tells over HTTP: lists of the whole cluster, for people and for programs."""

from __future__ import annotations

import contextlib
import functools
import http.client
import io
import json
import os
import socket
from typing import Any
from urllib.parse import urlencode

from yr._core.process.identity import token_of

PAGE = 1000


@functools.lru_cache(maxsize=8)
def tenant_header(tenant: str) -> str:
    """Return the header line that says in which tenant the names of a request are meant."""
    return f"X-Tenant-Id: {tenant}\r\n" if tenant.isprintable() else ""


class DaemonSilent(Exception):
    """No answer came; the text says why."""


class Connection(http.client.HTTPConnection):
    """HTTP with the daemon of a session: over the Unix socket beside the session's, or to a node elsewhere.

    Args:
        where: what the session was opened with (``Session.path``).
        timeout: seconds for each step; ``None`` waits for ever.
    """

    def __init__(self, where: Any, timeout: float | None) -> None:
        super().__init__("yr", timeout=timeout)
        self._where = where

    def putrequest(self, *args: Any, **options: Any) -> None:
        super().putrequest(*args, **options)
        if token := token_of(self._where):
            self.putheader("Authorization", f"Bearer {token}")

    def connect(self) -> None:
        if isinstance(self._where, str):
            self.sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
            self.sock.settimeout(self.timeout)
            self.sock.connect(os.path.join(os.path.dirname(self._where), "api.sock"))
            return
        from yr._core.transport.remote import HTTP, Refused

        try:
            carrier = self._where.connect(HTTP)
        except Refused as e:
            raise ConnectionRefusedError(str(e)) from None
        carrier.sock.settimeout(self.timeout)
        self.sock = _Stream(carrier)


class KeptConnection:
    """One for many small requests. ``http.client`` takes longer for each than the daemon does to write it to disk."""

    def __init__(self, where: Any) -> None:
        self._connection: Any = Connection(where, None)
        self._answers: Any = None
        self._authorization = f"Authorization: Bearer {token}\r\n" if (token := token_of(where)) else ""

    def exchange(self, method: str, target: str, headers: str, body: bytes, timeout: float) -> tuple[int, bytes]:
        """hot: return status and body of the answer. After ``OSError`` it is to be closed."""
        connection = self._connection
        if connection.timeout != timeout and connection.sock is not None:
            getattr(connection.sock, "carrier", connection).sock.settimeout(timeout)
        connection.timeout = timeout
        if connection.sock is None:
            self._connection.connect()
            self._answers = self._connection.sock.makefile("rb")
        headers += self._authorization
        # With 1.0 no answer comes in chunks: it has a length, or ends with the connection.
        head = f"{method} {target} HTTP/1.0\r\nConnection: keep-alive\r\n{headers}Content-Length: {len(body)}\r\n\r\n"
        with contextlib.suppress(BrokenPipeError):  # a body that is too large is answered before its end
            connection.sock.sendall(head.encode() + body)
        first, length, kept = self._answers.readline(), -1, False
        while (line := self._answers.readline().lower()) != b"\r\n":
            if not line:
                raise ConnectionResetError("the connection has ended")
            if line.startswith(b"content-length:"):
                length = int(line[15:])
            kept = kept or line == b"connection: keep-alive\r\n"
        answer = self._answers.read(length)
        if len(answer) < length:
            raise ConnectionResetError("the connection has ended")
        if not kept:
            self.close()
        return int(first[9:12]), answer

    def close(self) -> None:
        """Hang up; the next request connects again."""
        if self._answers is not None:
            self._answers.close()
        self._connection.close()


class _Stream:
    """A connection to a node elsewhere as ``http.client`` wants a socket: open until its files are closed too."""

    def __init__(self, carrier: Any) -> None:
        self.carrier = carrier
        self._users = 1

    def sendall(self, data: Any) -> None:
        """Write all of ``data``."""
        view = memoryview(data)
        while view:
            view = view[self.carrier.send(view) :]

    def makefile(self, mode: str, buffering: int = -1) -> io.BufferedReader:
        """Return a file to read answers from."""
        self._users += 1
        return io.BufferedReader(_Reader(self))

    def close(self) -> None:
        """Hang up, if nobody reads."""
        self._users -= 1
        if not self._users:
            self.carrier.sock.close()


class _Reader(io.RawIOBase):
    def __init__(self, stream: _Stream) -> None:
        self._stream = stream

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        n: int = self._stream.carrier.recv_into(memoryview(buffer))
        return n

    def close(self) -> None:
        if not self.closed:
            self._stream.close()
        super().close()


def items(where: Any, path: str, timeout: float, **query: str) -> list[dict[str, Any]]:
    """Every entry of a list such as ``/yr/v1/nodes``.

    Args:
        where: what the session was opened with (``Session.path``).
        path: of the list.
        timeout: seconds that each answer may take.
        query: filters.

    Raises:
        TimeoutError: an answer took longer.
        DaemonSilent: there is no daemon, or it refused.
    """
    connection = Connection(where, timeout)
    found: list[dict[str, Any]] = []
    try:
        while True:
            window = {"offset": str(len(found)), "limit": str(PAGE)}
            connection.request("GET", f"{path}?{urlencode({**query, **window})}")
            response = connection.getresponse()
            answer = json.loads(response.read())
            if response.status != 200:
                raise DaemonSilent(f"{answer.get('message', response.reason)} (code {answer.get('code', 0)})")
            found += answer["items"]
            if not answer["items"] or len(found) >= answer["total"]:
                return found
    except TimeoutError:
        raise
    except (OSError, http.client.HTTPException, ValueError, KeyError) as e:
        raise DaemonSilent(f"the yr daemon does not answer ({e or type(e).__name__}); see `yr status`") from e
    finally:
        connection.close()
