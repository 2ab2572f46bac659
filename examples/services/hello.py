"""A function behind a URL.

yr deploy hello.py:handler --name demo/hello
curl -d '{"name":"yuanrong"}' http://127.0.0.1:8888/invocations/default/demo/hello/
"""

import yr


def handler(event: dict[str, str], context: yr.Context) -> str:
    context.getLogger().info("greeting %r", event["name"])
    return "hello " + event["name"]
