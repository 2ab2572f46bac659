"""The shop over HTTP."""

import yr
from fastapi import FastAPI
from shop import order

app = FastAPI()


@app.put("/orders/{number}")
async def place(number: str, customer: str, item: str, pieces: int = 1) -> str:
    """Sent twice, it is one order."""
    return (await order.options(key=number).start_async(customer, item, pieces)).id


@app.post("/runs/{run}/approval")
async def approve(run: str, approved: bool = True) -> None:
    await yr.tasks.Run(run).send_async("approval", approved)


@app.get("/runs/{run}")
async def outcome(run: str) -> str:
    return str(await yr.tasks.Run(run))
