"""What a site would otherwise need nginx for: slow visitors and uploaded files. Also gevent, and stuck threads."""

from __future__ import annotations

import contextlib
import http.client
import os
import re
import socket
import sys
import zlib
from collections.abc import Iterator
from pathlib import Path

import pytest
from node import TIMEOUT, Node, until

SITE = """
import threading, zlib

def events():
    yield b"data: first\\n\\n"
    threading.Event().wait()

def app(environ, start_response):
    path, length = environ["PATH_INFO"], int(environ.get("CONTENT_LENGTH") or 0)
    start_response("200 OK", [("Content-Type", "text/event-stream" if path == "/events" else "text/plain")])
    if path == "/events":
        return events()
    if path == "/large":
        return (bytes([n]) * 100_000 for n in range(250))
    return [b"%d" % zlib.crc32(environ["wsgi.input"].read(1 if path == "/peek" else length))]
"""
ENTRY = 'entry = "shop:app"\n'
GUNICORN = f'command = "{sys.executable} -m gunicorn -b $HOST:$PORT --timeout 0 shop:app"\n'
ONE_SLOT = "concurrency = 1\n"
FILES, LASTING = 'files = { "/media" = "media" }\n', 'lasting = ["media"]\n'
PHOTO = os.urandom(3 << 20)
both_kinds = pytest.mark.parametrize("kind", [ENTRY, GUNICORN], ids=["entry", "gunicorn"])


class Site(contextlib.ExitStack):
    def __init__(self, node: Node, folder: Path) -> None:
        super().__init__()
        self.node, self.folder = node, folder

    def deploy(self, service: str, *flags: str, code: str = SITE, top: str = "", status: int = 0) -> str:
        """Returns both streams of the command."""
        if edition := os.environ.get("YR_EDITION"):
            top += f'edition = "{edition}"\n'
        service = f"[tool.yr.services.web]\npublic = true\nmax = 1\npre-stop-timeout = 1\n{service}"
        (self.folder / "shop.py").write_text(code)
        (self.folder / "pyproject.toml").write_text(f'[tool.yr]\nname = "shop"\n{top}{service}')
        command = *self.node.command, "deploy", self.folder, *flags, "--log-dir-prefix", self.node.prefix
        return self.node.run("sh", "-c", '"$@" 2>&1', "sh", *command, status=status)

    def visit(self, method: str, path: str, length: int = 0, first: bytes = b"") -> http.client.HTTPConnection:
        """Sends the beginning of a request."""
        visitor = self.enter_context(contextlib.closing(http.client.HTTPConnection(self.node.address, timeout=TIMEOUT)))
        visitor.request(method, "/apps/shop/web" + path, first, {"Content-Length": str(length)})
        return visitor

    def front_page(self) -> bytes:
        return self.visit("GET", "/").getresponse().read()

    def upload_slowly(self, photo: bytes) -> None:
        """Uploads end in the opposite order, which they could not if the first held the only thread."""
        visitors = [self.visit("POST", "/", len(photo), photo[:-1]) for _ in range(4)]
        assert self.front_page() == b"0"
        for visitor in reversed(visitors):
            visitor.send(photo[-1:])
            assert int(visitor.getresponse().read()) == zlib.crc32(photo)

    def check_streamed(self) -> None:
        assert int(self.visit("POST", "/peek", len(PHOTO), PHOTO[:50_000]).getresponse().read()) == zlib.crc32(
            PHOTO[:1]
        )


@pytest.fixture
def site(node: Node, tmp_path: Path) -> Iterator[Site]:
    with Site(node, tmp_path) as site:
        yield site


@both_kinds
def test_slow_uploads_hold_no_thread(site: Site, kind: str) -> None:
    site.deploy(kind + ONE_SLOT)
    site.upload_slowly(PHOTO)
    if kind == ENTRY:
        without_length = iter([PHOTO])
        assert int(site.node.http("/apps/shop/web/", without_length)) == zlib.crc32(PHOTO)


@both_kinds
def test_slow_downloads_hold_no_thread(site: Site, kind: str) -> None:
    site.deploy(kind + ONE_SLOT)
    unread = [site.visit("GET", "/large").getresponse() for _ in range(2)]
    assert site.front_page() == b"0"
    expected = zlib.crc32(b"".join(bytes([n]) * 100_000 for n in range(250)))
    assert [zlib.crc32(response.read()) for response in unread] == [expected] * 2


@pytest.mark.edition("")
def test_without_an_edition_a_large_upload_is_streamed(site: Site) -> None:
    site.deploy(ENTRY + ONE_SLOT)
    site.upload_slowly(PHOTO[: 1 << 20])
    site.check_streamed()
    site.deploy(ENTRY + ONE_SLOT + "buffer = true")
    site.upload_slowly(PHOTO)


@pytest.mark.long
def test_an_upload_outlives_a_release_that_turns_buffers_off(site: Site) -> None:
    site.deploy(ENTRY)
    visitor = site.visit("POST", "/", len(PHOTO), PHOTO[:-1])
    site.deploy(ENTRY + "buffer = false")
    visitor.send(PHOTO[-1:])
    assert int(visitor.getresponse().read()) == zlib.crc32(PHOTO)
    site.check_streamed()
    site.node.yr("apps", "remove", "shop", "--yes")
    site.node.yr("deploy", site.folder / "shop.py:app", "--name", "shop/web", "--public", "--buffer=false")
    site.check_streamed()


def test_django_is_told_how_to_serve_its_uploads(site: Site) -> None:
    code = """
import pathlib
from django.conf import settings
from django.core.files.base import ContentFile
from django.core.files.storage import default_storage as storage
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path

media = pathlib.Path(__file__).resolve().parent / "media"
settings.configure(ROOT_URLCONF="shop", ALLOWED_HOSTS=["*"], MEDIA_ROOT=media, MEDIA_URL="media/")
urlpatterns = [path("save", lambda request: HttpResponse(storage.save("a/b c.png", ContentFile(request.body))))]
app = get_wsgi_application()
"""
    advice = f'add "media" to lasting in [tool.yr], and add {FILES.strip()} to [tool.yr.services.web]'
    assert advice in site.deploy(ENTRY, code=code)
    assert 'add "media" to lasting' in site.deploy(ENTRY + FILES, code=code, status=1)
    assert f"uploads, add {FILES.strip()}" in site.deploy(ENTRY, code=code, top=LASTING)
    assert site.node.http("/apps/shop/web/save", "pixels") == "a/b c.png"
    assert site.node.ask("GET", "/apps/shop/web/media/a/b%20c.png")[0] == 404
    said = site.deploy(ENTRY + FILES, code=code, top=LASTING)
    assert "MEDIA_ROOT" not in said
    assert site.node.http("/media/a/b%20c.png", at=re.findall(r"http://([\d.:]+)", said)[0], headers={}) == "pixels"


@pytest.mark.parametrize("interface", ["wsgi", "asgi"])
def test_djangos_static_files_are_served(site: Site, interface: str) -> None:
    code = f"""
import pathlib
from django.conf import settings
from django.core.{interface} import get_{interface}_application

settings.configure(ROOT_URLCONF="shop", ALLOWED_HOSTS=["*"], INSTALLED_APPS=["django.contrib.staticfiles"],
                   STATIC_URL="/static/", STATICFILES_DIRS=[pathlib.Path(__file__).parent / "assets"])
urlpatterns = []
app = get_{interface}_application()
"""
    (site.folder / "assets").mkdir()
    (site.folder / "assets/photo.png").write_bytes(PHOTO)
    site.deploy(ENTRY, code=code)
    visitor = site.visit("GET", "/static/photo.png")
    photo = visitor.getresponse()
    assert (photo.headers["Content-Type"], photo.read()) == ("image/png", PHOTO)
    visitor.request("GET", "/apps/shop/web/static/photo.png", headers={"If-None-Match": photo.headers["ETag"]})
    assert visitor.getresponse().status == 304
    assert site.visit("HEAD", "/static/photo.png").getresponse().headers["Content-Length"] == str(len(PHOTO))
    for path in "/static/", "/static/missing.png", "/static/%2e%2e/shop.py":
        assert site.visit("GET", path).getresponse().status == 404


@pytest.mark.long
def test_every_node_serves_the_files_of_a_tenants_command(
    tmp_path: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    a, b = (Node(tmp_path_factory.mktemp(name), YR_PYTHON=sys.executable) for name in "ab")
    with a.start(values={"node_id": "a"}), b.start(join=a, values={"node_id": "b"}), Site(a, tmp_path) as site:
        top = LASTING + 'lasting-node = "b"\nenv.DJANGO_SETTINGS_MODULE = "shop"\n'
        code = SITE + 'open("media/note.txt", "w").write("0123456789")'
        assert FILES.strip() in site.deploy(GUNICORN, "--tenant=team", code=code, top=top)
        site.deploy(GUNICORN + FILES, "--tenant=team", code=code, top=top)
        request = "GET", "/apps/team@shop/web/media/note.txt", None, {"Range": "bytes=2-4"}
        assert a.ask(*request) == b.ask(*request) == (206, "234")
        b.stop("--no-handover")
        assert a.ask(*request)[0] == 502
        b.start(join=a, values={"node_id": "b"})
        until(lambda: a.ask(*request) == (206, "234"))


@pytest.mark.parametrize(
    "patch",
    [
        "from gevent import monkey; monkey.patch_all()",
        pytest.param("import eventlet; eventlet.monkey_patch()", marks=pytest.mark.long),
    ],
    ids=["gevent", "eventlet"],
)
def test_a_project_that_patches_threads_is_given_its_command(site: Site, patch: str) -> None:
    said = site.deploy(ENTRY + "initializer-timeout = 60", code=patch + SITE, status=1)
    assert "patch Python's threads" in said
    site.deploy(re.findall('command = ".*"', said)[0], code=patch + SITE)
    for _ in range(40):
        site.visit("GET", "/events")
    assert site.front_page() == b"0"


@pytest.mark.long
def test_an_entry_that_leaves_threads_alone_runs_with_a_warning(site: Site) -> None:
    code = "from gevent import monkey; monkey.patch_all(thread=False, select=False)" + SITE
    assert "gunicorn -k gevent -b $HOST:$PORT shop:app" in site.deploy(ENTRY, code=code)
    assert [site.front_page() for _ in range(20)] == [b"0"] * 20


@pytest.mark.long
def test_stuck_threads_are_shown_and_freed_when_their_visitors_leave(site: Site) -> None:
    site.deploy(ENTRY + "concurrency = 2")
    visitors = [site.visit("GET", "/events") for _ in range(2)]
    assert [visitor.getresponse().readline() for visitor in visitors] == [b"data: first\n"] * 2
    until(lambda: "degraded" in site.node.yr("apps", "list"))
    assert "stuck" in site.node.yr("apps", "show", "shop")
    assert "stuck" in site.node.yr("list", "services")
    for visitor in visitors:
        visitor.sock.shutdown(socket.SHUT_RDWR)
    assert site.front_page() == b"0"
    assert "degraded" not in site.node.yr("apps", "list")


@pytest.mark.long
@pytest.mark.parametrize("check", ["", 'ready-path = "/"'], ids=["visitor", "check"])
def test_a_command_with_fewer_threads_than_slots_is_shown_as_stuck(site: Site, check: str) -> None:
    site.deploy(GUNICORN + check)
    assert site.visit("GET", "/events").getresponse().readline() == b"data: first\n"
    if not check:
        site.visit("GET", "/").close()
    until(lambda: "stuck" in site.node.yr("apps", "show", "shop"))
