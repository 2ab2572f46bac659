"""A shop whose money and stock add up, whatever dies

pip install fastapi uvicorn
python main.py
"""

import json
import socket
import threading
import urllib.request
import uuid
from typing import Any

import front
import shop
import uvicorn
import yr

yr.init()
shop.deploy()
tea, ada = shop.Stock.named("tea"), shop.Account.named("ada")
tea.add(10 - tea.left())
ada.add(1000 - ada.left())

# On a cluster that stays: yr deploy front.py:app --name shop --pip fastapi
listener = socket.create_server(("127.0.0.1", 0))
server = uvicorn.Server(uvicorn.Config(front.app, log_level="warning"))
threading.Thread(target=server.run, args=([listener],), daemon=True).start()


def ask(method: str, path: str) -> Any:
    request = urllib.request.Request(f"http://127.0.0.1:{listener.getsockname()[1]}{path}", method=method)
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as answer:
        return json.load(answer)


for pieces, approved in [(3, True), (1, False), (2, None), (20, None)]:
    run = ask("PUT", f"/orders/{uuid.uuid4()}?customer=ada&item=tea&pieces={pieces}")
    if approved is not None:
        ask("POST", f"/runs/{run}/approval?approved={approved}")
    print(f"{pieces} of tea:", ask("GET", f"/runs/{run}"))

print("cents:", {name: shop.Account.named(name).left() for name in ("ada", "shop")})
print("tea:", tea.left(), "in stock; shipped:", shop.Courier.named("post").shipped())
yr.finalize()
