"""Scheduled backups in a bucket that has Object Lock and lifecycle rules."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

import pytest
from node import until
from test_lasting_backups import Machines, machine, top  # noqa: F401  (fixtures)


class Bucket(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Request)
        self.objects: dict[str, bytes] = {}
        self.parts: dict[str, bytes] = {}  # an upload has one part, and its key as its ID
        self.archived: set[str] = set()

    def named(self, prefix: str) -> list[str]:
        return [key for key in sorted(self.objects) if key.startswith(prefix) and "/" not in key[len(prefix) :]]


class Request(BaseHTTPRequestHandler):
    server: Bucket

    def parse_request(self) -> bool:
        is_valid = super().parse_request()
        url = urlsplit(self.path)
        self.key, self.query = url.path.removeprefix("/vault/"), parse_qs(url.query, keep_blank_values=True)
        return is_valid

    def respond(self, body: bytes = b"", status: int = 200) -> None:
        self.send_response(status)
        for name, value in {
            "ETag": '"1"',
            "Last-Modified": self.date_time_string(),
            "Content-Length": len(body),
        }.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else body)

    def do_PUT(self) -> None:
        content = b""
        while size := int(self.rfile.readline().split(b";")[0], 16):  # signed in chunks
            content += self.rfile.read(size + 2)[:size]
        self.rfile.readline()
        if "Content-MD5" not in self.headers:
            return self.respond(status=400)
        (self.server.parts if "uploadId" in self.query else self.server.objects)[self.key] = content
        self.server.archived.discard(self.key)
        return self.respond()

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        if "uploadId" in self.query:
            self.server.objects[self.key] = self.server.parts.pop(self.key)
        self.respond(b"<Result><Bucket>vault</Bucket><UploadId>1</UploadId></Result>")

    def do_GET(self) -> None:
        if self.key:
            start = int(self.headers.get("Range", "bytes=0-").removeprefix("bytes=").split("-")[0])
            return self.respond(self.server.objects[self.key][start:])
        listing = ""
        for key in [] if "uploads" in self.query else self.server.named(self.query["prefix"][0]):
            storage_class = "GLACIER" if key in self.server.archived else "STANDARD"
            listing += f"<Contents><Key>{key}</Key><StorageClass>{storage_class}</StorageClass></Contents>"
        return self.respond(f"<Result>{listing}</Result>".encode())

    def do_HEAD(self) -> None:
        self.do_GET()


@pytest.fixture
def bucket() -> Iterator[Bucket]:
    with Bucket() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def test_the_doctor_reports_chunks_that_a_rule_has_taken(machine: Machines, bucket: Bucket) -> None:  # noqa: F811
    a = machine("a").boot()
    a.deploy()
    a.call()
    place = f'obs_endpoint="127.0.0.1:{bucket.server_port}", obs_bucket="vault", obs_https_enabled=false'
    a.yr("config", "set", f'values.backup={{{place}, obs_access_key="a", obs_secret_key="s", obs_region="r"}}')
    until(lambda: bucket.named("backups/yr-"))
    assert "are all there" in a.said("doctor", "--production", status=1)

    chunk = next(key for key in bucket.objects if "/lasting-" in key)
    bucket.archived.add(chunk)
    assert "of application shop that were removed or archived" in a.said("doctor", "--production", status=1)
    bucket.archived.clear()
    del bucket.objects[chunk]
    said = a.said("doctor", "--production", status=1)
    assert "of application shop that were removed or archived" in said and "was verified" not in said
