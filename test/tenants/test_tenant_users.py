"""The user IDs and groups of tenants, and the node's own folder in /etc, on a private copy of the machine."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator

import pytest
from packaged import SESSIONS, TENANT, Machine

LAST_OF_SSSD = 2000200000
MAKE_DATA = """
groupadd analysts
install -d -m 2770 -g analysts /srv/data/tables
echo rows >/srv/data/tables/first && chmod 640 /srv/data/tables/first
mknod -m 660 /srv/data/card c 1 5 && chgrp analysts /srv/data/card
"""


def job(machine: Machine, tenant: str, script: str) -> list[str]:
    """Runs a shell script, and returns the lines of its standard output."""
    printed = machine.run("yr", "job", "submit", "--tenant", tenant, "--", f"({script}) 2>/dev/null | sed 's/^/> /'")
    return [line[2:] for line in printed.splitlines() if line.startswith("> ")]


def user_of(machine: Machine, tenant: str) -> int:
    return int(job(machine, tenant, "id -u")[0])


@pytest.fixture(scope="module")
def machine() -> Iterator[Machine]:
    with Machine("users") as machine:
        machine.run("sh", "-ec", MAKE_DATA)
        machine.start(groups=["lab=analysts", "lab=4321", "typo=analists"], readable_dirs=["/srv/data/tables"])
        yield machine


def test_a_tenant_reaches_the_data_and_the_devices_of_its_groups(machine: Machine) -> None:
    script = "cat /srv/data/tables/first; touch /srv/data/tables/$USER && echo wrote; head -c1 /srv/data/card | wc -c"
    assert job(machine, "lab", script) == ["rows", "wrote", "1"]
    assert job(machine, "shop", script) == ["0"]
    assert "4321" in job(machine, "lab", "id -G")[0].split()


def test_an_unknown_group_is_named(machine: Machine) -> None:
    assert '"analists"' in machine.run("yr", "job", "submit", "--tenant=typo", "--", "true", fails=True)
    assert ['"analists"' in each["found"] for each in machine.findings() if each["status"] == "warning"] == [True]


@pytest.mark.parametrize(("tenant", "command"), [("inn", "useradd --no-log-init -N -u"), ("bar", "groupadd -g")])
def test_a_tenant_gets_no_id_that_the_machine_has(machine: Machine, tenant: str, command: str) -> None:
    first_choice = 0x7800_0000 + int.from_bytes(hashlib.sha256(tenant.encode()).digest()[:4], "big") % 0x0200_0000
    machine.run(*command.split(), first_choice, f"earlier-{tenant}")
    assert user_of(machine, tenant) == first_choice + 1 > LAST_OF_SSSD


def test_a_new_tenant_cannot_read_the_private_files_of_a_removed_one_of_its_name(machine: Machine) -> None:
    for generation in range(3):
        script = f"umask 077; echo {generation} >/dev/shm/private{generation}; cat /dev/shm/private*"
        assert job(machine, "former", script) == [str(generation)]
        machine.run("yr", "tenants", "remove", "former", "--yes")


def test_a_tenant_of_edition_0_5_keeps_its_user_id() -> None:
    with Machine("users", YR_EDITION="0.5") as machine:
        machine.run("sed", "-i", 's/^edition = .*/edition = "0.5"/', "/etc/yuanrong/config.toml")
        machine.start()
        user = user_of(machine, TENANT)
        assert user == 0x7200_0000 + int.from_bytes(hashlib.sha256(b"lab").digest()[:4], "big") % 0x0800_0000
        job(machine, TENANT, "umask 077; echo kept >/dev/shm/private")
        machine.run("yr", "tenants", "remove", TENANT, "--yes")
        assert user_of(machine, TENANT) == user, "as does its successor"
        machine.run("yr", "edition", "set", "0.6")
        machine.run("yr", "stop", *SESSIONS)
        machine.start()
        assert job(machine, TENANT, "cat /dev/shm/private") == ["kept"]
        assert user_of(machine, "shop") > LAST_OF_SSSD


def test_hidden_users_stay_hidden() -> None:
    with Machine("users") as machine:
        machine.start(hidden_paths=["/etc/passwd"])
        assert job(machine, TENANT, "cut -d: -f1 /etc/passwd /etc/.machine/etc/passwd") == ["yr-lab"]
        assert "/etc/passwd is no folder" in machine.findings()[1]["found"]


def test_without_the_packages_link_landlock_grants_all_of_etc_until_the_nodes_folder_has_a_secret() -> None:
    read_all = "ls /etc >/dev/null && echo listed; cat /etc/yuanrong/* | grep -o hunter2"
    with Machine("landlock") as machine:
        real_folder = "rm -r /etc/yuanrong/certs /etc/yuanrong; mv /var/lib/yuanrong-config /etc/yuanrong"
        machine.run("sh", "-ec", f"{real_folder}; echo YR_TOKEN=hunter2 >>/etc/yuanrong/service.env")
        machine.start()
        assert job(machine, TENANT, read_all) == ["listed"]
        assert len(machine.findings()) == 1
        for name, text in ("site.key", "hunter2"), ("config.toml", '# obs_secret_key = "hunter2"'):
            machine.run("sh", "-ec", 'rm -f /etc/yuanrong/site.key; echo "$1" >>/etc/yuanrong/$0', name, text)
            assert job(machine, TENANT, read_all) == []
            assert "Landlock grants /etc entry by entry" in machine.findings()[1]["found"]
