"""Debugging what runs elsewhere: ``yr.set_trace()`` there, a :class:`DebugServer` here, and pdb in a terminal.

In a function or a method:

    yr.set_trace()                          # stops here, and waits for a terminal

In the driver, or in another program that has called ``yr.init``:

    yr.DebugServer("127.0.0.1", 5555)       # then, in a terminal: nc 127.0.0.1 5555

Who stops says so in a key of the cluster, with a secret that the server shows when it connects. Ending the session, by
``quit`` or by closing the terminal, lets the program go on without it.
"""

from __future__ import annotations

import functools
import hmac
import json
import os
import pdb
import secrets
import socket
import sys
import threading
import time
from types import FrameType
from typing import Any, Callable

from yr import kv
from yr._core.services import runtime as core
from yr.log import get_logger
from yr.runtime_holder import global_runtime

__all__ = ["DebugServer", "set_trace"]

_KEYS = "yr-debug/"
_LIFETIME = 24 * 3600  # seconds that somebody is waited for
_LOOK = 0.2  # seconds between two looks for who waits


class _RemotePdb(pdb.Pdb):
    """pdb at the other end of a connection, which ends when there is nothing left to stop for."""

    def __init__(self, connection: socket.socket) -> None:
        self._connection = connection
        self._file = connection.makefile("rw", encoding="utf-8", errors="replace", newline="\n")
        super().__init__(stdin=self._file, stdout=self._file, nosigint=True, readrc=False)
        self.prompt = "(Pdb) "

    def set_continue(self) -> None:
        super().set_continue()
        if not self.breaks:
            self.hang_up()

    def do_quit(self, arg: str) -> bool:
        """Leave the program alone: breakpoints are removed, and it goes on."""
        self.clear_all_breaks()
        self.set_continue()
        return True

    do_q = do_exit = do_EOF = do_quit

    def hang_up(self) -> None:
        """End the session."""
        for close in (self._file.close, self._connection.close):
            try:
                close()
            except OSError:
                pass


def set_trace(frame: FrameType | None = None) -> None:
    """Stop here and wait for a debugger; see ``yr.DebugServer``.

    In a driver this is ``pdb.set_trace()``. The worker gives its CPU share to others while it waits for somebody.
    """
    frame = frame or sys._getframe(1)
    runtime = core.current()
    if runtime is None or runtime.role != core.ROLE_WORKER:
        pdb.Pdb().set_trace(frame)
        return
    _connect().set_trace(frame)


def _connect() -> _RemotePdb:
    """Wait until a server has connected and shown the secret."""
    runtime = global_runtime.get_runtime()
    key = f"{_KEYS}{runtime.job}/{os.environ.get('INSTANCE_ID', os.getpid())}"
    secret = secrets.token_hex(16)
    with socket.create_server((runtime.node_ip, int(os.environ.get("YR_DEBUG_SERVER_PORT") or 0))) as listener:
        where = {"address": listener.getsockname()[:2], "secret": secret}
        kv.kv_write(key, json.dumps(where).encode(), ttl_second=_LIFETIME)
        print(
            f"yr: process {os.getpid()} waits for a debugger; connect a terminal to a yr.DebugServer", file=sys.stderr
        )
        try:
            with runtime.blocked():
                while True:
                    connection, _ = listener.accept()
                    connection.settimeout(5)
                    try:
                        shown = connection.recv(len(secret), socket.MSG_WAITALL)
                    except OSError:
                        shown = b""
                    if hmac.compare_digest(shown, secret.encode()):
                        connection.settimeout(None)
                        return _RemotePdb(connection)
                    connection.close()
        finally:
            kv.kv_del(key)


def under_debugger(find: Callable[..., Callable[..., Any]]) -> Callable[..., Callable[..., Any]]:
    """Of what finds user code, make what finds it such that each call begins in the debugger."""

    def found(*args: Any) -> Callable[..., Any]:
        function = find(*args)

        @functools.wraps(function, updated=())
        def run(*args: Any, **kwargs: Any) -> Any:
            session = _connect()
            try:
                return session.runcall(function, *args, **kwargs)
            finally:
                session.hang_up()

        return run

    return found


class DebugServer:
    """Connects terminals with the functions and instances of this job that wait in ``yr.set_trace()``.

    Each terminal (``nc HOST PORT``) gets the next one that waits, or waits for one itself. Whoever can connect can run
    code in the cluster: give ``host="127.0.0.1"`` where others reach this machine.

    ``continue`` without breakpoints, ``quit``, or closing the terminal ends the session, and the function continues.
    Attaching to a waiting function needs a secret that only programs of the same tenant can read.

    Args:
        host, port: where to listen; port 0 chooses one, see ``port``.
    """

    def __init__(self, host: str = "0.0.0.0", port: int = 5555) -> None:
        self._runtime = global_runtime.get_runtime()
        self._listener = socket.create_server((host, port))
        self.host, self.port = self._listener.getsockname()[:2]
        threading.Thread(target=self._serve, name="yr-debug-server", daemon=True).start()
        get_logger().info("debug server at %s:%d", self.host, self.port)

    def close(self) -> None:
        """Accept no more terminals."""
        try:
            self._listener.shutdown(socket.SHUT_RDWR)  # wakes the thread that accepts
        except OSError:
            pass
        self._listener.close()

    def _serve(self) -> None:
        while True:
            try:
                terminal, _ = self._listener.accept()
            except OSError:
                return
            threading.Thread(target=self._relay, args=(terminal,), name="yr-debug", daemon=True).start()

    def _relay(self, terminal: socket.socket) -> None:
        terminal.sendall(b"waiting for yr.set_trace() ...\n")
        worker = None
        while worker is None:
            if self._runtime.closed or self._listener.fileno() < 0:
                terminal.close()
                return
            worker = self._next()
            if worker is None:
                time.sleep(_LOOK)
        threading.Thread(target=_pass, args=(terminal, worker), name="yr-debug", daemon=True).start()
        _pass(worker, terminal)

    def _next(self) -> socket.socket | None:
        """Connect to the first that waits; one that has ended meanwhile is forgotten."""
        prefix = f"{_KEYS}{self._runtime.job}/".encode()
        answer = self._runtime.keys.ask({"list": {"prefix": prefix, "limit": 100}}, 5000)
        for stat in answer.get("keys", ()):
            key = stat["key"].decode()
            try:
                where = json.loads(bytes(kv.kv_read(key, 0)))
                worker = socket.create_connection(tuple(where["address"]), 5)
                worker.settimeout(None)
                worker.sendall(where["secret"].encode())
            except RuntimeError:  # somebody else was faster
                continue
            except OSError:
                kv.kv_del(key)
                continue
            return worker
        return None


def _pass(source: socket.socket, target: socket.socket) -> None:
    """Pass on what comes until one end hangs up; then both do."""
    try:
        while data := source.recv(65536):
            target.sendall(data)
    except OSError:
        pass
    for end in (source, target):
        try:
            end.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass
        end.close()
