"""``ray start``, ``ray stop`` and ``ray status``."""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import shutil
import signal
import socket
import sys
import time
from typing import Any

from yr.ray import _cluster, _session
from yr.ray._launch import machine
from yr.ray.job_submission import START_FOLDER_VARIABLE

_POLL_SECONDS = 0.5
_JOIN_SECONDS = 60  # how long a node waits for its head, which scripts often start at the same time
# Options that only concern Ray's own processes.
_TUNING = (
    "dashboard-agent-grpc-port", "dashboard-agent-listen-port", "dashboard-grpc-port", "dashboard-host",
    "enable-object-reconstruction", "include-dashboard", "include-log-monitor", "log-color", "log-style",
    "max-worker-port", "metrics-export-port", "min-worker-port", "no-monitor", "no-redirect-output",
    "node-manager-port", "object-manager-port", "object-spilling-directory", "plasma-directory",
    "ray-debugger-external", "redis-password", "redis-shard-ports", "redis-username", "runtime-env-agent-port",
    "system-config", "temp-dir", "worker-port-list",
)  # fmt: skip


def json_object(text: str) -> dict[str, Any]:
    """Parse the value of an option."""
    with contextlib.suppress(ValueError):
        if isinstance(value := json.loads(text), dict):
            return value
    raise argparse.ArgumentTypeError(f"{text!r} is not a JSON object; write it as '{{\"name\": value}}'")


def _labels(text: str) -> dict[str, str]:
    return json_object(text) if text.startswith("{") else dict(pair.split("=", 1) for pair in text.split(",") if pair)


def add_commands(commands: Any) -> None:
    """Add the commands to a parser's subparsers."""
    start = commands.add_parser("start", help="start a node on this machine")
    start.set_defaults(run=_start)
    role = start.add_mutually_exclusive_group(required=True)
    role.add_argument("--head", action="store_true", help="start a new cluster")
    role.add_argument("--address", help="join the cluster of the head at HOST:PORT")
    for name, port in machine.DEFAULT_PORTS.items():
        start.add_argument(f"--{name}", type=int, default=port)
    for name in "num-cpus", "num-gpus", "memory", "object-store-memory":
        start.add_argument(f"--{name}", type=int)
    start.add_argument("--node-ip-address")
    start.add_argument("--node-name")
    start.add_argument("--resources", type=json_object)
    start.add_argument("--labels", type=_labels)
    start.add_argument("--block", action="store_true", help="stay until the node ends, and stop it on a signal")
    start.add_argument("--disable-usage-stats", "--verbose", "-v", action="store_true", help=argparse.SUPPRESS)
    for name in _TUNING:
        start.add_argument(f"--{name}", dest=name, nargs="?", const="", help=argparse.SUPPRESS)

    stop = commands.add_parser("stop", help="stop the nodes that `ray start` has started on this machine")
    stop.set_defaults(run=_stop)
    stop.add_argument("--force", "-f", action="store_true")
    stop.add_argument("--grace-period", "-g", help=argparse.SUPPRESS)
    stop.add_argument("--verbose", "-v", action="store_true", help=argparse.SUPPRESS)

    status = commands.add_parser("status", help="show the nodes and their resources")
    status.set_defaults(run=_status)
    status.add_argument("--address")
    status.add_argument("--verbose", "-v", action="store_true", help=argparse.SUPPRESS)


def _warn_of(options: list[str]) -> None:
    if options:
        print(f"ray: warning: yr ignores --{', --'.join(options)}", file=sys.stderr)


def _start(args: argparse.Namespace) -> int:
    _warn_of([name for name in _TUNING if getattr(args, name) is not None])
    folder = machine.new_folder()
    try:
        node = _start_node(args, folder)
    except Exception:
        shutil.rmtree(folder, ignore_errors=True)
        raise
    node.save()
    print(f"A node of yr is running. To add another: ray start --address='{node.master}'", flush=True)
    return _block(node) if args.block else 0


def _start_node(args: argparse.Namespace, folder: str) -> machine.Node:
    options = _head_options(args) if args.head else _join_options(args.address)
    if not (token := machine.token(create=args.head)):
        raise RuntimeError(
            f"joining needs the cluster's token; copy {machine.token_file()} from the head, "
            "or give RAY_AUTH_TOKEN the same value on all machines"
        )
    # Programs find the first node of a machine by its default folder of sessions.
    sessions = folder if any(node.is_running() for node in machine.nodes()) else None
    options += _session.start_args(
        args.num_cpus, args.num_gpus, args.resources, args.labels, args.object_store_memory, args.memory, sessions
    )
    if host := args.node_ip_address:
        options.append(f"--host={host if ':' in host else socket.gethostbyname(host)}")
    if args.node_name:
        options.append(f"--set=values.node_id={json.dumps(args.node_name)}")
    variables = {**machine.WITHOUT_CLUSTER, "YR_TOKEN": token, START_FOLDER_VARIABLE: os.getcwd()}
    options += ["--output=json", f"--data-dir={folder}/data", machine.DEAD_NODE_OPTION]
    started = json.loads(machine.run_yr("start", *options, variables=variables, quiet=False))
    master = started["master_address"] if args.head else args.address
    ports = [args.port, args.dashboard_port, args.ray_client_server_port] if args.head else []
    return machine.Node(folder, started["deploy"], started["pid"], started["server_address"], master, ports)


def _head_options(args: argparse.Namespace) -> list[str]:
    if machine.local_node(f"localhost:{args.port}"):
        raise RuntimeError(f"a head already runs at port {args.port}; run `ray stop`, or choose another --port")
    ports = {
        "function_master.global_scheduler_port": args.port,
        "frontend.port": args.dashboard_port,
        "function_proxy.grpc_listen_port": args.ray_client_server_port,
    }
    return ["--master", *(f"--set=values.{key}={port}" for key, port in ports.items() if port)]


def _join_options(address: str) -> list[str]:
    """Wait until the head listens, and return the options that join it."""
    deadline = time.monotonic() + _JOIN_SECONDS
    while not (node := machine.local_node(address)):
        host, _, port = address.rpartition(":")
        if not host or not port.isdigit():
            raise ValueError(f"--address={address} names no running head; write it as HOST:PORT")
        try:
            socket.create_connection((host.strip("[]"), int(port)), _JOIN_SECONDS).close()
            return [f"--join={address}"]
        except OSError as e:
            if time.monotonic() > deadline:
                raise ConnectionError(f"no head answers at {address} ({e}); run `ray start --head` there") from None
        time.sleep(_POLL_SECONDS)
    return [f"--join={node.master}", f"--host={node.address.rpartition(':')[0].strip('[]')}"]


def _block(node: machine.Node) -> int:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        while node.is_running():
            time.sleep(_POLL_SECONDS)
    except KeyboardInterrupt:
        _stop_node(node, force=False)
        return 0
    was_stopped = not os.path.isdir(node.folder) or os.path.exists(f"{node.folder}/stopping")
    if not was_stopped:
        raise RuntimeError(f"the node has ended; its logs are in {node.session}/logs")
    return 0


def _stop_node(node: machine.Node, force: bool) -> None:
    os.makedirs(f"{node.folder}/stopping", exist_ok=True)  # tells `ray start --block` that this is no failure
    if node.is_running():
        machine.run_yr("stop", f"--file={node.session}/session.json", *(["--force"] if force else []))
    shutil.rmtree(node.folder, ignore_errors=True)


def _stop(args: argparse.Namespace) -> int:
    _warn_of(["grace-period"] if args.grace_period else [])
    nodes = machine.nodes()
    for node in reversed(nodes):
        _stop_node(node, args.force)
    print(f"Nodes stopped: {len(nodes)}")
    return 0


def _status(args: argparse.Namespace) -> int:
    """Print the lines that scripts count or search while they wait for nodes."""
    with _session.init(args.address or os.environ.get("RAY_ADDRESS") or "auto"):
        nodes, total, free = _cluster.nodes(), _cluster.cluster_resources(), _cluster.available_resources()
    print("Active:", *(f" 1 node_{node['NodeID']}" for node in nodes if node["Alive"]), "\nTotal Usage:", sep="\n")
    for name, amount in sorted(total.items()):
        used = round(amount - free.get(name, 0), 4)
        if name in ("memory", "object_store_memory"):
            print(f" {used / 2**30:.2f}GiB/{amount / 2**30:.2f}GiB {name}")
        elif not name.startswith(_cluster.NODE_RESOURCE):
            print(f" {used}/{amount} {name}")
    return 0
