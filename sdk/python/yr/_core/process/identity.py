"""How a program on a node's machine acts as the tenant of its token, in its sessions and in its HTTP requests."""

from __future__ import annotations

import os

from yr._core.process.current import current


class BoundSocket(str):
    """The path of a node's socket, with the token that HTTP requests carry. Connections are reused for equal ones."""

    token = ""

    def __eq__(self, other: object) -> bool:
        return str.__eq__(self, other) is True and self.token == token_of(other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    __hash__ = str.__hash__


def with_token(path: str, token: str) -> str:
    """Return the path of a socket as one that :func:`token_of` finds a token in."""
    if not token:
        return path
    bound = BoundSocket(path)
    bound.token = token
    return bound


def token_of(where: object) -> str:
    """Return the token for HTTP requests to ``Session.path``, or "" if they need none."""
    return where.token if isinstance(where, BoundSocket) else ""


def is_tenants(token: str) -> bool:
    """Return whether a token has the form of a tenant's."""
    return token.startswith("eyJ") and token.count(".") == 2 and token.isprintable()


def ambient_token(socket: str) -> str:
    """Return the tenant's token that this program has for a node without giving it to the session, or ""."""
    drivers = getattr(getattr(current(), "session", None), "path", "")
    inherited = token_of(drivers) if str(drivers) == str(socket) else ""
    token = token_of(socket) or inherited or os.environ.get("YR_JWT_TOKEN") or os.environ.get("YR_TOKEN", "")
    return token if is_tenants(token) else ""
