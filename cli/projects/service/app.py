"""A function behind a URL. Its instances start when requests arrive, and stop when they are idle.

yr deploy app.py:handler --name demo/hello
yr invoke demo/hello '{"name": "Ada"}'
"""

import yr


def handler(event: dict[str, str], context: yr.Context) -> str:
    """Gets the JSON body of a request, and returns the body of the response."""
    name = event.get("name", "world")
    context.getLogger().info("greeting %s", name)  # `yr logs demo/hello` shows this
    return f"hello {name}"
