"""Keys and streams with Python at the other end."""

import re
import sys

from node import Node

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
