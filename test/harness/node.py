"""Real nodes for every pytest suite and for benchmarks. The root conftest.py makes this module importable.

    with Node(tmp_path).start(cpu=2000) as node, node.driver():
        until(lambda: "ready" in node.yr("nodes"))

It imports only the standard library, because workers and other interpreters import it too.
"""

from __future__ import annotations

import contextlib
import http.client
import json
import os
import re
import select
import shutil
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any, TypeVar

ROOT = Path(__file__).resolve().parents[2]
YR = os.environ.get("YR_BIN") or str(ROOT / "build" / "yr")
TIMEOUT = 90  # seconds; it only ends a wait that hangs
TEMPORARY = ("--temporary", f"--owner-pid={os.getpid()}")  # options for a node that ends with this process
BRIEF_JVM = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")  # for a JVM that runs for seconds

_T = TypeVar("_T")
_Node = TypeVar("_Node", bound="Node")


def until(condition: Callable[[], _T], seconds: float = 2 * TIMEOUT) -> _T:
    """Waits for a true value and returns it. The pauses grow, because many conditions start a process."""
    began = time.monotonic()
    while True:
        waited = time.monotonic() - began  # before the check, so that a pause of this process fails nothing
        if value := condition():
            return value
        assert waited < seconds, f"the condition did not hold within {seconds} s"
        time.sleep(min(0.002 + waited / 4, 0.5))
    return value


def pause(pid: int) -> int:
    """Pauses a process and returns its pid. SIGSTOP alone returns while the process's threads still run."""
    os.kill(pid, signal.SIGSTOP)
    until(lambda: not any(_is_running(int(thread)) for thread in os.listdir(f"/proc/{pid}/task")))
    return pid


def run(*argv: object, status: int = 0, fails: bool = False, stdin: str = "", **options: Any) -> str:
    """Runs a command, checks its status, and returns its output. The options are those of `subprocess.run`.

    With a `status` other than 0 it returns both streams. With `fails` it accepts any failure, and returns stderr.
    """
    options.setdefault("timeout", 4 * TIMEOUT)
    done = subprocess.run(list(map(str, argv)), input=stdin, capture_output=True, errors="replace", **options)
    as_expected = done.returncode != 0 if fails else done.returncode == status
    assert as_expected, f"status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stderr if fails else done.stdout + (done.stderr if status else "")


def build(suite: str) -> None:
    """Brings the programs of a suite up to date, with test/Makefile."""
    run("make", "-C", ROOT / "test", suite, timeout=None)


def caching(folder: Path) -> dict[str, str]:
    """Returns the variables with which a new CMake project in `folder` reuses what an earlier run has compiled."""
    return {"CMAKE_CXX_COMPILER_LAUNCHER": shutil.which("ccache") or "", "CCACHE_BASEDIR": str(folder)}


def preloading() -> dict[str, str]:
    """Returns the variables of a node whose workers import test modules, and should start with pytest imported."""
    return {"PYTHONPATH": f"{os.environ['PYTHONPATH']}:{Path(__file__).with_name('preload')}"}


def tls_values(folder: Path) -> dict[str, Any]:
    """Issues a certificate for loopback into `folder`/node, and returns the values of a node that uses it."""
    run(YR, "cert", "init", "--dir", folder)
    run(YR, "cert", "issue", "--dir", folder, "--host", "127.0.0.1", "node")
    return {"fs.tls.enable": True, "fs.tls.base_path": str(folder / "node")}


def check_session(folder: Path) -> None:
    """Fails if the daemon of a session folder has a broken invariant.

    A daemon that is paused or has ended passes at once, and so does a released one that lacks the route.
    """
    try:
        session = json.loads((folder / "session.json").read_text())
    except FileNotFoundError:
        return
    pids = [component["pid"] for component in (session["components"] or {}).values()]
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(TIMEOUT)
        try:
            connection.connect(session["api_socket"])
            connection.sendall(b"GET /yr/v1/debug/check HTTP/1.0\r\n\r\n")
            answers = select.poll()
            answers.register(connection, select.POLLIN)
            until(lambda: answers.poll(5) or not any(map(_is_running, pids)), TIMEOUT)
            if not answers.poll(0):
                return
            with http.client.HTTPResponse(connection) as response:
                response.begin()
                body = response.read()
        except (ConnectionError, FileNotFoundError):  # the daemon has ended
            return
    if response.status != 404:
        assert response.status == 200, f"the check of node {session['node']} got status {response.status}: {body!r}"
        violation = json.loads(body)["violation"]
        assert not violation, f"node {session['node']} has a broken invariant: {violation}"


def check_temporary_cluster() -> None:
    """Checks the invariants of the temporary cluster that `yr.init` has started in this process."""
    import yr

    check_session(Path(yr.runtime_holder.global_runtime._temporary._directory))


class Node:
    """A node whose files are below `prefix`. The node and its commands get `env`. The end of `with` stops it."""

    # The system chooses these ports, so that suites can run side by side.
    free_ports: tuple[str, ...] = (
        *("function_master.global_scheduler_port", "function_proxy.grpc_listen_port", "ds_worker.port"),
        *("frontend.port", "meta_service.port", "dashboard.port"),
    )

    def __init__(self, prefix: Path, **env: str) -> None:
        self.prefix = prefix
        self.master_info = str(prefix / "yr_current_master_info")  # the file by which drivers find the node
        self.command: list[object] = [YR]
        self.cwd: Path | None = None  # of commands
        self.running = False
        foreign = ("YR", "DATASYSTEM_", "MULTINODE_", "DOCKER_")
        self.env = {name: value for name, value in os.environ.items() if not name.startswith(foreign)}
        self.env.setdefault("XDG_CACHE_HOME", os.path.expanduser("~/.cache"))  # or each node would compile the SDK
        self.env.update(HOME=str(prefix), TMPDIR=str(prefix), PIP_NO_INDEX="1", YR_MASTER_INFO_PATH=self.master_info)
        self.env.update({"YR_JAVA_OPTIONS": BRIEF_JVM[0], **env})

    def __enter__(self: _Node) -> _Node:
        return self

    def __exit__(self, *_: object) -> None:
        if self.running:
            self.stop("--no-handover")
        logs = "".join(log.read_text(errors="replace") for log in self.prefix.glob("2*/logs/yr_daemon.log"))
        crashes = re.findall(r"(?:panic: |fatal error: |\[signal SIG).*", logs)
        assert not crashes, f"a daemon below {self.prefix} crashed: {crashes}"

    def start(
        self: _Node,
        *options: object,
        cpu: int = 16000,
        memory: int = 8192,
        values: Mapping[str, Any] | None = None,
        join: Node | None = None,
    ) -> _Node:
        """Starts a master on loopback, or a node that joins another. A stopped node starts with its data.

        The options are those of `yr start`, `cpu` is in millicores, `memory` in MiB, and `values` has the settings
        below "values.". A new cluster gets the edition of its programs.
        """
        settings = {"host_ip": "127.0.0.1", "cpu_num": cpu, "memory_num": memory, "packages.dir": self.prefix / "envs"}
        edition = self.env.get("YR_EDITION", os.environ.get("YR_EDITION"))
        if edition and not join:
            settings["edition"] = edition
        settings |= {**dict.fromkeys(self.free_ports, 0), **(values or {})}
        options += tuple(f"-svalues.{key}={json.dumps(value, default=str)}" for key, value in settings.items())
        role = ("--join", join.bus, "--token-file", join.data / "token") if join else ("--master",)
        started = json.loads(self.yr("start", *role, *options, "-o", "json"))
        self.running = True
        self.supervisor: int = started["pid"]  # the process that restarts the daemon
        self.bus: str = started["master_address"]  # where nodes join
        self.server_address: str = started["server_address"]  # where drivers connect over TCP
        self.socket: str = started["socket"]
        self.data = Path(started["data"])
        return self

    def stop(self, *options: str) -> None:
        """Checks the node's invariants, and stops it in any case."""
        self.running = False
        try:
            self.check()
        finally:
            self.yr("stop", *options)

    def check(self) -> None:
        """Fails if the daemon has a broken invariant. See `check_session`."""
        check_session(self.prefix / "latest")

    def session(self) -> Any:
        return json.loads((self.prefix / "latest" / "session.json").read_text())

    @property
    def token(self) -> str:
        """The cluster's token."""
        return (self.data / "token").read_text().strip()

    @property
    def address(self) -> str:
        """The host and port of the HTTP frontend."""
        return self.session()["frontend_url"].partition("://")[2]

    def run(self, *argv: object, env: Mapping[str, str] | None = None, **options: Any) -> str:
        """Runs a command with the node's variables and those of `env`. The options are those of the function `run`."""
        edition = {"YR_EDITION": os.environ.get("YR_EDITION", "")}  # that of the running test
        return run(*argv, env={**edition, **self.env, **(env or {})}, **{"cwd": self.cwd, **options})

    def yr(self, *args: object, **options: Any) -> str:
        """Runs a command of yr on this node."""
        end = args.index("--") if "--" in args else len(args)
        return self.run(*self.command, *args[:end], "--log-dir-prefix", self.prefix, *args[end:], **options)

    def request(
        self, method: str, path: str, body: str | bytes | None = None, headers: Any = None, at: str = ""
    ) -> http.client.HTTPResponse:
        """Sends a request to the frontend, or to the address `at`. Without `headers` it has the cluster's token."""
        headers = {"X-Auth": (self.data / "token").read_text().strip()} if headers is None else headers
        connection = http.client.HTTPConnection(at or self.address, timeout=2 * TIMEOUT)
        connection.request(method, path, body, {"Connection": "close", **headers})
        return connection.getresponse()

    def ask(self, *request: Any, **options: Any) -> tuple[int, str]:
        """Returns the status and the text of the response to a `request`."""
        with self.request(*request, **options) as response:
            return response.status, response.read().decode(errors="replace")

    def http(self, path: str, body: str | bytes | None = None, **options: Any) -> str:
        """Returns the text of the response to a GET, or to a POST of `body`. The status must be 200."""
        status, text = self.ask("GET" if body is None else "POST", path, body, **options)
        assert status == 200, f"status {status}\n{text}"
        return text

    @contextlib.contextmanager
    def driver(self) -> Iterator[Any]:
        """Makes this process a driver on the node, and yields the result of `yr.init`."""
        import yr

        names = ("YR_MASTER_INFO_PATH", "YR_SERVER_ADDRESS", "YR_AGENT_SOCKET", "YR_IN_CLUSTER", "YR_TOKEN")
        hidden = {name: os.environ.pop(name) for name in names if name in os.environ}
        os.environ["YR_MASTER_INFO_PATH"] = self.master_info
        try:
            yield yr.init()
        finally:
            yr.finalize()
            os.environ.pop("YR_MASTER_INFO_PATH", None)
            os.environ.update(hidden)

    def daemon(self) -> int:
        """Returns the pid of the daemon. After a crash, it waits for the next daemon."""
        return until(lambda: next(filter(_is_daemon, _children(self.supervisor)), 0))

    def crash(self) -> None:
        """Kills the daemon. The supervisor starts another."""
        os.kill(self.daemon(), signal.SIGKILL)

    def power_off(self) -> None:
        """Kills every process of the node."""
        self.running = False
        os.kill(self.supervisor, signal.SIGSTOP)  # or it would restart the daemon
        lock_holders = [*filter(_is_daemon, _children(self.supervisor)), self.supervisor]
        for pid in [*_descendants(self.supervisor), self.supervisor]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        until(lambda: all(map(_has_ended, lock_holders)))  # or the next start could find the data directory locked


def _is_daemon(pid: int) -> bool:
    with contextlib.suppress(OSError):
        return Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")[1:2] == [b"daemon"]
    return False


def _is_running(pid: int) -> bool:
    """Whether a process or thread exists, and is neither paused nor a zombie."""
    with contextlib.suppress(OSError):
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] not in "TZX"
    return False


def _has_ended(pid: int) -> bool:
    """Whether a process has closed its files: it is gone, or a zombie without further threads."""
    with contextlib.suppress(OSError):
        status = Path(f"/proc/{pid}/status").read_text()
        return "State:\tZ" in status and "Threads:\t1\n" in status
    return True


def _children(pid: int) -> list[int]:
    children: list[int] = []
    with contextlib.suppress(OSError):  # the process has ended
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(OSError):  # the thread has ended
                children += map(int, (thread / "children").read_text().split())
    return children


def _descendants(pid: int) -> list[int]:
    children = _children(pid)
    return children + [each for child in children for each in _descendants(child)]
