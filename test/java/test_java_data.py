"""Keys and streams with Python at the other end."""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from node import Node, pause, tls_values, until

PYTHON_END = """
import os, subprocess, sys, msgpack, yr

yr.init()
value, elements = os.urandom(3 << 20), [os.urandom(n) for n in (200_000, 65_536, 65_535, *range(1, 300))]
yr.kv_write("from-python", value)
yr.kv_write("how-many", msgpack.packb(len(elements)))
consumer = yr.create_stream_consumer("to-python", yr.SubscriptionConfig("check"))
producer = yr.create_stream_producer("to-java", yr.ProducerConfig(retain_for_num_consumers=1))
for element in elements:
    producer.send(element)
subprocess.run(sys.argv[1:], check=True)
assert yr.kv_read("from-java") == value
assert [element.data for element in consumer.receive(90_000, len(elements))] == elements
"""


def test_python_and_java_share_keys_and_streams(node):
    echo = node.java("-Xcheck:jni", "org.yuanrong.test.KvTest")
    assert "in native method" not in node.run(sys.executable, "-c", PYTHON_END, *echo)


def test_access_keys_are_sent_and_options_without_effect_are_named(node):
    keys = ("-s", 'ds_worker.args.tenant_access_key="ak"', "-s", 'ds_worker.args.tenant_secret_key="right"')
    with Node(node.prefix / "guarded").start(*keys) as guarded:
        output = guarded.run(*node.java("org.yuanrong.test.Protection", "wrong", "right"), cwd=guarded.prefix)
    assert re.search("wrong: .*secret key is wrong.*\nright: admitted", output), output
    assert re.findall(r"yr: (\S+) has no effect", output) == [
        "enableDsAuth",
        "CreateParam.writeMode",
        "serverPublicKey",
    ]


def test_a_client_continues_on_another_node_and_counts_each_increment_once(node, tmp_path_factory):
    """Java's client wraps that of C++, so this tests the failover of both."""
    tls = tls_values(tmp_path_factory.mktemp("tls"))
    master, lost = Node(tmp_path_factory.mktemp("yr")), Node(tmp_path_factory.mktemp("yr"))
    with master.start(values=tls), lost.start(values=tls, join=master):
        Path(master.socket).unlink()  # the client needs TCP, as for another machine
        command = node.java("org.yuanrong.test.Failover", *lost.server_address.split(":"))
        env = {**node.env, "YR_JWT_TOKEN": master.token}
        with subprocess.Popen(command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:

            def add(amount):
                print(amount, file=client.stdin, flush=True)
                return client.stdout.readline().strip()

            assert add(1) == "1"
            lost.power_off()
            during = add(10)
            assert during in ("status 1001", "status 1002", "11")
            until(lambda: add(0).isdigit())
            assert add(100) == ("111" if during == "11" else "101")
        assert client.returncode == 0


def test_a_conditional_write_without_a_response_can_be_repeated(node, tmp_path_factory):
    with Node(tmp_path_factory.mktemp("yr")).start() as own:
        command = node.java("org.yuanrong.test.RepeatedWrite", *own.server_address.split(":"))
        with subprocess.Popen(command, env=own.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            assert client.stdout.readline() == "true\n"
            daemon = pause(own.daemon())
            try:
                print(file=client.stdin, flush=True)
                assert client.stdout.readline() == "pending\n"
            finally:
                os.kill(daemon, signal.SIGKILL)
            assert client.stdout.readline() == "true true\n"


def test_a_lost_key_has_its_own_exception(node, tmp_path_factory):
    with Node(tmp_path_factory.mktemp("yr")).start() as lost:
        lost.yr("ds", "set", "cart:1", "v", "--mode", "replicated")
        lost.power_off()
        lost.start().run(*node.java("org.yuanrong.test.LostKeys", *lost.server_address.split(":")))


def reuse_a_lock(node):
    command = node.java("org.yuanrong.test.ReusedLock", *node.server_address.split(":"))
    output = node.run("sh", "-c", '"$@" 2>&1', "-", *command)
    assert re.findall(r"held: (\w+)", output) == ["true", "false", "false"]
    return output


def test_a_reused_lock_is_an_error(node):
    assert len(re.findall("refused: .* has run without the lock", reuse_a_lock(node))) == 2


@pytest.mark.edition("0.5")
def test_before_edition_0_6_a_reused_lock_is_a_warning(node):
    output = reuse_a_lock(node)
    assert "refused" not in output and output.count("rule java-lock-reuse") == 1
