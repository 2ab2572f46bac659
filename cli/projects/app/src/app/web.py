"""The web service. Its page /docs lets you try it in a browser."""

import yr
from fastapi import FastAPI

from .orders import order

app = FastAPI()


@app.put("/orders/{number}")
def place(number: str, amount: int) -> str:
    """Starts an order and returns its ID. A repeated request starts no second order."""
    return order.options(key=number).start(amount).id


@app.get("/receipts/{order_id}")
def receipt(order_id: str) -> str:
    """Waits for an order to finish."""
    return str(yr.tasks.Run(order_id).result())
