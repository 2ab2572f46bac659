"""The costs of containers and cgroups, each beside the same work without them. `make bench-containers` runs this."""

from __future__ import annotations

import contextlib
import json
import os
import re
import statistics
import subprocess
import tempfile
import time
from functools import partial
from pathlib import Path
from typing import Any, Callable

import yr
from container_lab import (
    TOKEN,
    Node,
    Registry,
    busybox_layer,
    files_layer,
    output,
    python_layer,
)
from yr_sandbox import ConnectionConfig, NetworkPolicy, Sandbox

ROUNDS, CALLS, IDLE = 15, 2000, 100


@yr.instance
class Echo:
    """An instance that does nothing."""

    def ping(self) -> None:
        """Return at once."""


def compare(title: str, cases: dict[str, Callable[[], float]]) -> None:
    """Run the cases in turns, and print each median with its ratio to the first."""
    rounds = [[case() for case in cases.values()] for _ in range(ROUNDS)]
    medians = [statistics.median(column) for column in zip(*rounds)]
    print(title)
    for name, median in zip(cases, medians):
        print(f"  {name:44}{median:10.1f}{median / medians[0]:8.2f} x", flush=True)


def milliseconds(work: Callable[[], Any]) -> float:
    """Time some work on a quiet node. Its result is dropped afterward."""
    time.sleep(0.1)
    begun = time.perf_counter()
    _result = work()
    return (time.perf_counter() - begun) * 1000


def sandbox(node: Node, **options: Any) -> Any:
    """Create a sandbox, and run its first command."""
    connection = ConnectionConfig(server_address=f"{node.ip}:8888", token=TOKEN, use_tls=False)
    box = Sandbox(runtime="runc", cpu=300, memory=128, connection=connection, **options)
    assert box.commands.run("true", timeout=30).exit_code == 0
    return box


def resume_time(box: Any) -> float:
    """Pause a sandbox, and return the milliseconds until its next command's result."""
    box.pause()
    return milliseconds(lambda: box.commands.run("true", timeout=30))


def hold_default_sandboxes(node: Node) -> None:
    """Create sandboxes with the client's default of a core and 4 GB, and then use each of them again."""
    connection = ConnectionConfig(server_address=f"{node.ip}:8888", token=TOKEN, use_tls=False)
    begun, boxes = time.perf_counter(), []
    for number in range(IDLE):
        boxes.append(Sandbox(runtime="runc", connection=connection))
        boxes[-1].files.write("/number", str(number))
    seconds = time.perf_counter() - begun
    held = sum(box.is_running() and box.files.read("/number") == str(number) for number, box in enumerate(boxes))
    print(f"two cores and 16 GB hold {held} idle sandboxes with default resources, created in {seconds:.0f} s")


def bare_runc(bundle: Path) -> Callable[[], Any]:
    """Return what runs `true` with runc's default configuration."""
    (bundle / "rootfs").mkdir(parents=True)
    subprocess.run(["tar", "-xC", bundle / "rootfs"], input=busybox_layer(), check=True)
    output("runc", "spec", cwd=bundle)
    config = json.loads((bundle / "config.json").read_text())
    config["process"].update(terminal=False, args=["true"])
    (bundle / "config.json").write_text(json.dumps(config))
    return partial(output, "runc", "--root", bundle / "state", "run", f"yr-bench-{os.getpid()}", cwd=bundle)


def second_pause(node: Node, image: str) -> None:
    """Print what a pause stores after two bytes of a small file have changed."""
    with node.driver():
        box = yr.sandbox.Sandbox(image=image, cpu=2000, memory=1024)
        box.exec("for i in $(seq 143); do head -c 1000000 /dev/urandom > $i; done; echo a > 70-notes")
        first = node.pause(box.instance_id)
        box.exec("echo b >> 70-notes")
        second = node.pause(box.instance_id)
        print(f"a pause stores {first / 1e6:.1f} MB, and after two changed bytes {second / 1e6:.2f} MB")
        box.terminate()


def second_tag(node: Node, registry: Registry) -> None:
    """Print the disk space of two tags that differ by one small layer."""
    base, sizes = python_layer(), []
    for tag in "1", "2":
        node.yr("images", "pull", registry.push(tag, base, files_layer({"version": tag})))
        sizes.append(int(output("du", "-sB1", node.data / "images").split()[0]) / 1e6)
    print(f"an image takes {sizes[0]:.1f} MB, and a tag with another small layer {sizes[1] - sizes[0]:.2f} MB more")


def call_rate(node: Node, image: str = "") -> float:
    """Return the calls a second, one at a time."""
    with node.driver():
        echo = Echo.options(yr.InvokeOptions(image=image)).invoke()
        yr.get(echo.ping.invoke())
        return CALLS * 1000 / milliseconds(lambda: [yr.get(echo.ping.invoke()) for _ in range(CALLS)])


def start_time(node: Node, count: int) -> float:
    """Return the milliseconds until new instances have responded."""
    options = yr.InvokeOptions(memory=128)
    with node.driver():
        return milliseconds(lambda: yr.get([Echo.options(options).invoke().ping.invoke() for _ in range(count)]))


def idle_megabytes(node: Node) -> float:
    """Return the proportional memory of the processes of an idle sandbox."""
    boxes = [sandbox(node) for _ in range(IDLE)]
    pids = {pid for group in node.cgroups() for pid in (group / "cgroup.procs").read_text().split()}
    text = "".join(Path(f"/proc/{pid}/smaps_rollup").read_text() for pid in pids)
    return sum(map(int, re.findall(r"\nPss: +(\d+)", text))) / 1024 / len(boxes)


def main() -> None:
    """Print all figures."""
    with tempfile.TemporaryDirectory(prefix="yrc") as home, contextlib.ExitStack() as stack:
        registry = Registry()
        python = registry.push("python", python_layer())
        common = {"containers.default_image": registry.push("busybox", busybox_layer()), "memory_num": 64000}
        variants: list[dict[str, Any]] = [{}, {"containers.disk_mb": 0}, {"limits.cgroups": False}]
        variants.append({"cpu_num": 2000, "memory_num": 16384})
        nodes = []
        for i, settings in enumerate(variants):
            nodes.append(Node(Path(home, str(i)), f"127.0.0.{i + 2}", {**common, **settings}))
            stack.callback(nodes[-1].stop)
        node, no_quota, plain, small = nodes
        second_tag(no_quota, registry)
        second_pause(node, str(common["containers.default_image"]))
        warm = sandbox(node), sandbox(no_quota)  # the image is cached, and the client keeps its connections
        starts = {
            "runc run": bare_runc(Path(home, "bundle")),
            "sandbox": partial(sandbox, node),
            "sandbox without network and disk limit": partial(sandbox, no_quota, network=NetworkPolicy.block()),
        }
        compare("ms to the first command's result", {name: partial(milliseconds, f) for name, f in starts.items()})
        large = sandbox(node)
        assert large.commands.run("dd if=/dev/zero of=/large bs=1M count=1000", timeout=120).exit_code == 0
        resumes = {"resume": partial(resume_time, warm[0]), "resume with 1 GB of files": partial(resume_time, large)}
        compare("ms to a command's result", {"create": partial(milliseconds, starts["sandbox"]), **resumes})
        del warm, large, resumes
        hold_default_sandboxes(small)
        both = {"without cgroups": plain, "with cgroups": node}
        rates: dict[str, Callable[[], float]] = {name: partial(call_rate, n) for name, n in both.items()}
        compare("calls a second", {**rates, "in a container": partial(call_rate, node, python)})
        for count in (1, 30):
            compare(f"ms to start {count} plain", {name: partial(start_time, n, count) for name, n in both.items()})
        print(f"{idle_megabytes(node):.1f} MB for each of {IDLE} idle sandboxes")


if __name__ == "__main__":
    main()
