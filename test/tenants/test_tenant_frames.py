"""Each frame that names an ID is refused if the ID is another tenant's, on the node that has made it and on another."""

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
