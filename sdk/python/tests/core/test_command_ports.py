import socket

from yr._workloads.services.ports import LOOPBACK, reserve


def test_a_port_is_reserved_before_its_command_listens():
    port, reservation = reserve()
    assert port >= 61000
    with reservation, socket.socket() as command:
        other, second = reserve([port])
        second.close()
        assert other != port
        command.bind((LOOPBACK, port))  # without SO_REUSEADDR


def test_the_port_of_another_server_is_skipped():
    with socket.create_server((LOOPBACK, 0)) as server:
        taken = server.getsockname()[1]
        port, reservation = reserve([taken])
        reservation.close()
        assert port not in (0, taken)
