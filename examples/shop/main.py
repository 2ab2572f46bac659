"""A shop whose money and stock add up, whatever dies

yr deploy .       # prints the shop's URL
YR_APPLICATION=shop python main.py URL
"""

import json
import sys
import urllib.request
import uuid
from typing import Any

import shop
import yr

yr.init()
tea, ada = shop.Stock.named("tea"), shop.Account.named("ada")
tea.add(10 - tea.left())
ada.add(1000 - ada.left())


def ask(method: str, path: str) -> Any:
    request = urllib.request.Request(sys.argv[1].rstrip("/") + path, method=method)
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
