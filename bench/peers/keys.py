"""Measures keys on this system, on Redis and on openYuanrong's data system, turn by turn, and prints the ratios.

All serve on this machine and hold values in memory only. First the Python clients, call by call; then the native
benchmarks of both data systems, ``dsbench``, which take the same options and print the same lines.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from yr._bench import report

HERE = Path(__file__).resolve().parent
MEMORY_MB = 4096  # of each of the data systems
SIZES = {"64 B": 64, "4 KiB": 4 << 10, "64 KiB": 64 << 10, "1 MiB": 1 << 20, "8 MiB": 8 << 20}
# verb, size, keys in a call
CALLS = [(verb, size, 1) for size in SIZES for verb in ("set", "get")]
CALLS += [(verb, size, 64) for size in ("64 B", "4 KiB", "64 KiB") for verb in ("mset", "mget")]
# size, keys, keys in a call
NATIVE = [
    ("64B", 4000, 1),
    ("64B", 32000, 64),
    ("4KB", 16000, 64),
    ("64KB", 4000, 64),
    ("1MB", 512, 32),
    ("8MB", 64, 4),
]
US = "yr"


class Side:
    """A client in a process of its own."""

    def __init__(self, python: str, *where: str, **environment: str) -> None:
        ours, theirs = os.pipe()
        self._process = subprocess.Popen(
            [python, str(HERE / "keys_side.py"), *where, str(theirs)],
            stdin=subprocess.PIPE,
            pass_fds=[theirs],
            text=True,
            env=dict(os.environ, **environment),
        )
        os.close(theirs)
        self._answers = os.fdopen(ours)

    def measure(self, **request: Any) -> list[float]:
        """Measure one kind of call; raises RuntimeError with the other side's text."""
        assert self._process.stdin is not None
        print(json.dumps(request), file=self._process.stdin, flush=True)
        answer = json.loads(self._answers.readline() or '{"error": "the process has ended"}')
        if "error" in answer:
            raise RuntimeError(answer["error"])
        return answer["ok"]["took"]

    def end(self) -> None:
        """Let the process end."""
        assert self._process.stdin is not None
        self._process.stdin.close()
        self._process.wait()


def main() -> int:
    """Compare, and print two tables."""
    arguments = _parse()
    rounds, seconds = (2, 0.1) if arguments.quick else (arguments.rounds, 0.5)
    with ExitStack() as stack:
        work = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="yr-bench-")))
        sides, native = {}, {}
        address = start_yr(stack, work / "yr")
        (work / "dsbench_cpp").symlink_to(os.path.abspath(os.environ["YR_BINARY"]))
        sides[US] = Side(sys.executable, "datasystem", *address)
        native[US] = ([str(work / "dsbench_cpp")], ":".join(address), {})
        if "redis" not in arguments.without:
            sides["redis"] = Side(sys.executable, "redis", _start_redis(stack, work / "redis"))
        if "openyuanrong" not in arguments.without and (arguments.openyuanrong / "bin" / "dscli").exists():
            address, program, environment = start_openyuanrong(stack, work / "openyuanrong", arguments.openyuanrong)
            python = str(arguments.openyuanrong / "bin" / "python")
            sides["openyuanrong"] = Side(python, "datasystem", *address, PYTHONPATH="")
            native["openyuanrong"] = ([str(program)], ":".join(address), environment)
        try:
            calls = [_calls(sides, verb, size, batch, rounds, seconds) for verb, size, batch in CALLS]
        finally:
            for side in sides.values():
                side.end()
        natives = [row for case in NATIVE for row in _native(native, case, rounds)]
    print("\nOne Python client, one call after the other; times in microseconds, medians of the rounds\n")
    print(_call_table(calls, list(sides)))
    print("\nNative benchmarks (dsbench), one client with one thread; keys a second, medians of the rounds\n")
    print(_native_table(natives, list(native)))
    if arguments.json:
        with open(arguments.json, "w", encoding="utf-8") as file:
            json.dump({"machine": report.machine(), "calls": calls, "native": natives}, file, indent=1)
    return 0


# ---- servers


def free_port() -> int:
    """Return a port of loopback that nothing listens on."""
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


def run_server(stack: ExitStack, log: Path, *command: str) -> subprocess.Popen:
    """Start a server that ends with the stack."""
    process = subprocess.Popen(command, stdout=log.open("w"), stderr=subprocess.STDOUT)
    stack.callback(process.wait)
    stack.callback(process.terminate)
    return process


def _wait_for(path: Path) -> None:
    end = time.monotonic() + 30
    while not path.exists():
        if time.monotonic() > end:
            raise SystemExit(f"{path} did not appear")
        time.sleep(0.02)


def start_yr(stack: ExitStack, work: Path, memory_mb: int = MEMORY_MB, *more: str) -> tuple[str, str]:
    """Start a node with further settings, and return where its data system is."""
    yr, prefix = os.environ["YR_BINARY"], f"--log-dir-prefix={work}"
    settings = ["-s", 'values.host_ip="127.0.0.1"']
    settings += ["-s", f"values.shared_memory_num={memory_mb}", "-s", "values.memory_num=8192"]
    settings += [word for setting in more for word in ("-s", setting)]
    subprocess.run([yr, "start", "--master", prefix, *settings], check=True, stdout=subprocess.DEVNULL)
    stack.callback(subprocess.run, [yr, "stop", prefix], capture_output=True)
    line = (work / "yr_current_master_info").read_text()
    told = dict(pair.split(":", 1) for pair in line.strip().split(",") if ":" in pair)
    return told["local_ip"], told["ds-worker"]


def _start_redis(stack: ExitStack, work: Path) -> str:
    server = shutil.which("redis-server")
    if server is None:
        raise SystemExit("redis-server is not installed: apt-get install redis-server, or --without redis")
    work.mkdir()
    path = work / "redis.sock"
    run_server(stack, work / "log", server, "--port", "0", "--unixsocket", str(path), "--save", "", "--dir", str(work))
    _wait_for(path)
    return str(path)


def start_openyuanrong(
    stack: ExitStack, work: Path, venv: Path, memory_mb: int = MEMORY_MB, *more: str
) -> tuple[tuple[str, str], Path, dict[str, str]]:
    """Start etcd and a worker; return where it is, its native benchmark, and what that needs."""
    work.mkdir()
    client, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
    etcd = ["--data-dir", str(work / "etcd"), "--listen-client-urls", client, "--advertise-client-urls", client]
    etcd += ["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}"]
    run_server(stack, work / "etcd.log", shutil.which("etcd") or "etcd", *etcd)
    port = str(free_port())
    environment = dict(os.environ, PYTHONPATH="", PATH=f"{venv / 'bin'}:{os.environ['PATH']}")
    options = ["--worker_address", f"127.0.0.1:{port}", "--etcd_address", client.removeprefix("http://")]
    options += ["--shared_memory_size_mb", str(memory_mb), *more]
    dscli = str(venv / "bin" / "dscli")
    subprocess.run([dscli, "start", "-w", *options], check=True, cwd=work, env=environment, stdout=subprocess.DEVNULL)
    stop = [dscli, "stop", "-w", f"127.0.0.1:{port}"]
    stack.callback(subprocess.run, stop, cwd=work, env=environment, stdout=subprocess.DEVNULL)
    package = next(venv.glob("lib/python*/site-packages/yr/datasystem"))
    program = package / "dsbench_cpp"
    program.chmod(0o755)
    return ("127.0.0.1", port), program, {"LD_LIBRARY_PATH": str(package / "lib")}


# ---- measuring


def _calls(sides: dict[str, Side], verb: str, size: str, batch: int, rounds: int, seconds: float) -> dict[str, Any]:
    """One kind of call on all sides, their rounds interleaved; the first round warms up."""
    print(f"{verb} {size} ...", file=sys.stderr, flush=True)
    figures: dict[str, list] = {name: [] for name in sides}
    for turn in range(rounds + 1):
        for name, side in sides.items():
            try:
                took = sorted(side.measure(verb=verb, size=SIZES[size], batch=batch, seconds=seconds))
            except RuntimeError as e:
                print(f"  {name}: {e}", file=sys.stderr)
                continue
            if turn:
                at = [took[int(len(took) * part)] for part in (0.5, 0.99, 0.999)]
                figures[name].append([*at, 1e6 * len(took) * batch / sum(took)])
    medians = {name: [statistics.median(column) for column in zip(*rows)] for name, rows in figures.items() if rows}
    return {"call": f"{verb} {size}" + (f" x {batch}" if batch > 1 else ""), "figures": medians}


def _native(native: dict[str, tuple], case: tuple, rounds: int) -> list[dict[str, Any]]:
    """One case of dsbench on both data systems."""
    size, keys, batch = case
    print(f"dsbench {size} x {batch} ...", file=sys.stderr, flush=True)
    rates: dict[str, dict[str, list]] = {action: {name: [] for name in native} for action in ("set", "get", "del")}
    for turn in range(rounds + 1):
        for name, (command, worker, environment) in native.items():
            for action in rates:
                options = [f"--action={action}", f"--worker_address={worker}", f"--size={size}", f"--num={keys}"]
                options += [f"--batch_num={batch}", f"--worker_num={0 if action == 'set' else 1}", "--prefix=Bench"]
                done = subprocess.run(
                    [*command, "kv", *options], capture_output=True, text=True, env=dict(os.environ, **environment)
                )
                _, _, line = done.stdout.partition("BENCHMARK-RESULT:")
                if not line:
                    print(f"  {name} {action}: {(done.stderr or done.stdout).strip()}", file=sys.stderr)
                elif turn:
                    rates[action][name].append(float(line.split(",")[6]))
    return [
        {
            "case": f"{action} {size}" + (f" x {batch}" if batch > 1 else ""),
            "rates": {name: statistics.median(all_) for name, all_ in by_name.items() if all_},
        }
        for action, by_name in rates.items()
    ]


# ---- tables


def _ratio(ours: float | None, theirs: float | None) -> str:
    return f"{ours / theirs:.2f}" if ours and theirs else "-"


def _call_table(rows: list[dict[str, Any]], names: list[str]) -> str:
    head = ["call"]
    for name in names:
        head += [f"{name} p50", "p99", "p99.9", "ops/s"]
    table = [head + [f"times {name}" for name in names[1:]]]
    for row in rows:
        cells = [row["call"]]
        for name in names:
            cells += [report.number(value) for value in row["figures"].get(name, [None] * 4)]
        rates = {name: figures[3] for name, figures in row["figures"].items()}
        table.append(cells + [_ratio(rates.get(US), rates.get(name)) for name in names[1:]])
    return report.align(table)


def _native_table(rows: list[dict[str, Any]], names: list[str]) -> str:
    table = [["dsbench", *names, *(f"times {name}" for name in names[1:])]]
    for row in rows:
        rates = row["rates"]
        cells = [row["case"], *(report.number(rates.get(name)) for name in names)]
        table.append(cells + [_ratio(rates.get(US), rates.get(name)) for name in names[1:]])
    return report.align(table)


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--openyuanrong", type=Path, required=True, help="the environment that has its data system")
    parser.add_argument("--without", action="append", default=[], choices=["redis", "openyuanrong"])
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--json", metavar="FILE")
    return parser.parse_args()


if __name__ == "__main__":
    sys.exit(main())
