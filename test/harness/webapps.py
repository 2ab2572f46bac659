"""The web applications of the tests of function services."""

import os
from contextlib import asynccontextmanager

import flask
from fastapi import FastAPI, Request, WebSocket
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
