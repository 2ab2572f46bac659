"""Each frame that names an ID is refused if the ID is another tenant's, on the node that has made it and on another."""

import os
import socket

import pytest
from teams import Team
from yr._core.protocol import control, wire
from yr._core.transport import connection

# The frame, its schema and its fields, for another tenant's ID and a new ID of the session.
MESSAGES = {
    "KILL": lambda foreign, _: (wire.KILL, control.KILL, {"instance_id": foreign}),
    "BIND": lambda foreign, _: (wire.BIND, control.BIND, {"number": 1, "instance_id": foreign}),
    "DEFINE": lambda foreign, _: (wire.DEFINE, control.FUNCTION, {"number": 1, "code_object": foreign}),
    "CREATE with an argument": lambda foreign, own: create(instance_id=own, code=b"code", deps=[foreign]),
    "CREATE with code": lambda foreign, own: create(instance_id=own, code_object=foreign),
    "CREATE with an ID": lambda foreign, _: create(instance_id=foreign, code=b"code"),
}


def create(**fields):
    return wire.CREATE, control.CREATE, {"number": 1, "code_id": b"c" * 20, **fields}


@pytest.fixture(scope="module")
def foreign(shared_nodes):
    """The ID of an object of another tenant."""
    with Team("owners", shared_nodes["first"]).python("console.py") as program:
        [id] = program("(kept := yr.put('secret')).id")
        yield id.encode()


@pytest.fixture(scope="module")
def guests(shared_nodes):
    return Team("guests", shared_nodes["first"])


@pytest.mark.parametrize("where", ["first", "second"])
@pytest.mark.parametrize("kind", ["GET", *MESSAGES])
def test_ids_of_another_tenant_are_refused(shared_nodes, foreign, guests, kind, where):
    with connection.connect_socket(shared_nodes[where].socket) as sock:
        welcome = connection.handshake(sock, {"role": 1, "token": guests.token}, -1)
        sock.settimeout(60)
        if kind == "GET":
            sock.sendall(wire.ids_frame(wire.GET, [foreign]))
        else:
            frame_type, schema, fields = MESSAGES[kind](foreign, f"{welcome['prefix']}{1:011x}".encode())
            sock.sendall(wire.frame(frame_type, control.encode(schema, fields)))
        assert foreign + b" does not belong to tenant guests" in connection.read_frame(sock)[3]


@pytest.mark.known_fault("tenants-share-memory", raises=pytest.fail.Exception)
def test_a_segment_with_the_objects_of_another_tenant_is_refused(shared_nodes, guests):
    node = shared_nodes["first"]
    with Team("owners", node).python("console.py") as owner, connection.connect_socket(node.socket) as session:
        owner("(kept := yr.put(bytes(1 << 20))).id")
        [[lease]] = owner("yr._core.current.require()._memory.leases()")
        welcome = connection.handshake(session, {"role": 1, "token": guests.token}, -1)
        request = {
            "resume_token": welcome["resume_token"],
            "segment": lease["segment"],
            "generation": lease["generation"],
        }
        with connection.connect_socket(node.socket) as sock:
            sock.settimeout(60)
            sock.sendall(wire.frame(wire.MAP, control.encode(control.MAP_REQUEST, request)))
            _, descriptors, _, _ = socket.recv_fds(sock, 4096, 1)
    if descriptors:
        os.close(descriptors[0])
        pytest.fail("the session has got the segment")
