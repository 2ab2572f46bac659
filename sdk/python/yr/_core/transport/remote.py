"""The way in to a node on another machine: TCP, TLS, and the proof that both know the cluster's token.

A connection begins as HTTP on the node's port, which serves everything, and changes its protocol once both
ends have proved themselves. The token is never sent. The proofs cover the certificate that the node has shown,
so that without a file of authorities TLS still reaches the node that knows the token, and nobody in between.
"""

from __future__ import annotations

import errno
import hashlib
import hmac
import json
import os
import socket
import ssl
from dataclasses import dataclass
from typing import Any

from yr._base.origin import ours
from yr._base.switching import RLock
from yr._base.system import NOWAIT, configure_tcp
from yr._core.transport.checksums import Checked
from yr._core.transport.connection import adapted

INIT_CONNECTION, UNAUTHORIZED = 4002, 1014
CONNECT_SECONDS = 10.0
PATH = "/yr/v1/session"
PROTOCOL, HTTP = "yr-line", "yr-http"  # how a connection goes on: with a session, or with requests
_SCHEME = "Yr-Proof"
_NONCE_LEN = 32
_MAX_HEAD = 32 << 10
_RECORDS = 64 << 10  # bytes that are encrypted, or read from the network, at a time


class Refused(Exception):
    """There is no way in; the text says why and what to do. ``code`` is public."""

    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = code


@dataclass(frozen=True)
class Remote:
    """Where a node is, and what proves to it and to us that the other end is right."""

    host: str
    port: int
    token: str = ""
    tls: bool = False
    authorities: str = ""  # file of those that may have signed the node's certificate
    certificate: str = ""  # of this program, and its key
    key: str = ""
    password: str = ""  # of the key
    server_name: str = ""  # that the node's certificate must carry
    proxy: tuple | None = None  # (host, port) of an HTTP proxy
    timeout: float = 0  # seconds without an acknowledgment after which a connection fails; 0: the defaults

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    def connect(self, protocol: str = PROTOCOL) -> Plain | Secure | Checked:
        """Return a connection that the node has let in. Raises ``Refused``, or ``OSError``: try again."""
        sock = adapted(self._dial())
        try:
            sock.settimeout(CONNECT_SECONDS)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            configure_tcp(sock, self.timeout, is_session=protocol == PROTOCOL)
            carrier = self._secure(sock) if self.tls else Plain(sock)
            headers = self._prove(carrier, protocol)
            return Checked(sock) if not self.tls and "yr-checksum" in headers else carrier
        except BaseException:
            sock.close()
            raise

    def _dial(self) -> socket.socket:
        if self.proxy is None:
            return socket.create_connection((self.host, self.port), self.timeout or CONNECT_SECONDS)
        sock = socket.create_connection(self.proxy, CONNECT_SECONDS)
        status, _, _ = _exchange(Plain(sock), f"CONNECT {self} HTTP/1.1\r\nHost: {self}\r\n\r\n", bodies=False)
        if status != 200:
            sock.close()
            raise Refused(
                INIT_CONNECTION,
                f"the proxy {self.proxy[0]}:{self.proxy[1]} does not connect to {self} (status {status}); "
                "unset YR_ENABLE_HTTP_PROXY to go there directly",
            )
        return sock

    def _secure(self, sock: socket.socket) -> Secure:
        try:
            carrier = Secure(sock, self._context(), self.server_name or self.host)
            carrier.handshake()
            return carrier
        except ssl.SSLCertVerificationError as e:
            raise Refused(
                INIT_CONNECTION,
                f"the certificate of the node at {self} is not accepted: {e.verify_message}; set Config.server_name "
                "to a name that it carries and verify_file_path to the authority that signed it, "
                "or give the cluster's token alone",
            ) from None
        except ssl.SSLEOFError:
            raise ConnectionResetError("the connection broke during the TLS handshake") from None
        except ssl.SSLError as e:
            if e.reason in ("WRONG_VERSION_NUMBER", "HTTP_REQUEST", "PACKET_LENGTH_TOO_LONG", "RECORD_LAYER_FAILURE"):
                text = f"the node at {self} does not speak TLS; set Config(enable_tls=False) or YR_ENABLE_TLS=false"
            else:
                text = f"TLS with the node at {self} failed: {e.reason or e}"
            raise Refused(INIT_CONNECTION, text) from None

    def _context(self) -> ssl.SSLContext:
        try:
            context = ssl.create_default_context(cafile=self.authorities or None)
            if self.token and not self.authorities:  # the proofs say who it is
                context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            if self.certificate:
                context.load_cert_chain(self.certificate, self.key or None, self.password or "")
            return context
        except (OSError, ssl.SSLError) as e:
            files = ", ".join(f for f in (self.authorities, self.certificate, self.key) if f)
            raise Refused(INIT_CONNECTION, f"the certificate files cannot be used ({files}): {e}") from None

    def _prove(self, carrier: Plain | Secure, protocol: str) -> dict[str, str]:
        """Ask for the session; answer the node's challenge and check its own proof. Return the response's headers."""
        ours, theirs = os.urandom(_NONCE_LEN), b""
        upgrade = f"Connection: Upgrade\r\nUpgrade: {protocol}\r\nYr-Nonce: {ours.hex()}\r\n"
        if not self.tls:
            upgrade += "Yr-Checksum: crc32\r\n"
        request = f"GET {PATH} HTTP/1.1\r\nHost: {self}\r\n{upgrade}"
        status, headers, body = _exchange(carrier, request + "\r\n")
        if status == 401 and self.token:
            theirs = _nonce(headers.get("www-authenticate", ""))
            proof = self._proof(b"yr driver\0", ours, theirs, carrier.certificate)
            status, headers, body = _exchange(carrier, f"{request}Authorization: {_SCHEME} {proof.hex()}\r\n\r\n")
        if status != 101:
            raise self._refusal(status, headers, body)
        if self.token:
            proof = self._proof(b"yr node\0", ours, theirs, carrier.certificate)
            if not hmac.compare_digest(headers.get(_SCHEME.lower(), ""), proof.hex()):
                raise Refused(
                    UNAUTHORIZED,
                    f"what answers at {self} does not know the token that this program has (Config.auth_token or "
                    "YR_JWT_TOKEN): it is another cluster, or somebody in between",
                )
        return dict(headers)

    def _proof(self, side: bytes, ours: bytes, theirs: bytes, certificate: bytes) -> bytes:
        secret = hmac.digest(bytes(32), self.token.encode(), "sha256")  # HKDF, one block
        key = hmac.digest(secret, b"yr driver proof 1\x01", "sha256")
        return hmac.digest(key, side + ours + theirs + hashlib.sha256(certificate).digest(), "sha256")

    def _refusal(self, status: int, headers: dict[str, str], body: bytes) -> Refused:
        # Nodes up to 0.1.0 send no Upgrade header.
        if status == 400 and (headers.get("upgrade", "").startswith("TLS/") or b"speaks TLS" in body):
            return Refused(
                INIT_CONNECTION,
                f"the node at {self} speaks TLS only; set Config(enable_tls=True) or YR_ENABLE_TLS=true",
            )
        try:
            answer = json.loads(body)
            return Refused(int(answer["code"]), f"the node at {self} refuses: {answer['message']}")
        except (ValueError, TypeError, KeyError):
            return Refused(
                INIT_CONNECTION, f"what answers at {self} is no yr daemon (status {status}); check the address"
            )


class Plain:
    """A TCP connection."""

    certificate = b""

    def __init__(self, sock: socket.socket) -> None:
        self.sock = sock

    def send(self, data: Any, flags: int = 0) -> int:
        """Write some of ``data``; raises ``BlockingIOError`` when that would wait."""
        return self.sock.send(data, flags)

    def recv(self, n: int, flags: int = 0) -> bytes:
        """Read at most ``n`` bytes."""
        return self.sock.recv(n, flags)

    def recv_into(self, view: memoryview, flags: int = 0) -> int:
        """Read into ``view``."""
        return self.sock.recv_into(view, 0, flags)

    def unsent(self) -> bool:
        """Whether something that was taken is not written yet."""
        return False

    def holds(self) -> bool:
        """Whether something came that the socket does not tell of any more."""
        return False


class Secure:
    """The same inside TLS. One thread may read while another writes: only the cryptography takes turns."""

    def __init__(self, sock: socket.socket, context: ssl.SSLContext, server_name: str) -> None:
        self.sock = sock
        self.certificate = b""
        self._in, self._out = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._in, self._out, server_hostname=server_name)
        self._turn = RLock()  # user code may come in between
        self._cipher = b""  # encrypted, not written

    def handshake(self) -> None:
        """Agree with the other end, waiting for it."""
        while True:
            try:
                self._tls.do_handshake()
                self.sock.sendall(self._out.read())
                break
            except ssl.SSLWantReadError:
                self.sock.sendall(self._out.read())
                self._feed(0)
        self.certificate = self._tls.getpeercert(True) or b""

    def _feed(self, flags: int) -> None:
        data = self.sock.recv(_RECORDS, flags)
        with self._turn:
            if data:
                self._in.write(data)
            else:
                self._in.write_eof()

    def send(self, data: Any, flags: int = 0) -> int:
        """Write some of ``data``; raises ``BlockingIOError`` when that would wait."""
        self._drain(flags)
        if self._cipher:
            raise BlockingIOError(errno.EAGAIN, "the connection is full")
        with self._turn:
            n = self._tls.write(memoryview(data)[:_RECORDS])
            self._cipher = self._out.read()
        self._drain(flags)
        return n

    def _drain(self, flags: int) -> None:
        try:
            while self._cipher:
                self._cipher = self._cipher[self.sock.send(self._cipher, flags) :]
        except BlockingIOError as e:
            if not ours(e):
                raise

    def unsent(self) -> bool:
        """Try again to write what was taken, and say whether something is left."""
        self._drain(NOWAIT)
        return bool(self._cipher)

    def recv(self, n: int, flags: int = 0) -> bytes:
        """Read at most ``n`` bytes."""
        while True:
            parts = []
            with self._turn:
                try:
                    while True:
                        if not n or not (part := self._tls.read(n)):
                            break
                        parts.append(part)
                        n -= len(part)
                    if not parts:
                        return b""
                except ssl.SSLWantReadError:
                    pass
                except (ssl.SSLZeroReturnError, ssl.SSLEOFError):
                    return b"".join(parts)
            if parts:
                return b"".join(parts)
            self._feed(flags)

    def recv_into(self, view: memoryview, flags: int = 0) -> int:
        """Read into ``view``."""
        while True:
            with self._turn:
                try:
                    return self._tls.read(len(view), view)  # type: ignore[arg-type]
                except ssl.SSLWantReadError:
                    pass
                except (ssl.SSLZeroReturnError, ssl.SSLEOFError):
                    return 0
            self._feed(flags)

    def holds(self) -> bool:
        """Whether something came that the socket does not tell of any more."""
        return self._in.pending > 0 or self._tls.pending() > 0


def _exchange(carrier: Plain | Secure, request: str, bodies: bool = True) -> tuple:
    """Send an HTTP request and return ``(status, headers, body)`` of the answer."""
    data = request.encode()
    while data:
        data = data[carrier.send(data) :]
    got = b""
    while b"\r\n\r\n" not in got:
        part = carrier.recv(4096 if bodies else 1)
        if not part or len(got) > _MAX_HEAD:
            raise Refused(
                INIT_CONNECTION, "the other end closed the connection instead of answering; check the address"
            )
        got += part
    head, _, body = got.partition(b"\r\n\r\n")
    line, *fields = head.decode("latin-1").split("\r\n")
    words = line.split(" ")
    if not line.startswith("HTTP/") or len(words) < 2 or not words[1].isdigit():
        raise Refused(INIT_CONNECTION, "what answers there does not speak HTTP; check the address")
    headers = {name.strip().lower(): value.strip() for name, _, value in (f.partition(":") for f in fields)}
    left = int(headers.get("content-length", "0") or 0) - len(body) if bodies and words[1] != "101" else 0
    while 0 < left < _MAX_HEAD and (part := carrier.recv(left)):
        body, left = body + part, left - len(part)
    return int(words[1]), headers, body


def _nonce(challenge: str) -> bytes:
    scheme, _, rest = challenge.partition(" ")
    try:
        if scheme == _SCHEME:
            return bytes.fromhex(rest.partition('nonce="')[2].rstrip('"'))
    except ValueError:
        pass
    raise Refused(
        INIT_CONNECTION, "the other end asks for another kind of proof; it is no yr daemon, or of another version"
    )
