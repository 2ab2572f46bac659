"""The web applications of the tests of function services."""

import asyncio
import os
import signal
import threading
import time
import types
from contextlib import asynccontextmanager

import flask
from fastapi import BackgroundTasks, FastAPI, Request, WebSocket
from fastapi.responses import StreamingResponse
from handlers import hold, mark


@asynccontextmanager
async def life(app):
    mark("startup")
    yield
    mark("shutdown")


fast = FastAPI(lifespan=life)


@fast.put("/items/{item}", status_code=201)
async def put(item: str, q: int, request: Request):
    size = sum([len(part) async for part in request.stream()])
    headers = {name: request.headers.get(name) for name in ("x-color", "authorization", "x-yr-app")}
    return {"item": item, "q": q, "size": size, "next": request.url_for("slowly").path, **headers}


@fast.get("/slowly")
def slowly():
    def lines():
        yield "first\n"
        yield hold("slowly")

    return StreamingResponse(lines())


@fast.post("/hold/{name}")
def held(name: str):
    return hold(name)


@fast.websocket("/talk")
async def talk(socket: WebSocket):
    await socket.accept()
    async for text in socket.iter_text():
        await socket.send_text(f"{text} on {os.environ['NODE_ID']}")


classic = flask.Flask(__name__)


@classic.post("/form")
def form():
    return {"body": flask.request.get_data(as_text=True), "own": flask.url_for("form")}, {"Set-Cookie": "a=b"}


@classic.get("/endless")
def endless():
    def lines():
        try:
            while True:
                yield "more\n"
                time.sleep(0.01)
        finally:
            mark("closed")

    return lines()


@classic.post("/upload")
def upload():
    mark("reading")
    try:
        return flask.request.get_data()
    except Exception:
        mark("broken")
        raise


async def deaf(scope, receive, send):
    """Never looks whether somebody listens."""
    assert scope["type"] == "http"
    await send({"type": "http.response.start", "status": 200})
    try:
        while True:
            await send({"type": "http.response.body", "body": b"more\n", "more_body": True})
            await asyncio.sleep(0.01)
    finally:
        mark("ended")


async def mirror(scope, receive, send):
    """Answers with what it was asked, and fails where the query says."""
    assert scope["type"] == "http"
    body, more = b"", True
    while more:
        part = await receive()
        body, more = body + part["body"], part["more_body"]
        mark("piece")
    framing = (b"content-length", b"transfer-encoding", b"traceparent", b"x-request-id")
    asked = [scope["method"], scope["raw_path"], scope["query_string"], body]
    text = repr(asked + [pair for pair in sorted(scope["headers"]) if pair[0] not in framing]).encode()
    headers = [(b"set-cookie", b"a=1"), (b"set-cookie", b"b=2"), (b"keep-alive", b"max=1")]
    await send(
        {"type": "http.response.start", "status": 200, "headers": [*headers, (b"content-length", b"%d" % len(text))]}
    )
    if scope["query_string"] == b"midway":
        await send({"type": "http.response.body", "body": text[:1], "more_body": True})
        raise RuntimeError("midway")
    await send({"type": "http.response.body", "body": text})
    if scope["query_string"] == b"afterwards":
        asyncio.get_running_loop().call_later(0.01, mark, "hung up")
        raise RuntimeError("this must not affect the next request")


def demanding():
    """Does what only the main thread may."""
    signal.signal(signal.SIGHUP, lambda *_: mark("hangup"))
    threading.Thread(target=time.sleep, args=(600,)).start()
    first_loop = asyncio.get_event_loop()
    app = FastAPI(lifespan=life)

    @app.post("/accept")
    async def accept(later: BackgroundTasks):
        later.add_task(lambda: (hold("accepted"), time.sleep(1.5), mark("finished")))
        return [threading.current_thread() is threading.main_thread(), asyncio.get_running_loop() is first_loop]

    return app


@asynccontextmanager
async def no_life(app):
    yield os.environ["NO_SUCH_SETTING"]


holder = types.SimpleNamespace(app=FastAPI(lifespan=no_life))
