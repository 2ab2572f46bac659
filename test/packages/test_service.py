"""The deb and the rpm in a clean Debian that boots with systemd and has no network but loopback."""

import shlex
import signal
import subprocess
from pathlib import Path

import pytest
from shell import FIRST_PROGRAM, SQUARES, STORE, result_of, run, until

# Debian's rpm does not know what dpkg has installed, hence --nodeps.
COMMANDS = {
    "deb": ("apt-get install -y /packages/*.deb", "apt-get install -y /newer/*.deb", "apt-get purge -y yr"),
    "rpm": ("rpm -i --nodeps /packages/*.rpm", "rpm -U --nodeps /newer/*.rpm", "rpm -e yr"),
}
JOBS = "curl -so /dev/null -w '%{http_code}' http://127.0.0.1:8888/api/jobs"


@pytest.fixture(scope="module")
def root(tmp_path_factory, packages):
    """What the deb depends on is downloaded and not installed, so a dependency that it fails to name is missed."""
    folder = tmp_path_factory.mktemp("root")
    run(
        *("mmdebstrap", "--quiet", "--variant=apt", "--include=systemd-sysv,curl,rpm,man-db", "--skip=cleanup/apt"),
        f"--customize-hook=upload {next(packages.glob('*.deb'))} /yr.deb",
        '--customize-hook=chroot "$1" apt-get install -qq --download-only --no-install-recommends /yr.deb',
        '--aptopt=APT::Install-Recommends "false"',
        *("bookworm", folder),
    )
    return folder


@pytest.fixture(scope="module")
def sh(root, packages, newer_packages):
    boot = ["systemd-nspawn", "-qbD", root, "--private-network", "--register=no", "--keep-unit", "--console=passive"]
    boot += [f"--bind-ro={packages}:/packages", f"--bind-ro={newer_packages}:/newer", "--link-journal=no"]
    machine = subprocess.Popen(boot, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)

    def sh(script: str, user: str = "root") -> str:
        init = Path(f"/proc/{machine.pid}/task/{machine.pid}/children").read_text().split()
        assert len(init) == 1
        assert Path(f"/proc/{init[0]}/comm").read_text() == "systemd\n"
        return run("nsenter", "-at", init[0], "env", "-i", "/usr/sbin/runuser", "-ls", "/bin/sh", user, "-c", script)

    try:
        until(lambda: sh("systemctl is-system-running || true").strip() in ("running", "degraded"))
        yield sh
    finally:
        machine.send_signal(signal.SIGTERM)
        machine.wait(120)


@pytest.mark.parametrize("kind", COMMANDS)
def test_install_run_upgrade_and_remove(sh, kind):
    install, upgrade, remove = COMMANDS[kind]

    def python(program: str, user: str = "root") -> str:
        return sh(f"python3 -c {shlex.quote(program)}", user)

    def ready() -> str:
        until(lambda: sh("yr health"))
        return sh("systemctl show -P MainPID yuanrong")

    sh("rm -rf /etc/yuanrong /var/lib/yuanrong* /var/log/yuanrong; id ada || useradd -m ada")
    sh(install)
    assert sh("systemctl is-active yuanrong || true") == "inactive\n", "nobody has said yet whether it is a master"
    assert python(FIRST_PROGRAM, "ada") == SQUARES
    assert "--join" in sh("man yr-start")
    assert "__start_yr" in sh("cat /usr/share/bash-completion/completions/yr")

    sh("systemctl enable --now yuanrong")
    first = ready()
    assert sh(f"stat -c %U /proc/{first}") == "yuanrong\n"
    assert "has edition 0.6" in sh("yr edition")
    assert sh(JOBS) == "401"
    assert sh(JOBS + ' -H "Authorization: Bearer $(cat /var/lib/yuanrong/token)"') == "200"
    assert sh("cat /var/lib/yuanrong/token").strip() not in sh("journalctl -u yuanrong")
    task = python(STORE).strip()
    assert python(FIRST_PROGRAM, "ada") == SQUARES, "a user who is not admitted gets a temporary cluster"

    sh("sed -i 's/^# allowed_groups/allowed_groups/' /etc/yuanrong/config.toml; usermod -aG yuanrong ada")
    sh("echo '# mine' >>/etc/yuanrong/service.env")
    sh("sed -i '/^edition/d' /etc/yuanrong/config.toml")
    sh(upgrade)
    assert "\nedition" not in sh("cat /etc/yuanrong/config.toml"), "an upgrade does not add the line"
    assert ready() != first
    assert "# mine" in sh("cat /etc/yuanrong/service.env")
    assert sh("realpath /etc/yuanrong") == "/var/lib/yuanrong-config\n"
    assert "invoice for 7" in python(result_of(task), "ada")
    assert python(STORE, "ada").strip() in sh("yr tasks list")

    sh(remove + "; gpasswd -d ada yuanrong")
    assert sh("find /proc -maxdepth 1 -user yuanrong; ls -d /usr/bin/yr /usr/lib/yr/*/*/* 2>/dev/null || true") == ""
    assert python("import importlib.util as u; print(u.find_spec('yr'))") == "None\n"

    sh(install + " && systemctl daemon-reload && systemctl start yuanrong")
    ready()
    assert "invoice for 7" in python(result_of(task))
    sh(remove)
