"""Installs the packages of an application's release, and records them or checks them against the release's pins.

The new environment's Python runs this file. release.go writes its input, and pkg/pins describes the lines of pins.
"""

from __future__ import annotations

import importlib
import importlib.metadata
import importlib.util
import json
import os
import platform
import re
import subprocess
import sys
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

HOME = Path(sys.prefix)
# Two machines with the same value can install the same files.
PLATFORM = "-".join([sys.implementation.cache_tag, platform.machine(), "".join(platform.libc_ver())])
# As in sdk/python/yr/_workloads/services/web.py. A group is needed if its first package is missing.
SERVER = [["uvicorn", "httptools", "uvloop"], ["a2wsgi"], ["websockets"]]
ADVICE = "make these packages available to this node, or choose new ones with `yr deploy --upgrade`"
packaging = importlib.import_module("pip._vendor.packaging.requirements")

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
    return origin


class Installer:
    """Runs pip, and remembers where each distribution came from."""

    def __init__(self, plan: dict[str, Any]) -> None:
        self.plan = plan
        self.pins = dict(map(parse_pin, plan["pins"] or ()))
        self.origins: dict[str, Pin] = {}

    def pip(self, *args: str, quiet: bool = False) -> bool:
        """Return whether `pip install` has succeeded."""
        report = HOME / "report.json"  # a pip before 22.2 ignores the variable, so only versions are recorded
        command = [sys.executable, *self.plan["command"], *args]
        done = subprocess.run(command, env={**os.environ, "PIP_REPORT": str(report)}, capture_output=quiet, check=False)
        if done.returncode == 0 and report.exists():
            items = json.loads(report.read_bytes())["install"]
            self.origins.update({normalize(item["metadata"]["name"]): origin_of(item) for item in items})
        report.unlink(missing_ok=True)
        importlib.invalidate_caches()
        return done.returncode == 0

    def require(self, *args: str) -> None:
        """Exit unless `pip install` succeeds."""
        if not self.pip(*args):
            sys.exit(f"the release needs the packages that it was checked with; {ADVICE}" if self.pins else 1)

    def write(self, name: str, lines: list[str]) -> str:
        """Write a file for pip with the project's indexes, and return its path."""
        (HOME / name).write_text("\n".join([*(self.plan["options"] or ()), *lines]), "utf-8-sig")
        return str(HOME / name)

    def install_pinned_files(self) -> None:
        """Let pip choose files by their hashes, so that no code of another file runs."""
        files = {name: pin for name, pin in self.pins.items() if pin.get("on") == PLATFORM and "from" not in pin}
        lines = [f"{name}=={pin['version']} --hash=sha256:{pin['sha256']}" for name, pin in files.items()]
        if lines:
            self.require("--no-deps", "--requirement", self.write("pinned.txt", lines))

    def add_server(self) -> None:
        """Install the web server without changing other packages. The entry may be a handler, so this may fail."""
        installed = distributions()
        versions = {name: installed[name].version for name in self.needed(installed)}
        versions.update({name: pin["version"] for name, pin in self.pins.items()})
        keep = ["--constraint", self.write("kept.txt", [f"{name}=={version}" for name, version in versions.items()])]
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
        same_file = pin.get("on") == PLATFORM or ("for" in pin and "for" in found)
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
