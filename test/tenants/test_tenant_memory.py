"""A tenant that speaks the protocol itself finds no bytes of another tenant in shared memory."""

import contextlib
import itertools
import json
import mmap
import os
import socket

import pytest
from node import Node, until
from teams import Team, two_nodes
from yr._core.protocol import control, wire
from yr._core.transport import connection

SECRET = b"secret-of-owners"
SIZES = [1 << 20, 2 << 20, 4 << 20]
# Objects and values of keys, in slabs of each size.
WRITE = f"""len(kept := [yr.put({SECRET} * (size // 20)) for size in {SIZES}]), keys.set("k", {SECRET} * 40_000)"""


class RawSession:
    def __init__(self, node, team):
        self.node, self.sock = node, connection.connect_socket(node.socket)
        self.welcome = connection.handshake(self.sock, {"role": 1, "token": team.token}, -1)
        self.sock.settimeout(60)

    def close(self):
        self.sock.close()

    def ask(self, frame, response):
        self.sock.sendall(frame)
        return next(f[3] for f in iter(lambda: connection.read_frame(self.sock), None) if f[0] == response)

    def lease(self, size):
        request = wire.frame(wire.LEASE, control.encode(control.LEASE_REQUEST, {"size": size, "wish": size}), 1)
        lease = control.decode(control.LEASE, self.ask(request, wire.LEASED))
        return lease["segment"], lease["generation"]

    def map(self, segment, generation):
        """Returns None if the node refuses."""
        request = {"resume_token": self.welcome["resume_token"], "segment": segment, "generation": generation}
        with connection.connect_socket(self.node.socket) as sock:
            sock.settimeout(60)
            sock.sendall(wire.frame(wire.MAP, control.encode(control.MAP_REQUEST, request)))
            _, descriptors, _, _ = socket.recv_fds(sock, 4096, 1)
        if not descriptors:
            return None
        with os.fdopen(descriptors[0], "rb") as file:
            return mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ)


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("n"), TEST_POISON_FREED_MEMORY="").start() as node:
        yield node


def raw_session(node, tenant):
    return contextlib.closing(RawSession(node, Team(tenant, node)))


def await_empty_store(node):
    until(lambda: json.loads(node.http("/yr/v1/load"))["items"][0]["store"]["objects"] == 0)
    until(lambda: json.loads(node.http("/yr/v1/load"))["items"][0]["store"]["warm"] > 0)


def write_secrets(node, tenant="owners"):
    with Team(tenant, node).python("console.py") as owner:
        assert isinstance(owner(WRITE), list)
        owner("keys.delete(['k'])")
    await_empty_store(node)


def test_the_names_of_segments_cannot_be_guessed(node):
    with Team("owners", node).python("console.py") as owner, raw_session(node, "guests") as guest:
        owner(f"(kept := yr.put({SECRET} * 50_000)).id")
        segment, generation = guest.lease(1 << 20)
        near = itertools.product(range(max(1, segment - 16), segment + 16), range(generation - 2, generation + 3))
        assert [name for name in near if guest.map(*name)] == [(segment, generation)]


def test_a_new_slab_has_no_bytes_of_another_tenant(node):
    write_secrets(node)
    with raw_session(node, "guests") as guest:
        assert [guest.map(*guest.lease(size)).find(SECRET) for size in SIZES * 2] == [-1] * 6


def test_a_mapping_that_outlives_its_session_shows_no_later_bytes(node):
    with raw_session(node, "early") as guest:
        mappings = [guest.map(*guest.lease(size)) for size in SIZES * 2]
    await_empty_store(node)
    write_secrets(node, "late")
    assert [mapping.find(SECRET) for mapping in mappings] == [-1] * 6


def test_the_next_tenant_of_a_name_gets_no_slab_of_the_removed_one(node):
    write_secrets(node, "renamed")
    node.yr("tenants", "remove", "renamed", "--yes")
    with raw_session(node, "renamed") as guest:
        assert [guest.map(*guest.lease(size)).find(SECRET) for size in SIZES * 2] == [-1] * 6


def test_a_drain_keeps_the_objects_of_tenants_apart(tmp_path):
    with two_nodes(tmp_path) as nodes, contextlib.ExitStack() as stack:
        first, second = nodes.values()
        ids = {}
        for tenant, text in ("owners", SECRET), ("guests", b"nothing-secret"):
            program = stack.enter_context(Team(tenant, first).python("console.py"))
            make = f"yr.invoke(lambda: {text} * 20_000).options(on('second')).invoke()"
            [[ids[tenant], _]] = program(f"(kept := {make}).id, len(yr.wait([kept], 1, 60)[0])")
        guest = stack.enter_context(raw_session(first, "guests"))
        guest.sock.sendall(wire.ids_frame(wire.RETAIN, [ids["owners"].encode()]))
        first.yr("drain", "second", "--timeout", "60s")
        second.stop()
        body = guest.ask(wire.ids_frame(wire.GET, [ids["guests"].encode()]), wire.OBJECT)
        found, place, _ = wire.decode_object(body, 0, len(body))
        assert found == ids["guests"].encode()
        slab = guest.map(*place[:2])
        assert slab.find(b"nothing-secret") >= 0 and slab.find(SECRET) == -1
