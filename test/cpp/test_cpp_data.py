"""Keys and streams with Python at the other end, and the data system's C++ project."""

import json
import sys

from cpp_programs import BUILD, SDK
from node import YR, caching, run

PYTHON_END = """
import os, subprocess, sys, msgpack, yr

yr.init()
value, elements = os.urandom(3 << 20), [os.urandom(n) for n in (200_000, 65_536, 65_535, *range(1, 300))]
yr.kv_write("from-python", value)
yr.kv_write("how-many", msgpack.packb(len(elements)))
consumer = yr.create_stream_consumer("to-python", yr.SubscriptionConfig("check"))
producer = yr.create_stream_producer("to-cpp", yr.ProducerConfig(retain_for_num_consumers=1))
for element in elements:
    producer.send(element)
subprocess.run(sys.argv[1:], check=True)
assert yr.kv_read("from-cpp") == value
assert [element.data for element in consumer.receive(90_000, len(elements))] == elements
"""


def test_python_and_cpp_share_keys_and_streams(node, tmp_path):
    echo = (BUILD / "driver", "--gtest_filter=Scenario.EchoesPythonsData")
    node.run(sys.executable, "-c", PYTHON_END, *echo, cwd=tmp_path)


def test_the_generated_project_runs(node, tmp_path):
    run(YR, "ds", "generate_cpp_template", "-o", tmp_path)
    address = json.loads(node.yr("nodes", "-o", "json"))[0]["address"]
    env = {"CMAKE_PREFIX_PATH": str(SDK), **caching(tmp_path)}
    output = node.run(tmp_path / "cpp_template" / "run.sh", address, env=env)
    assert "greeting = hello" in output
