"""Uses the operating system as libraries do, in the driver and in a worker, and prints the results."""

import getpass
import grp
import multiprocessing
import os
import pty
import pwd
import socket
import sqlite3
import ssl
import subprocess
import tempfile
import uuid
from multiprocessing import shared_memory
from pathlib import Path

import yr


def accounts():
    return pwd.getpwnam(getpass.getuser()).pw_uid == os.getuid() and bool(grp.getgrgid(os.getgid()).gr_name)


def names():
    return socket.gethostbyname("database.test"), socket.gethostbyname(socket.gethostname())


def certificates():
    return len(ssl.create_default_context().get_ca_certs())


def database():
    with tempfile.TemporaryDirectory() as folder, sqlite3.connect(f"{folder}/rows.db") as connection:
        return connection.execute("pragma journal_mode=wal").fetchone()


def cache():
    folder = Path.home() / ".cache" / uuid.uuid4().hex
    folder.mkdir(parents=True)
    return (folder / "entry").write_text("kept")


def shared_data():
    return sorted(os.listdir("/srv/data/open"))


def terminal():
    return [os.isatty(end) for end in pty.openpty()]


def pools():
    sums = []
    for method in "fork", "spawn", "forkserver":
        with multiprocessing.get_context(method).Pool(1) as pool:
            sums.append(sum(pool.map(abs, range(-3, 3))))
    return sums


def manager():
    with multiprocessing.get_context("fork").Manager() as server:
        return list(server.list([1, 2]))


def segment():
    memory = shared_memory.SharedMemory(create=True, size=4096)
    memory.close()
    memory.unlink()
    return memory.size


def shell():
    return subprocess.check_output("rm $(mktemp) && id -un >/dev/null && id -gn >/dev/null && echo fine", shell=True)


def use_all():
    uses = accounts, names, certificates, database, cache, shared_data, terminal, pools, manager, segment, shell
    return [f"{use.__name__}: {use()}" for use in uses]


@yr.instance
class Rank:
    """Finds its peers as NCCL does."""

    def listen(self, name):
        self.server = socket.socket(socket.AF_UNIX)
        self.server.bind(name)
        self.server.listen()

    def connect(self, name):
        with socket.socket(socket.AF_UNIX) as connection:
            return connection.connect_ex(name)


def meet():
    name = f"\0{uuid.uuid4()}"
    first, second = (Rank.options(yr.InvokeOptions(env_vars={"LD_LIBRARY_PATH": f"/opt/{n}"})).invoke() for n in "ab")
    yr.get(first.listen.invoke(name))
    return f"abstract socket: {os.strerror(yr.get(second.connect.invoke(name)))}"


if __name__ == "__main__":
    yr.init()
    in_worker = yr.invoke(use_all).invoke()
    for line in [*use_all(), *yr.get(in_worker), meet()]:
        print(">", line)
