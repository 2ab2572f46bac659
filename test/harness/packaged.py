"""A private copy of this machine with the package's layout, on which programs run as `default` and as a tenant.

    with Machine("landlock").serving() as machine:
        assert machine.same("python", "main.py") == "42\\n"

The machine changes while a tenant's program runs. A worker of that tenant, the witness, checks all the time that it
keeps the system's files and its own, and that it reads nothing that is hidden.
"""

from __future__ import annotations

import contextlib
import ctypes
import json
import os
import shlex
import subprocess
import sys
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from node import BRIEF_JVM, ROOT, TIMEOUT, YR, run, until

HERE = Path(__file__).resolve().parent
PROTECTIONS = ("users", "landlock")
LANDLOCK_ABI = ctypes.CDLL(None).syscall(444, None, 0, 1)
TENANT = "lab"
NAMESPACES = ("--mount", "--net", "--ipc", "--pid")
SESSIONS = ("--log-dir-prefix", "/var/log/yuanrong")

# What DHCP clients, administrators and daily jobs do. $1 is a new number, and the other arguments are secrets.
CHANGES = """
replace() { cat >"$1.new"; mv "$1.new" "$1"; }
number=$1; shift
{ cat /etc/hosts; echo "127.0.1.$((number % 250)) host$number.test"; } | replace /etc/hosts
printf 'nameserver 127.0.0.1\\nsearch lease%s.test\\n' $number | replace /etc/resolv.conf
cat /etc/nsswitch.conf | replace /etc/nsswitch.conf
echo $number | replace /etc/added$number.conf
ln -sf /usr/share/zoneinfo/Etc/GMT+$((number % 12 + 1)) /etc/localtime.new && mv /etc/localtime.new /etc/localtime
useradd --no-log-init --user-group user$number
ldconfig -X
for secret; do echo "secret $number" | replace "$secret"; done
find /tmp -maxdepth 2 -name witness -execdir touch -d '30 days ago' witness . ';'
echo 'd /tmp 1777 root root amAM:10d' | systemd-tmpfiles --clean -
"""


def require(protection: str) -> None:
    """Skips the test unless this machine can give that protection."""
    if protection == "landlock" and LANDLOCK_ABI < 2:
        pytest.skip("the kernel has no Landlock")
    as_tenant = ["unshare", "--mount", "setpriv", "--reuid=1912602624", "true"]
    if protection == "users" and subprocess.run(as_tenant, capture_output=True).returncode != 0:
        pytest.skip("user IDs for tenants need the machine's root")


class Machine:
    """Has only loopback. The end of `with` kills all its processes, and its files vanish.

    With "landlock" its node runs as the package's user, and with "users" as root. The node and all commands get `env`.
    """

    def __init__(self, protection: str, python: object = sys.executable, modules: Sequence[object] = (), **env: str):
        require("users")  # the copy needs root too
        require(protection)
        self.protection = protection
        self.changes = 0
        self.tokens = {"default": ""}
        self.secrets = ["/etc/yuanrong/certs/site.key", "/etc/yuanrong/later.key", "/srv/data/private/salaries"]
        self.hidden = ["/srv/data/private"]
        if protection == "users":  # with Landlock, `yr doctor` warns of such a path
            self.secrets.append("/etc/company/password")
            self.hidden.append("/etc/company")
        self.env = {
            "PATH": f"{Path(str(python)).parent}:/usr/bin:/usr/sbin:/bin:/sbin",
            "PYTHONPATH": os.pathsep.join(["/usr/lib/yr/python", *map(str, modules)]),
            "HOME": "/root",
            "LANG": "C.UTF-8",
            "YR_EDITION": os.environ["YR_EDITION"],
            "YR_JAVA_OPTIONS": BRIEF_JVM[0],
            **env,
        }

    def __enter__(self) -> Machine:
        folders = [ROOT, ROOT / "build" / "tools", sys.prefix, sys.base_prefix]
        kept = sorted({path for each in folders if (path := Path(each).resolve()).exists() and path != Path("/usr")})
        command = ["unshare", *NAMESPACES, "--kill-child", "--mount-proc", HERE / "packaged.sh", ROOT, YR, *kept]
        env = {"PATH": "/usr/bin:/usr/sbin:/bin:/sbin"}
        self.holder = subprocess.Popen(command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.holder.stdout and self.holder.stdout.readline() == "ready\n", "the machine was not set up"
        first = Path(f"/proc/{self.holder.pid}/task/{self.holder.pid}/children").read_text().strip()
        self.root = Path(f"/proc/{first}/root")  # its files, for the test
        self.enter = ["nsenter", f"--target={first}", *NAMESPACES]
        return self

    def __exit__(self, *_: object) -> None:
        self.holder.communicate(timeout=TIMEOUT)

    def run(self, *argv: object, tenant: str = "default", cwd: object = "/root", **options: Any) -> str:
        """Runs a command as root, with a tenant's token. The options are those of `node.run`."""
        token = {"YR_TOKEN": self.tokens[tenant]} if self.tokens[tenant] else {}
        return run(*self.enter, "env", f"--chdir={cwd}", *argv, env={**self.env, **token}, **options)

    def start(self, *options: str, **values: object) -> None:
        """Starts the node as the service does. `values` are the settings below "values.tenants."."""
        user = "yuanrong" if self.protection == "landlock" else "root"
        self.run("chown", f"{user}:", "/var/lib/yuanrong", "/var/log/yuanrong")
        values = {"readable_dirs": ["/srv/data"], "hidden_paths": self.hidden, **values}
        self.run(
            *("setpriv", f"--reuid={user}", f"--regid={user}", "--init-groups"),
            *("env", "HOME=/var/lib/yuanrong", "yr", "start", "--master", "--host=127.0.0.1", *SESSIONS, *options),
            *("--state-dir=/var/lib/yuanrong", "--cpus=16", "--memory=16G", "--shared-memory=1G"),
            "-svalues.limits.cgroups=false",
            *(f"-svalues.tenants.{key}={json.dumps(value)}" for key, value in values.items()),
            cwd="/",
        )
        self.tokens[TENANT] = self.run("yr", "token", "create", "--tenant", TENANT, "--role", "developer").strip()

    @contextlib.contextmanager
    def serving(self, *options: str, **values: object) -> Iterator[Machine]:
        """Sets the machine up, and starts its node and the witness."""
        with self:
            self.start(*options, **values)
            self.witness = self.ask_witness()["pid"]
            yield self

    def findings(self) -> list[dict[str, str]]:
        """Returns what `yr doctor` says about tenants."""
        report = json.loads(self.run("yr", "doctor", "-o", "json"))
        return [each for each in report["findings"] if each["check"] == "tenants"]

    def ask_witness(self) -> Any:
        secrets = [*self.secrets, "/etc/yuanrong/service.env", "/var/lib/yuanrong/token"]
        return json.loads(self.run("python", HERE / "witness.py", self.changes, *secrets, tenant=TENANT))

    def change(self) -> None:
        """Changes the machine's files and users once."""
        self.changes += 1
        self.run("sh", "-ec", CHANGES, "sh", self.changes, *self.secrets)

    def check_witness(self) -> None:
        """Fails if the witness has seen a fault, or does not see the last change."""

        def has_caught_up() -> bool:
            seen = self.ask_witness()
            assert (seen["pid"], seen["faults"]) == (self.witness, []), f"the witness {self.witness} reports {seen}"
            assert seen["has the new lease"], f"the witness reports {seen}"
            return all(seen["has what is new"])  # with user IDs, these wait for the daemon

        until(has_caught_up, TIMEOUT)

    @contextlib.contextmanager
    def changing(self) -> Iterator[None]:
        """Changes the machine during the block, and then asks the witness."""
        with ThreadPoolExecutor(1) as pool:
            changed = pool.submit(self.change)
            yield
            changed.result()
        self.check_witness()

    def both(self, *argv: object, **options: Any) -> tuple[str, str]:
        """Returns the output of a command as default, and as the tenant while the machine changes."""
        of_default = self.run(*argv, **options)
        with self.changing():
            return of_default, self.run(*argv, tenant=TENANT, **options)

    def same(self, *argv: object, **options: Any) -> str:
        """Returns the output of `both`, which must be equal."""
        of_default, of_tenant = self.both(*argv, **options)
        assert of_tenant == of_default, f"default got:\n{of_default}\nthe tenant got:\n{of_tenant}"
        return of_tenant

    def same_job(self, folder: Path, *argv: object) -> list[str]:
        """Runs a program of a folder as a job, so that its driver is protected too. Its results begin with "> "."""
        outputs = self.both("yr", "job", "submit", "--working-dir", folder, "--", shlex.join(map(str, argv)))
        of_default, of_tenant = ([line[2:] for line in each.splitlines() if line.startswith("> ")] for each in outputs)
        assert of_tenant == of_default, f"default got:\n{outputs[0]}\nthe tenant got:\n{outputs[1]}"
        return of_tenant
