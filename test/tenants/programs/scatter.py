"""Leaves a text in every kind of file that a tenant has on the node "away", and stays connected."""

import os
import sys
import threading
import time
from pathlib import Path

import yr


@yr.instance
class Writer:
    def write(self, text: str) -> None:
        print(text, flush=True)
        for folder in os.environ["HOME"], os.environ["TMPDIR"], os.environ["SHARED_DIRECTORY_PATH"]:
            Path(folder, "note").write_text(text)
        threading.Thread(target=self.keep_writing, args=(text,), daemon=True).start()

    def keep_writing(self, text: str) -> None:
        while True:
            time.sleep(0.05)
            Path.home().mkdir(parents=True, exist_ok=True)
            (Path.home() / "diary").write_text(text)


yr.init()
text = sys.argv[1]
options = yr.InvokeOptions(name="writer", cpu=300, memory=128, custom_resources={"away": 1}, recover_retry_times=3)
options.custom_extensions["lifecycle"] = "detached"
options.runtime_env = {"shared_dir": {"name": "notes", "TTL": 3600}}
yr.get(Writer.options(options).invoke().write.invoke(text), 90)
producer = yr.create_stream_producer("events", yr.ProducerConfig(extend_config={"durable": "true"}))
consumer = yr.create_stream_consumer("events", yr.SubscriptionConfig("reader"))
producer.send(yr.Element(text.encode(), 0))
producer.flush()
print("[]")
sys.stdin.read()
