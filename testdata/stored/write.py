"""Writes what a cluster keeps for good, with the SDK of the version whose data this will be.

python write.py records|later
"""

from __future__ import annotations

import sys

import shop
import yr


def records() -> None:
    """Write what a backup holds, and large values, which it leaves to those who keep the directory."""
    for name, value in {**shop.KEYS, shop.REPLACED: b"old", shop.DELETED: b"gone"}.items():
        yr.kv_write(name, value, write_mode=yr.WriteMode.WRITE_THROUGH_L2_CACHE)
    yr.kv_write(shop.REPLACED, b"new", write_mode=yr.WriteMode.WRITE_THROUGH_L2_CACHE)
    yr.kv_del(shop.DELETED)
    options = yr.InvokeOptions(name="till", recover_retry_times=100)
    options.custom_extensions = {"lifecycle": "detached"}
    till = yr.instance(shop.Till).options(options).invoke("Leiden")
    for receipt in shop.RECEIPTS:
        yr.get(till.sell.invoke(receipt))
    till.snapshot(leave_running=True)


def later() -> None:
    """Write what is in no backup: another key, and a stream of whose subscriptions one has acknowledged a part."""
    yr.kv_read(shop.REPLACED, timeout=10)  # d82a33a may refuse a write until it has taken over the restored keys
    yr.kv_write(shop.LATER, b"7", write_mode=yr.WriteMode.WRITE_THROUGH_L2_CACHE)
    shipping = yr.create_stream_consumer(shop.STREAM, yr.SubscriptionConfig("shipping"))
    billing = yr.create_stream_consumer(shop.STREAM, yr.SubscriptionConfig("billing"))
    config = yr.ProducerConfig(max_stream_size=64 << 20, extend_config={"durable": "true"})
    producer = yr.create_stream_producer(shop.STREAM, config)
    for order in shop.ORDERS:
        producer.send(order)
    producer.flush()
    shipped = shipping.receive(10_000, shop.SHIPPED)
    shipping.ack(shipped[-1].id)
    billing.receive(10_000, len(shop.ORDERS))


# The record of an instance names the interpreter and the paths of its program, which other machines do not have.
sys.executable = ""
sys.path[:] = [path for path in sys.path if path.startswith(("/srv/", sys.base_prefix))]
yr.init()
{"records": records, "later": later}[sys.argv[1]]()
yr.finalize()
