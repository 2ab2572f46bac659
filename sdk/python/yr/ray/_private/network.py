"""Addresses of the servers that Ray's libraries start."""

from __future__ import annotations

from yr.ray.util import get_node_ip_address


def is_ipv6(host: str) -> bool:
    """Return whether a host is an IPv6 address."""
    return ":" in host


def is_localhost(host: str) -> bool:
    """Return whether a host is one of the usual names of loopback."""
    return host in ("localhost", "127.0.0.1", "::1")


def get_localhost_ip() -> str:
    """Return the loopback address in the family of this node's address."""
    return "::1" if is_ipv6(get_node_ip_address()) else "127.0.0.1"


def get_all_interfaces_ip() -> str:
    """Return the wildcard address in the family of this node's address."""
    return "::" if is_ipv6(get_node_ip_address()) else "0.0.0.0"


def build_address(host: str, port: int | str) -> str:
    """Return ``host:port``."""
    return f"[{host}]:{port}" if is_ipv6(host) else f"{host}:{port}"


def parse_address(address: str) -> tuple[str, str] | None:
    """Return the host and the port, or None if the address has no port."""
    host, colon, port = address.rpartition(":")
    if host.startswith("[") and host.endswith("]"):
        return host[1:-1], port
    return (host, port) if colon and not is_ipv6(host) else None
