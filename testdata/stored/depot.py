"""Stores what 0.4.0 has added to nodes, keys, streams, files, pools, jobs and logs, and reads it back.

python depot.py write|read|write_checkpoint|read_checkpoint

The checkpoint needs torch, and the rest fsspec.

Data of a released version stays as it is, so nothing here may change; more may follow.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import signal
import socket
import ssl
import subprocess
import sys
from pathlib import Path
from typing import Any

import yr
from shop import ORDERS, SHIPPED, filler

from workloads import cli, folder, until

CACHED = {"cached/small": b"12", "cached/medium": filler("medium", 9000), "cached/large": filler("large", 70_000)}
FILES = {
    "depot/empty": b"",
    "depot/ä b/100%.txt": b"pears",
    "depot/two-parts": b"".join(bytes([n]) * 100_003 for n in range(90)),
}
SITE = "python3 -m http.server --bind $HOST $PORT"
HANDLER = """
def bell(event, context):
    print("the bell has rung", flush=True)
"""
JOB = 'echo attempt $YR_JOB_ATTEMPT; [ "$SHOP_WHEN" = now ] || sleep 86400'


def shown(*words: str) -> Any:
    return json.loads(cli(*words, "-o", "json"))


def file_system() -> Any:
    import fsspec
    import yr.adapters.fsspec  # noqa: F401

    return fsspec.filesystem("yr")


def certificate() -> str:
    """Return the certificate that the public port has for the site, or nothing."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with contextlib.suppress(ssl.SSLError), context.wrap_socket(socket.socket(), server_hostname="depot.test") as tls:
        tls.connect(("127.0.0.1", 8443))
        return ssl.DER_cert_to_PEM_cert(tls.getpeercert(binary_form=True))
    return ""


def write_outage() -> None:
    """Make the node annex unreachable, let it return, and stop it."""
    parent = json.loads(Path("/srv/annex/latest/session.json").read_text())["cluster_info"]["daemon"]["pid"]
    daemon = int(subprocess.check_output(["pgrep", "-P", str(parent)]))
    os.kill(daemon, signal.SIGSTOP)
    until(lambda: "unreachable" in cli("nodes"))
    os.kill(daemon, signal.SIGCONT)
    until(lambda: "unreachable" not in cli("nodes"))
    subprocess.check_call(["yr", "stop", "--log-dir-prefix", "/srv/annex"])


def write_pools() -> str:
    """Take a pool's machine away from a job, and return the ID of a worker that ran there."""
    machine = 'provider="command"', "cpus=2", 'memory="2G"'
    cli("pools", "set", "vans", *machine, 'command=["/srv/local.sh", "/srv/vans"]', "max=1", "resources={van=2}")
    cli("job", "submit", "--no-wait", "--id", "tour", "--resource", "van=1", "--retries", "3", "--stop-on-drain", JOB)
    until(lambda: "attempt 1" in cli("job", "logs", "tour"))
    yr.get(yr.invoke(lambda: print("the van has left")).with_options(custom_resources={"van": 1}).invoke())
    (log,) = (log for log in Path("/srv/vans").glob("*/latest/**/runtime-*.out") if "has left" in log.read_text())
    cli("pools", "empty", "vans")
    until(lambda: not any(pool["machines"] for pool in shown("pools")["pools"]))
    cli("pools", "set", "vans", 'command=["true"]', "max=7")
    return log.stem.removeprefix("runtime-")


def write_stream(kind: str) -> None:
    consumer = yr.create_stream_consumer(kind, yr.SubscriptionConfig("shipping", persistent=True))
    producer = yr.create_stream_producer(kind, yr.ProducerConfig(extend_config={kind: "true"}))
    for number, order in enumerate(ORDERS):
        producer.send(order)
        if number % 150 == 0:
            producer.flush()
    producer.close()
    consumer.ack(consumer.receive(10_000, SHIPPED)[-1].id)
    consumer.close()


def read_stream(kind: str) -> None:
    yr.create_stream_consumer(kind, yr.SubscriptionConfig("shipping")).close()  # which ends an ordinary subscription
    consumer = yr.create_stream_consumer(kind, yr.SubscriptionConfig("shipping"))
    producer = yr.create_stream_producer(kind, yr.ProducerConfig(extend_config={kind: "true"}))
    producer.send(b"today's order")
    producer.close()
    expected = list(enumerate([*ORDERS, b"today's order"], 1))[SHIPPED:]
    assert [(element.id, element.data) for element in consumer.receive(30_000, len(expected))] == expected, kind


def write() -> None:
    code = folder({"app.py": HANDLER})
    cli("deploy", "--command", SITE, "--working-dir", code, "--name", "depot/site", "--public", "--host", "depot.test")
    cli("deploy", f"{code}/app.py:bell", "--name", "depot/bell")
    cli("invoke", "depot/bell")
    until(certificate)
    write_outage()
    notes = {"certificate": certificate(), "worker": write_pools()}
    yr.kv_write("notes", json.dumps(notes).encode(), write_mode=yr.WriteMode.WRITE_THROUGH_L2_CACHE)
    for key, value in CACHED.items():
        yr.kv_write(key, value, write_mode=yr.WriteMode.NONE_L2_CACHE)
    for kind in "durable", "replicated":
        write_stream(kind)
    file_system().pipe(FILES)


def read() -> None:
    notes = json.loads(bytes(yr.kv_read("notes", timeout=30)))
    assert {key: bytes(yr.kv_read(key, timeout=30)) for key in CACHED} == CACHED
    for kind in "durable", "replicated":
        read_stream(kind)
    files = file_system()
    assert {path: files.cat_file(path) for path in files.find("depot")} == FILES

    until(certificate)
    assert certificate() == notes["certificate"]
    assert "the bell has rung" in cli("logs", "--timestamps", "depot/bell")
    assert "the van has left" in cli("logs", notes["worker"])
    until(lambda: shown("pools")["pools"])
    (pool,) = shown("pools")["pools"]
    assert (pool["name"], pool["max"], pool["state"]) == ("vans", 7, "emptied"), pool
    until(lambda: "SUCCEEDED" in cli("job", "status", "tour"))
    job = shown("job", "status", "tour")
    assert (job["retries"], job["retried"], job["stop_on_drain"]) == (3, 1, True), job
    assert re.findall(r"(?m)^attempt (\d)", cli("job", "logs", "tour")) == ["1", "2"]


def write_checkpoint() -> None:
    import torch.distributed.checkpoint
    from yr.adapters.torch_checkpoint import CheckpointWriter

    state = {"weights": torch.arange(6.0).reshape(2, 3), "step": 7}
    torch.distributed.checkpoint.save(state, storage_writer=CheckpointWriter("runs/latest"))


def read_checkpoint() -> None:
    import torch.distributed.checkpoint
    from yr.adapters.torch_checkpoint import CheckpointReader

    state = {"weights": torch.zeros(2, 3), "step": 0}
    torch.distributed.checkpoint.load(state, storage_reader=CheckpointReader("runs/latest"))
    assert (state["weights"].tolist(), state["step"]) == ([[0, 1, 2], [3, 4, 5]], 7), state


yr.init()
globals()[sys.argv[1]]()
yr.finalize()
