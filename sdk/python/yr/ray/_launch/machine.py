"""Runs the ``yr`` command, and knows the nodes that ``ray start`` has started on this machine and their token."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
from dataclasses import asdict, dataclass
from pathlib import Path

DEFAULT_PORTS = {"port": 6379, "dashboard-port": 8265, "ray-client-server-port": 10001}  # by option of `ray start`
DEAD_NODE_OPTION = "--set=values.node_dead_timeout_s=30"  # Programs for Ray do not expect to wait yr's five minutes.
_FOLDER_PREFIX = "yr-ray-node-"
_THIS_MACHINE = ("127.0.0.1", "localhost", "0.0.0.0")
# These would make `yr start` and `yr stop` act on another cluster.
WITHOUT_CLUSTER = dict.fromkeys(("YR_SERVER_ADDRESS", "YR_TOKEN", "YR_MASTER_INFO", "YR_MASTER_INFO_PATH"))


def program() -> str:
    """Return the path of the ``yr`` command."""
    return shutil.which("yr") or os.path.join(os.path.dirname(sys.executable), "yr")


def environment(changes: dict[str, str | None]) -> dict[str, str]:
    """Return the environment of the ``yr`` command. A change to None removes a variable."""
    changed = {**os.environ, "YR_PYTHON": sys.executable, **changes}
    return {name: value for name, value in changed.items() if value is not None}


def run_yr(*arguments: str, variables: dict[str, str | None] = WITHOUT_CLUSTER, quiet: bool = True) -> str:
    """Run the ``yr`` command and return its output, or raise ``RuntimeError``. ``quiet`` drops its warnings."""
    command, env = [program(), *arguments], environment(variables)
    done = subprocess.run(command, env=env, capture_output=True, text=True, errors="replace", check=False)
    if done.returncode:
        raise RuntimeError(f"`yr {arguments[0]}` ended with exit code {done.returncode}: {done.stderr.strip()}")
    if not quiet:
        sys.stderr.write(done.stderr)
    return done.stdout


@dataclass
class Node:
    """A node that ``ray start`` has started."""

    folder: str  # holds this record and the node's data
    session: str  # the folder of its session.json
    pid: int
    address: str  # where programs connect
    master: str  # the address of its cluster's head
    ports: list[int]  # that `ray start --head` was asked for; empty for other nodes

    def save(self) -> None:
        """Write the record."""
        Path(self.folder, "node.json").write_text(json.dumps(asdict(self)), encoding="utf-8")

    def is_running(self) -> bool:
        """Return whether the node's process exists."""
        try:
            return bool(Path(f"/proc/{self.pid}/cmdline").read_bytes())  # a zombie has no command line
        except OSError:
            return False


def _root() -> Path:
    return Path(os.environ.get("RAY_TMPDIR") or "/tmp").absolute()


def new_folder() -> str:
    """Make the folder of a new node."""
    _root().mkdir(parents=True, exist_ok=True)
    return tempfile.mkdtemp(prefix=_FOLDER_PREFIX, dir=_root())


def nodes() -> list[Node]:
    """Return this user's nodes, the heads first."""
    found = []
    for folder in _root().glob(f"{_FOLDER_PREFIX}*"):
        with contextlib.suppress(FileNotFoundError, ValueError):  # the node is starting or stopping
            if folder.lstat().st_uid == os.getuid():
                found.append(Node(**json.loads((folder / "node.json").read_bytes())))
    return sorted(found, key=lambda node: not node.ports)


def without_scheme(address: str) -> str:
    """Return the ``host:port`` of one of Ray's addresses."""
    return address.removeprefix("ray://").removeprefix("http://").rstrip("/")


def local_node(address: str) -> Node | None:
    """Return a running node of this machine in the cluster at an address. Ray's head also listens on loopback."""
    address = without_scheme(address)
    host, _, port = address.rpartition(":")
    for node in filter(Node.is_running, nodes()):
        is_its_host = host in (*_THIS_MACHINE, node.address.rpartition(":")[0])
        if address in ("auto", node.master) or (is_its_host and port in map(str, node.ports)):
            return node
    return None


def token_file() -> Path:
    """Return the file with the token of this user's clusters. Machines that share a home directory share it."""
    settings = Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config")
    return Path(os.environ.get("RAY_AUTH_TOKEN_PATH") or settings / "yr" / "ray-token")


def token(create: bool = False) -> str | None:
    """Return the token from the environment or the file. With ``create``, a missing file gets a new token."""
    if given := os.environ.get("RAY_AUTH_TOKEN") or os.environ.get("YR_TOKEN"):
        return given
    path = token_file()
    if create and not path.exists():
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        with tempfile.NamedTemporaryFile("w", dir=path.parent) as draft, contextlib.suppress(FileExistsError):
            print(os.urandom(32).hex(), file=draft, flush=True)
            os.link(draft.name, path)  # of two heads that start at once, both use the first token
    return path.read_text(encoding="utf-8").strip() if path.exists() else None


def token_for(address: str) -> str:
    """Return the token for a client. The file's token is only for Ray's ports, so that it does not hide a login."""
    has_port_of_ray = without_scheme(address).rpartition(":")[2] in map(str, DEFAULT_PORTS.values())
    was_given = os.environ.keys() & {"RAY_AUTH_TOKEN", "RAY_AUTH_TOKEN_PATH"}
    return (token() or "") if has_port_of_ray or was_given else ""


def target(address: str | None) -> tuple[list[str], dict[str, str | None]]:
    """Return the options and the variables with which a ``yr`` command reaches the cluster at an address."""
    address = address or os.environ.get("RAY_ADDRESS") or "auto"
    if node := local_node(address):
        return [f"--file={node.session}/session.json"], {"YR_SERVER_ADDRESS": None}
    if address == "auto":
        return [], {}
    found = token_for(address)
    return [f"--address={without_scheme(address)}"], {"YR_TOKEN": found} if found else {}
