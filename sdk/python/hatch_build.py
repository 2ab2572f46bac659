"""Builds the static yr binary and the C++ SDK and puts them into the wheel, so that `pip install` brings them along.

The C++ SDK is left out where it cannot be built. YR_WHEEL_CPP=yes makes that an error; YR_WHEEL_CPP=no does not try.
The jars come with it if they were built in this checkout, or with YR_WHEEL_JAVA=yes; YR_WHEEL_JAVA=no leaves them out.
YR_PLATFORM cross-builds for one of CROSS_PLATFORMS. A wheel for macOS has only the client and the Python SDK.
"""

from __future__ import annotations

import os
import platform
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

# The system and the machine of each, as Python names them.
CROSS_PLATFORMS = {
    "linux-arm64": ("linux", "aarch64"),
    "darwin-arm64": ("darwin", "arm64"),
    "darwin-amd64": ("darwin", "x86_64"),
}
# The other names of the binary. Each is a script that runs it by that name: the binary is in the wheel once.
NAMES = ("yrcli", "dscli", "dsbench", "datasystem_worker", "datasystem_coordinator")
BY_NAME = """#!python
# The yr binary beside this file, called by this file's name.
import os
import sys

path = os.path.realpath(__file__)
os.execv(os.path.join(os.path.dirname(path), "yr"), [os.path.basename(path), *sys.argv[1:]])
"""


class CarryBinary(BuildHookInterface):
    """Adds build/yr to the scripts of the wheel and names the platforms on which it runs."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Runs before the wheel is put together; an editable install is Python only."""
        if version == "editable":
            return
        root = Path(self.root)
        cross = os.environ.get("YR_PLATFORM", "")
        system, machine = target_platform(cross)
        build(root)
        scripts = build_data["shared_scripts"]
        scripts[str(root / "build" / cross / "yr")] = "yr"
        made = root / "build" / cross / "wheel"
        made.mkdir(exist_ok=True)
        for name in NAMES:
            (made / name).write_text(BY_NAME)
            (made / name).chmod(0o755)
            scripts[str(made / name)] = name
        self.describe(root, made, build_data["force_include"])
        # The binary is static: any libc will do. The Python code is the same for every version.
        systems = ["manylinux2014", "musllinux_1_1"]
        if system == "darwin":
            systems = ["macosx_12_0"]  # the oldest that Go supports
        elif build_cpp(root, made / "cpp"):
            build_data["force_include"][str(made / "cpp")] = "yr/cpp"
            if build_java(root, made / "java"):
                build_data["shared_data"][str(made / "java")] = "lib/yr/java"
            systems = ["manylinux_2_31" if cross else native_system(root)]  # the cross compiler is Debian 11's
        platforms = ".".join(f"{name}_{machine}" for name in systems)
        build_data["pure_python"] = False
        build_data["tag"] = f"py3-none-{platforms}"

    def describe(self, root: Path, made: Path, include: dict[str, str]) -> None:
        """Adds what scripts look for in the package of openYuanrong's data system: its version and configuration."""
        commit = ""
        if shutil.which("git"):  # an archive of the source is installed without
            command = ["git", "-C", str(root), "rev-parse", "HEAD"]
            commit = subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()
        (made / ".commit_id").write_text(f"__commit_id__ = '[{commit}]'\n")
        include[str(made / ".commit_id")] = "yr/datasystem/.commit_id"
        include[str(root / "VERSION")] = "yr/datasystem/VERSION"
        for file in sorted((root / "configs" / "datasystem").glob("*.json")):
            include[str(file)] = f"yr/datasystem/{file.name}"


def announce(message: str) -> None:
    """Writes a line to the terminal, because pip hides a build's output without -v. Without a terminal, uses stderr."""
    try:
        with open("/dev/tty", "w") as terminal:
            print(f"\nyr: {message}", file=terminal)  # pip has left the cursor at the end of its own line
    except OSError:
        print(f"yr: {message}", file=sys.stderr, flush=True)


def target_platform(cross: str) -> tuple[str, str]:
    """Returns the system and the machine that the wheel is for."""
    if sys.platform not in ("linux", "darwin"):
        sys.exit(f"yr runs on Linux and has a client for macOS, and this is {sys.platform}; on Windows, use WSL")
    if cross and cross not in CROSS_PLATFORMS:
        sys.exit(f"YR_PLATFORM is {cross}; unset it, or choose one of {', '.join(CROSS_PLATFORMS)}")
    return CROSS_PLATFORMS.get(cross, (sys.platform, platform.machine()))


def native_system(root: Path) -> str:
    """Names the oldest system on which the C++ SDK of this checkout runs."""
    if "/build/tools/gcc/" in (root / "build" / "cpp" / "options").read_text():
        return "manylinux_2_27"  # glibc 2.17 would do, but older systems lack the libstdc++
    libc, release = platform.libc_ver()
    return "_".join(["manylinux", *release.split(".")[:2]]) if libc == "glibc" else "linux"


def build_cpp(root: Path, target: Path) -> bool:
    """Builds the C++ SDK into ``target``; false if the wheel is to be without it."""
    wanted = os.environ.get("YR_WHEEL_CPP", "")
    if wanted == "no":
        return False
    announce("building the C++ SDK. To leave it out, set YR_WHEEL_CPP=no.")
    shutil.rmtree(target, ignore_errors=True)
    if not subprocess.run([root / "scripts" / "cpp.sh", "install", target], check=False).returncode:
        return True
    failure = "the C++ SDK could not be built; it needs g++, cmake, libmsgpack-cxx-dev and nlohmann-json3-dev"
    if wanted == "yes":
        sys.exit(failure)
    announce(f"{failure}. Continuing without it.")
    return False


def build_java(root: Path, target: Path) -> bool:
    """Builds the Java SDK into ``target``; false if the wheel is to be without it."""
    wanted = os.environ.get("YR_WHEEL_JAVA", "")
    if wanted == "no":
        return False
    if wanted != "yes" and not (root / "build" / "java" / "pom.xml").exists():
        return False
    announce("building the Java SDK. To leave it out, set YR_WHEEL_JAVA=no.")
    subprocess.run([root / "scripts" / "java.sh", "copy", target], check=True)
    return True


def build(root: Path) -> None:
    """Builds build/yr. What is missing for it ends the process with one line, which is all that pip then shows."""
    wanted = next(line.split()[1] for line in (root / "go.mod").read_text().splitlines() if line.startswith("go "))
    needed = f"yr is built with Go {wanted} or newer (https://go.dev/dl)"
    if not shutil.which("go"):
        sys.exit(f"{needed}, and there is no `go` in PATH")
    # Whoever has Go 1.21 or newer has every later one: it is fetched when go.mod asks for it, unless that is forbidden.
    able = subprocess.run(["go", "list", "-m"], cwd=root, capture_output=True, text=True, check=False)
    if able.returncode:
        sys.exit(f"{needed}, and `go` says: {' '.join(able.stderr.split())}")
    announce("building the yr binary with Go, which takes some minutes the first time.")
    if subprocess.run([root / "scripts" / "build.sh"], check=False).returncode:
        sys.exit("yr could not be built; the lines above say why")
