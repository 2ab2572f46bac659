"""Images from this machine's packages, a registry on loopback, and nodes, for the tests and the benchmark."""

from __future__ import annotations

import base64
import hashlib
import io
import json
import os
import platform
import re
import subprocess
import sys
import sysconfig
import tarfile
import threading
from collections.abc import Iterator, Sequence
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "harness"))  # for programs that pytest does not start

import node as harness
from node import YR as BINARY, run as output, until

HOST = "192.0.2.1"  # run.sh gives the namespace this address
TOKEN = "the-token-of-the-test-cluster"
_STANDARD_LIBRARY = os.path.realpath(sysconfig.get_path("stdlib"))  # an image has no links that lead there
_OCI = "application/vnd.oci.image."
_UNUSED = re.compile(r"/(site-packages|test|idlelib|ensurepip|lib2to3|tkinter|config-3[^/]*)$|\.opt-\d\.pyc$")


def find(root: Path, pattern: str) -> Iterator[Path]:
    """Like ``root.rglob``, which fails if a node removes a directory meanwhile."""
    for parent, directories, files in os.walk(root):
        paths = (Path(parent, name) for name in (*directories, *files))
        yield from (path for path in paths if path.match(pattern))


def sh(sandbox: Any, command: str) -> str:
    """Run a command in a sandbox, and return its output with the reason of a failure."""
    try:
        result = sandbox.commands.run(command, timeout=120)
    except RuntimeError as error:  # the sandbox has ended before it could confirm the start
        return str(error)
    return str(result.stdout + result.stderr + (result.error_message or ""))


def _layer(paths: list[str], programs: list[str], links: dict[str, str]) -> bytes:
    linked = subprocess.run(["ldd", *programs], capture_output=True, text=True, check=False).stdout
    libraries = set(map(os.path.normpath, re.findall(r"(/\S+) \(0x", linked)))
    if libraries:
        libraries.add("/etc/ld.so.cache")  # it names those outside the default folders, such as a newer GCC's
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w", dereference=True) as tar:
        tar.add("/tmp", recursive=False)
        for path in sorted({*paths, *libraries}):
            tar.add(path, filter=lambda entry: None if _UNUSED.search(entry.name) else entry)
        for name, target in links.items():
            link = tarfile.TarInfo(name)
            link.type, link.linkname = tarfile.SYMTYPE, target
            tar.addfile(link)
    return content.getvalue()


def busybox_layer() -> bytes:
    """Return a layer with Debian's busybox."""
    names = set(output("/bin/busybox", "--list").split()) - {"busybox"}
    return _layer(["/bin/busybox"], ["/bin/busybox"], {f"bin/{name}": "busybox" for name in names})


def python_layer() -> bytes:
    """Return a layer with this Python and only its standard library."""
    python = os.path.realpath(sys.executable)
    modules = map(str, Path(_STANDARD_LIBRARY).glob("lib-dynload/*.so"))
    return _layer([python, _STANDARD_LIBRARY], [python, *modules], {"bin/python3": python})


def java_layer(home: Path, *programs: Path) -> bytes:
    """Return a layer with a small Java runtime, which is made in ``home``. It has the programs' libraries too."""
    output("jlink", "--add-modules=java.sql,java.management,jdk.unsupported", "--output", home)
    linked = map(str, [*home.rglob("*.so"), *programs])
    return _layer([str(home)], list(linked), {"bin/java": str(home / "bin" / "java")})


def packages_layer(*sources: Path) -> bytes:
    """Return a layer that installs these entries of a site-packages directory."""
    content = io.BytesIO(_layer([], [str(module) for source in sources for module in source.rglob("*.so")], {}))
    with tarfile.open(fileobj=content, mode="a") as tar:
        for source in sources:
            tar.add(source, f"{_STANDARD_LIBRARY}/{source.name}")
    return content.getvalue()


def programs_layer(root: Path, *paths: str, links: dict[str, str] | None = None) -> bytes:
    """Return a layer with these paths below a root, and with the libraries that they need of this machine."""
    programs = [str(file) for path in paths for file in (root / path, *(root / path).glob("*.so"))]
    content = io.BytesIO(_layer([], programs, links or {}))
    with tarfile.open(fileobj=content, mode="a") as tar:
        for path in paths:
            tar.add((root / path).resolve(), path)
    return content.getvalue()


def files_layer(files: dict[str, str], owner: int = 0) -> bytes:
    """Return a layer with these texts."""
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w") as tar:
        for name, text in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.uid = len(text), owner
            tar.addfile(entry, io.BytesIO(text.encode()))
    return content.getvalue()


class Registry(ThreadingHTTPServer):
    """Serves images by the pull routes of the OCI distribution API."""

    def __init__(self, port: int = 0) -> None:
        files: dict[str, bytes] = {"": b"{}"}

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                body = files.get(self.path.rpartition("/")[2])
                self.send_response(200 if body else 404)
                self.send_header("Content-Type", _OCI + "manifest.v1+json")
                self.end_headers()
                self.wfile.write(body or b"")

            def log_message(self, *_: Any) -> None:
                pass

        super().__init__(("127.0.0.1", port), Handler)
        self._files = files
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def _blob(self, kind: str, content: Any) -> dict[str, Any]:
        data = content if isinstance(content, bytes) else json.dumps(content).encode()
        digest = "sha256:" + hashlib.sha256(data).hexdigest()
        self._files[digest] = data
        return {"mediaType": _OCI + kind, "digest": digest, "size": len(data)}

    def push(self, tag: str, *contents: bytes, **settings: Any) -> str:
        """Add an image, and return its reference."""
        layers = [self._blob("layer.v1.tar", content) for content in contents]
        config = {
            "os": "linux",
            "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()],
            "config": {"Env": [f"IMAGE={tag}"], "Cmd": ["sh", "-c", "exit 7"], **settings},
            "rootfs": {"type": "layers", "diff_ids": [layer["digest"] for layer in layers]},
        }
        manifest = {"schemaVersion": 2, "config": self._blob("config.v1+json", config), "layers": layers}
        self._files[tag] = self._files[self._blob("manifest.v1+json", manifest)["digest"]]
        return f"127.0.0.1:{self.server_port}/test:{tag}"

    def save(self, path: str, tag: str, *contents: bytes) -> None:
        """Add an image, and write it as an OCI archive for nodes that cannot reach the registry."""
        self.push(tag, *contents)
        index = {"schemaVersion": 2, "manifests": [self._blob("manifest.v1+json", self._files[tag])]}
        files = {f"blobs/{name.replace(':', '/')}": data for name, data in self._files.items() if ":" in name}
        files.update({"index.json": json.dumps(index).encode(), "oci-layout": b'{"imageLayoutVersion": "1.0.0"}'})
        with tarfile.open(path, "w") as tar:
            for name, data in files.items():
                entry = tarfile.TarInfo(name)
                entry.size = len(data)
                tar.addfile(entry, io.BytesIO(data))


class Node(harness.Node):
    """A running node. The settings are below ``values``. ``before`` is a program that runs each command of yr."""

    free_ports = ()  # each node has an address of its own in a private network

    def __init__(
        self,
        home: Path,
        ip: str,
        settings: dict[str, Any],
        join: Node | None = None,
        binary: str = BINARY,
        before: Sequence[str] = (),
        options: Sequence[str] = (),
    ) -> None:
        super().__init__(home)
        self.home, self.ip, self.env, self.command = home, ip, dict(os.environ), [*before, binary]
        values = {"host_ip": ip, "node_id": ip, "data_dir": home / "data", **settings}
        values.setdefault("fs.tls.from_token", False)  # the clients in these tests use plain HTTP at every address
        # Local users are trusted, so that the tests can see that a container does not count as one.
        values.setdefault("frontend.enable_function_token_auth", False)
        self.start(*options, *([] if join else ["--token", TOKEN]), cpu=64000, memory=32000, values=values, join=join)
        if not before:
            self.command = [BINARY]  # today's command also manages the node of a release

    def job(self, image: str, script: str, *options: str) -> str:
        """Submit a shell script as a job."""
        return self.yr("job", "submit", "--image", image, *options, "--", "sh", "-c", script)

    def container_findings(self) -> dict[str, str]:
        """Return what `yr doctor` finds about containers, with its advice."""
        command = [*self.command, "doctor", "-o", "json", "--log-dir-prefix", str(self.home)]
        report = json.loads(subprocess.run(command, capture_output=True, timeout=180, check=False).stdout)
        return {f["found"]: f.get("advice", "") for f in report["findings"] if f["check"] == "containers"}

    def token(self, tenant: str) -> str:
        """Create a developer's token."""
        return self.yr("token", "create", "--tenant", tenant, "--role", "developer").strip()

    def pause(self, sandbox_id: str) -> int:
        """Pause a sandbox, and return the bytes that its copy has added to the records."""
        response = self.http(f"/api/sandbox/v1/sandboxes/{sandbox_id}/pause", "{}", headers={"X-Auth": TOKEN})
        return int(json.loads(base64.b64decode(json.loads(response)["data"]))["addedBytes"])

    def cgroups(self) -> list[Path]:
        """List the cgroups of the node's workers."""
        node = f"{self.data} {self.data.stat().st_dev} {self.data.stat().st_ino}".encode()
        return list(find(Path("/sys/fs/cgroup"), f"yr-{hashlib.sha256(node).hexdigest()[:12]}-" + "?" * 20))

    def worker(self) -> int:
        """Return the pid of a running worker."""
        return int(json.loads(next(find(self.home, "workers/*.json")).read_text())["pid"])

    def crash(self) -> None:
        """Kill the daemon, and wait for the next one."""
        daemon = self.daemon()
        super().crash()
        until(lambda: not os.path.exists(f"/proc/{daemon}"))
        self.yr("list", "instances")

    def stop(self, *options: str) -> None:
        """Stop the node, which must leave nothing behind. A cgroup cannot be removed while it has a process."""
        super().stop(*options)
        assert not self.cgroups()
        assert not list(self.data.glob("containers/*"))
        assert "yr-container" not in Path("/proc/self/mountinfo").read_text()
        until(lambda: str(self.data) not in output("losetup", "--list"))
