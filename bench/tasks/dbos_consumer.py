"""DBOS's side of from_kafka.py: dbos_consumer.py FOLDER BROKER MARKS. It runs until its input ends."""

from __future__ import annotations

import os
import sys
from pathlib import Path

from dbos import DBOS, KafkaMessage
from peers import postgres

folder, broker, marks = Path(sys.argv[1]), sys.argv[2], os.open(sys.argv[3], os.O_WRONLY | os.O_APPEND)


@DBOS.step()
def mark(n: int) -> int:
    os.write(marks, b".")
    return n


@DBOS.kafka_consumer({"bootstrap.servers": broker, "group.id": "dbos", "auto.offset.reset": "earliest"}, ["DBOS"])
@DBOS.workflow()
def handle(message: KafkaMessage) -> int:
    return mark(int(message.value or 0))


with postgres(folder) as url:
    DBOS(config={"name": "bench", "system_database_url": url, "log_level": "ERROR"})
    DBOS.launch()
    sys.stdin.read()
    DBOS.destroy()
