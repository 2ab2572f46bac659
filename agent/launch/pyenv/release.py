"""Installs the packages of an application's release, and records them or checks them against the release's pins.

The new environment's Python runs this file. release.go writes its input, and pkg/pins describes the lines of pins.
"""

from __future__ import annotations

import contextlib
import importlib
import importlib.metadata
import importlib.util
import json
import os
import platform
import re
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote, urlsplit

HOME = Path(sys.prefix)
PYTHON_AND_MACHINE = f"{sys.implementation.cache_tag}-{platform.machine()}-"
# Two machines with the same value can install the same files.
PLATFORM = PYTHON_AND_MACHINE + "".join(platform.libc_ver())
# As in sdk/python/yr/_workloads/services/web.py. A group is needed if its first package is missing.
SERVER = [["uvicorn", "httptools", "uvloop"], ["a2wsgi"], ["websockets"]]
ADVICE = "make these packages available to this node, or choose new ones with `yr deploy --upgrade`"
packaging = importlib.import_module("pip._vendor.packaging.requirements")
tags = importlib.import_module("pip._vendor.packaging.tags")
versions = importlib.import_module("pip._vendor.packaging.version")

Pin = dict[str, str]  # "version", and the fields of the line's comment


def normalize(name: str) -> str:
    """Return the form in which names of distributions are compared."""
    return re.sub(r"[-_.]+", "-", name).lower()


def parse_pin(line: str) -> tuple[str, Pin]:
    """Return the name in a line, and its pin."""
    name, version = line.split()[0].split("==", 1)
    return name, {"version": version, **dict(re.findall(r" (\w+)=(\S+)", line))}


def format_pin(name: str, pin: Pin) -> str:
    """Return the line of a pin."""
    fields = "".join(f" {key}={value}" for key, value in pin.items() if key != "version")
    return f"{name}=={pin['version']} # pinned{fields}"


def parse_requirement(line: str) -> Any:
    """Return None for an option, a path, or anything else that names no distribution."""
    try:
        return packaging.Requirement(line.split(" --")[0])
    except packaging.InvalidRequirement:
        return None


def distributions() -> dict[str, Any]:
    """Return by name what this Python imports, including what it inherits from the node's Python."""
    found = reversed(list(importlib.metadata.distributions()))
    return {normalize(name): one for one in found if (name := one.metadata["Name"])}


def is_inherited(distribution: Any) -> bool:
    """Return whether a distribution lies outside this environment."""
    return HOME not in Path(distribution.locate_file("")).parents


def closure(lines: list[str], installed: dict[str, Any]) -> set[str]:
    """Return the names of the installed distributions that requirements need, directly or not."""
    seen: set[tuple[str, str]] = set()
    pending = [(line, "") for line in lines]
    while pending:
        line, for_extra = pending.pop()
        wanted = parse_requirement(line)
        if wanted is None or (wanted.marker and not wanted.marker.evaluate({"extra": for_extra})):
            continue
        name = normalize(wanted.name)
        for extra in "", *wanted.extras:
            if name in installed and name != "openyuanrong" and (name, extra) not in seen:
                seen.add((name, extra))
                pending += [(needed, extra) for needed in installed[name].requires or ()]
    return {name for name, _ in seen}


def origin_of(item: dict[str, Any]) -> Pin:
    """Return what identifies the file or commit in an item of pip's report."""
    download = item["download_info"]
    path = urlsplit(download["url"]).path
    if "vcs_info" in download:
        return {"commit": download["vcs_info"]["commit_id"], "repository": path}
    if "archive_info" not in download:
        return {"from": "folder"}
    algorithm, _, value = download["archive_info"].get("hash", "").partition("=")
    digest = value if algorithm == "sha256" else download["archive_info"].get("hashes", {}).get("sha256")
    origin = {"sha256": digest, "on": PLATFORM} if digest else {}
    if item["is_direct"]:
        origin["from"] = "url"
    if path.endswith("-none-any.whl"):
        origin["for"] = "any"
    elif not item["is_direct"]:
        origin["file"] = quote(unquote(path.rpartition("/")[2]), safe="+!")
    return origin


def is_source(pin: Pin) -> bool:
    """Return whether a package is built from a source archive of an index."""
    return "file" in pin and not pin["file"].endswith(".whl")


def fits(pin: Pin) -> bool:
    """Return whether this machine can install the very file of a pin, although its C library may be another."""
    if "from" in pin or not pin.get("on", "").startswith(PYTHON_AND_MACHINE):
        return False
    if pin["on"] == PLATFORM or "for" in pin or is_source(pin):
        return True
    tag = "-".join(pin.get("file", "").removesuffix(".whl").split("-")[-3:])
    return "file" in pin and not tags.parse_tag(tag).isdisjoint(tags.sys_tags())


def tools_of(reports: list[Any]) -> str:
    """Return the constraints that choose the tools in these reports again. Two builds may need two versions."""
    used: dict[str, set[str]] = {}
    for item in (item for report in reports for item in report["install"]):
        used.setdefault(normalize(item["metadata"]["name"]), set()).add(item["metadata"]["version"])
    lines = [f"{name}{'==' if len(seen) == 1 else '<='}{max(seen, key=versions.parse)}" for name, seen in used.items()]
    return ",".join(sorted(filter(parse_requirement, lines)))


@contextlib.contextmanager
def receive_reports() -> Iterator[tuple[Path, list[Any]]]:
    """Yield a path for PIP_REPORT, and a list that has the reports afterwards.

    The pip that installs a build's tools inherits the variable. A named pipe keeps those reports, which come first.
    """
    reports: list[Any] = []
    received: list[bytes] = []
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "report")
        with contextlib.suppress(OSError):  # a plain file keeps the last report
            os.mkfifo(path)
        if path.exists():
            writer = os.open(path, os.O_RDWR)  # the pipe ends only when this is closed
            with path.open("rb") as pipe:
                reader = threading.Thread(target=lambda: received.append(pipe.read()))
                reader.start()
                try:
                    yield path, reports
                finally:
                    os.close(writer)
                    reader.join()
        else:
            yield path, reports
            received += [path.read_bytes()] if path.exists() else []
    text = b"".join(received).decode().strip()
    with contextlib.suppress(ValueError):  # a pip that has failed may leave half a report
        while text:
            report, end = json.JSONDecoder().raw_decode(text)
            reports.append(report)
            text = text[end:].lstrip()


class Installer:
    """Runs pip, and remembers where each distribution came from."""

    def __init__(self, plan: dict[str, Any]) -> None:
        self.plan = plan
        self.pins = dict(map(parse_pin, plan["pins"] or ()))
        self.origins: dict[str, Pin] = {}

    def pip(self, *args: str, quiet: bool = False, tools: str = "") -> bool:
        """Return whether `pip install` has succeeded. `tools` are the constraints for its builds."""
        env = dict(os.environ)
        if tools:  # only variables reach a build, and their name depends on the version of pip
            (HOME / "tools.txt").write_text(tools.replace(",", "\n"))
            for name in "PIP_CONSTRAINT", "PIP_BUILD_CONSTRAINT":
                env[name] = f"{env.get(name, '')} {(HOME / 'tools.txt').as_uri()}".strip()
        with receive_reports() as (path, reports):
            env["PIP_REPORT"] = str(path)  # a pip before 22.2 ignores the variable, so only versions are recorded
            command = [sys.executable, *self.plan["command"], *args]
            done = subprocess.run(command, env=env, capture_output=quiet, check=False)
        if done.returncode == 0 and reports:
            used = tools_of(reports[:-1])
            for item in reports[-1]["install"]:
                origin = origin_of(item)
                if is_source(origin) and used:
                    origin["tools"] = used
                self.origins[normalize(item["metadata"]["name"])] = origin
        importlib.invalidate_caches()
        return done.returncode == 0

    def require(self, *args: str, tools: str = "") -> None:
        """Exit unless `pip install` succeeds."""
        if not self.pip(*args, tools=tools):
            sys.exit(f"the release needs the packages that it was checked with; {ADVICE}" if self.pins else 1)

    def write(self, name: str, lines: list[str]) -> str:
        """Write a file for pip with the project's indexes, and return its path."""
        (HOME / name).write_text("\n".join([*(self.plan["options"] or ()), *lines]), "utf-8-sig")
        return str(HOME / name)

    def install_pinned_files(self) -> None:
        """Let pip choose files by their hashes, so that no code of another file runs, and build with the same tools."""
        by_tools: dict[str, list[str]] = {}
        for name, pin in self.pins.items():
            if fits(pin):
                line = f"{name}=={pin['version']} --hash=sha256:{pin['sha256']}"
                by_tools.setdefault(pin.get("tools", ""), []).append(line)
            elif "tools" in pin and pin.get("on", PYTHON_AND_MACHINE).startswith(PYTHON_AND_MACHINE):
                by_tools.setdefault(pin["tools"], []).append(f"{name}=={pin['version']}")  # its index has no hashes
        for tools, lines in sorted(by_tools.items()):
            uncached = ["--no-cache-dir"] if tools else []  # other tools may have built a cached wheel
            self.require("--no-deps", *uncached, "--requirement", self.write("pinned.txt", lines), tools=tools)

    def build_cached_again(self, locked: set[str]) -> None:
        """Build the new packages that pip may have taken from its cache of wheels, to learn their tools."""
        installed = distributions()
        names = [name for name, origin in self.origins.items() if is_source(origin) and "tools" not in origin]
        lines = [f"{name}=={installed[name].version}" for name in names if name not in {*self.pins, *locked}]
        if lines:
            self.require("--no-deps", "--no-cache-dir", "--force-reinstall", "-r", self.write("cached.txt", lines))

    def add_server(self) -> None:
        """Install the web server without changing other packages. The entry may be a handler, so this may fail."""
        installed = distributions()
        kept = {name: installed[name].version for name in self.needed(installed)}
        kept.update({name: pin["version"] for name, pin in self.pins.items()})
        keep = ["--constraint", self.write("kept.txt", [f"{name}=={version}" for name, version in kept.items()])]
        if pinned := [name for group in SERVER for name in group if name in self.pins]:
            self.require(*keep, *pinned)
            return

        def attempt(names: list[str]) -> bool:
            return self.pip("--retries=0", *keep, *names, quiet=True)

        missing = [group for group in SERVER if not importlib.util.find_spec(group[0])]
        if missing:
            print("Adding the web server", flush=True)
        if missing and not attempt([name for group in missing for name in group]):
            for group in missing:  # a folder of wheels may have only those for WSGI, or for ASGI
                if not attempt(group) and group is SERVER[0]:
                    break

    def needed(self, installed: dict[str, Any], *more: str) -> set[str]:
        """Return the names of the environment's own distributions, and of the inherited ones that are required."""
        own = [name for name, one in installed.items() if not is_inherited(one)]
        tools = {"pip", "setuptools"} - set(self.origins)  # ensurepip may have added them
        return closure([*(self.plan["lines"] or ()), *own, *more], installed) - tools

    def check(self, name: str, found: Pin) -> None:
        """Exit if a distribution differs from its pin. Another platform needs other compiled files."""
        pin = self.pins.get(name, {})
        same_name = "file" in pin and pin["file"] == found.get("file")
        same_file = same_name or pin.get("on") == PLATFORM or ("for" in pin and "for" in found)
        for key in "version", "commit", *(["sha256"] if same_file else []):
            if key in pin and found.get(key, pin[key]) != pin[key]:
                sys.exit(f"{name} has the {key} {found[key]}, and the release was checked with {pin[key]}; {ADVICE}")

    def run(self) -> None:
        """Install everything, and write the record. Lock files and folders of the upload are exact already."""
        locked: set[str] = set()
        self.install_pinned_files()
        for args in self.plan["installs"] or ():
            self.require(*args)
            if args[:2] == ["--no-deps", "--requirement"] and len(args) == 3:
                locked.update(map(normalize, re.findall(r"(?m)^\w[\w.-]*", Path(args[2]).read_text("utf-8"))))
        server = [group[0] for group in SERVER] if self.plan["server"] else []
        if server:
            self.add_server()
        self.build_cached_again(locked)
        installed, lines, inherited = distributions(), [], []
        for name in sorted(self.needed(installed, *server) | (locked & set(installed))):
            found = {"version": installed[name].version, **self.origins.get(name, {})}
            if is_inherited(installed[name]):
                found["from"] = "node"
                inherited.append(str(installed[name]._path))  # the name of this folder has the version
            self.check(name, found)
            if name not in locked and found.get("from") != "folder" and parse_requirement(f"a=={found['version']}"):
                lines.append(format_pin(name, self.pins.get(name, found)))
        (HOME / "installed.json").write_text(json.dumps({"pins": lines, "inherited": inherited}))


if __name__ == "__main__":
    Installer(json.loads((HOME / "plan.json").read_bytes())).run()
