"""The same for uvicorn, and for Ray Serve: ``python peers.py PORT``."""

import importlib
import sys

from fastapi import FastAPI, Request

app = FastAPI()


@app.post("/")
async def hello(request: Request) -> str:
    """Without a model, which is FastAPI's fastest way."""
    return "hello " + str((await request.json())["name"])


@app.post("/count")
async def count(request: Request) -> int:
    """A body that is no JSON."""
    return sum([len(part) async for part in request.stream()])


if __name__ == "__main__":
    ray, serve = importlib.import_module("ray"), importlib.import_module("ray.serve")
    quiet = {"enable_access_log": False}
    ray.init(include_dashboard=False, _node_ip_address="127.0.0.1")
    serve.start(http_options={"host": "127.0.0.1", "port": int(sys.argv[1])}, logging_config=quiet)
    serve.run(serve.deployment(max_ongoing_requests=100, logging_config=quiet)(hello).bind())
    print("serving", flush=True)
    input()
    serve.shutdown()
