"""The token of the internal gRPC servers of Serve's replicas, which listen on all addresses and unpickle requests.

It is a random value in yr's keys, so only a process that the cluster has admitted can read it.
"""

from __future__ import annotations

import enum
import functools
import hmac
import secrets

from yr import apis
from yr.ray import _session
from yr.ray.experimental import internal_kv

_KEY, _NAMESPACE = "token", "yr.ray"


class AuthenticationMode(enum.Enum):
    """Whether those servers demand the token."""

    DISABLED = 0
    TOKEN = 1


class AuthenticationTokenLoader:
    """Gives the token to the clients of those servers."""

    @classmethod
    def instance(cls) -> AuthenticationTokenLoader:
        """Return a loader."""
        return cls()

    def has_token(self) -> bool:
        """Return whether this process can read the token."""
        return apis.is_initialized()

    def get_token_for_http_header(self) -> dict[str, str]:
        """Return the header of a request."""
        return {"authorization": _header(apis.get_job_id()).decode()} if self.has_token() else {}


def get_authentication_mode() -> AuthenticationMode:
    """Return ``TOKEN``, because a server without one would admit callers that the cluster does not."""
    return AuthenticationMode.TOKEN


def is_k8s_token_auth_enabled() -> bool:
    """Return False, because the tokens of Kubernetes are not accepted."""
    return False


def validate_authentication_token(header: str) -> bool:
    """Return whether a request's header has the token."""
    _session.ensure()
    return hmac.compare_digest(header.encode(), _header(apis.get_job_id()))


@functools.lru_cache(maxsize=1)
def _header(job: str) -> bytes:
    """Read or create the token. ``job`` is the key of the cache, since the next job may be in another cluster."""
    while not (token := internal_kv._internal_kv_get(_KEY, namespace=_NAMESPACE)):
        internal_kv._internal_kv_put(_KEY, secrets.token_hex(), overwrite=False, namespace=_NAMESPACE)
    return b"Bearer " + token
