"""Keeps the Ray Serve proxies of two tenants from sharing a port.

Proxies set SO_REUSEPORT, so the kernel would divide the requests among them. The option has to stay: with it a proxy
restarts at once, and the nodes of one machine can each have one. So a proxy announces its port and its tenant in the
name of an abstract socket, which ends with its process, and then looks for the names of other tenants.

The same hook lets Serve's controller run on any master.
"""

from __future__ import annotations

import functools
import hashlib
import importlib
import os
import re
import socket
from collections.abc import Callable
from importlib.machinery import SourceFileLoader
from pathlib import Path
from types import ModuleType
from typing import Any

_TAKEN = "belongs to the Ray Serve of another tenant"
_claims: list[socket.socket] = []


def claim(port: int) -> None:
    """Keep other tenants' proxies from a port while this process runs, or raise OSError if one of them has it."""
    tenant = hashlib.sha256(os.fsencode(os.environ.get("YR_TENANT_ID") or "default")).hexdigest()[:32]
    own = socket.socket(socket.AF_UNIX)
    own.bind(f"\0yr-serve-{port}-{tenant}-{os.urandom(8).hex()}")
    holders = re.findall(rf"@yr-serve-{port}-(\w+)-", Path("/proc/net/unix").read_text(encoding="latin-1"))
    if set(holders) - {tenant}:
        own.close()
        raise OSError(
            f"port {port} of this machine {_TAKEN}; "
            "choose another with serve.start(http_options={'port': ...}), or with grpc_options"
        )
    _claims.append(own)


def _claiming(start_server: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(start_server)
    async def start(*args: Any, **kwargs: Any) -> Any:
        for argument in (*args, *kwargs.values()):
            if type(argument).__name__ in ("HTTPOptions", "gRPCOptions") and argument.port:
                claim(argument.port)
        return await start_server(*args, **kwargs)

    return start


def _giving_up(start_serve: Callable[..., Any]) -> Callable[..., Any]:
    """A new controller whose port is taken would keep trying, and get the other tenant's requests at its restart."""

    @functools.wraps(start_serve)
    def start(*args: Any, **kwargs: Any) -> Any:
        try:
            return start_serve(*args, **kwargs)
        except Exception as e:
            if _TAKEN in str(e):
                importlib.import_module("ray.serve").shutdown()
            raise

    return start


def _own_master_first(head_node_id: Callable[[], str]) -> Callable[[], str]:
    """The controller insists on running on the one head, but it can run on any master."""

    @functools.wraps(head_node_id)
    def find() -> str:
        context = importlib.import_module("ray").get_runtime_context()
        is_controller = context.get_actor_name() == "SERVE_CONTROLLER_ACTOR"
        return str(context.get_node_id()) if is_controller else head_node_id()

    return find


# By module: a function of Ray Serve, and its decorator.
WRAPPED: dict[str, tuple[str, Callable[..., Any]]] = {
    "ray.serve._private.http_util": ("start_asgi_http_server", _claiming),
    "ray.serve._private.grpc_util": ("start_grpc_server", _claiming),
    "ray.serve._private.api": ("serve_start", _giving_up),
    "ray.serve._private.utils": ("get_head_node_id", _own_master_first),
}


class Loader(SourceFileLoader):
    """Loads a module of WRAPPED."""

    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        name, decorate = WRAPPED[module.__name__]
        if hasattr(module, name):
            setattr(module, name, decorate(getattr(module, name)))
        else:  # in an unknown release, the kernel refuses every second proxy
            os.environ.setdefault("SERVE_SOCKET_REUSE_PORT_ENABLED", "0")
