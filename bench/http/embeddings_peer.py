"""The model of examples/services/embeddings.py behind Ray Serve with its batching. The argument is the port."""

import importlib
import sys
from pathlib import Path
from typing import Any

import ray
from ray import serve

EXAMPLES = str(Path(__file__).resolve().parents[2] / "examples" / "services")
QUIET = {"enable_access_log": False}


@serve.deployment(max_ongoing_requests=100, logging_config=QUIET, ray_actor_options={"num_cpus": 2})
class Embeddings:
    def __init__(self) -> None:
        sys.path.append(EXAMPLES)
        self.embed_all = importlib.import_module("embeddings").embed_all

    @serve.batch(max_batch_size=32, batch_wait_timeout_s=0.005)
    async def embed(self, texts: list[str]) -> Any:
        return self.embed_all(texts)

    async def __call__(self, request: Any) -> Any:
        return await self.embed((await request.json())["text"])


if __name__ == "__main__":
    ray.init(include_dashboard=False, _node_ip_address="127.0.0.1")
    serve.start(http_options={"host": "127.0.0.1", "port": int(sys.argv[1])}, logging_config=QUIET)
    serve.run(Embeddings.bind())
    print("serving", flush=True)
    input()
    serve.shutdown()
