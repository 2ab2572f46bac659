"""The chat's page and API. It keeps no state, so the page continues after a restart."""

from pathlib import Path

import yr
from fastapi import FastAPI, Header
from fastapi.responses import FileResponse, StreamingResponse
from support import chat

app = FastAPI()


@app.get("/")
def page() -> FileResponse:
    return FileResponse(Path(__file__).with_name("index.html"))


@app.post("/chats/{name}")
def say(name: str, text: str) -> str:
    return chat.options(key=name).send_or_start("message", text, args=[[]]).id


@app.post("/runs/{run}/approvals")
def decide(run: str, event: str, approved: bool) -> None:
    yr.tasks.Run(run).send(event, approved, key=event)


@app.get("/runs/{run}/stream")
def stream(run: str, after: int = 0, last_event_id: int = Header(0)) -> StreamingResponse:
    events = yr.tasks.Run(run).stream(last_event_id or after).server_sent_events()
    return StreamingResponse(events, media_type="text/event-stream")
