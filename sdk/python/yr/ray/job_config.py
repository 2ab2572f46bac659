"""``ray.job_config``: another way to give ``init`` a namespace and a runtime environment."""

from __future__ import annotations

from typing import Any

from yr.ray._unsupported import refuse_arguments


class JobConfig:
    """Settings of a program. The arguments of ``init`` override them."""

    def __init__(
        self,
        *,
        runtime_env: dict[str, Any] | None = None,
        metadata: dict[str, str] | None = None,
        ray_namespace: str | None = None,
        default_actor_lifetime: str = "non_detached",
        **others: Any,
    ) -> None:
        refuse_arguments("JobConfig", others)
        self.set_default_actor_lifetime(default_actor_lifetime)
        self.runtime_env, self.metadata, self.ray_namespace = runtime_env or {}, metadata or {}, ray_namespace

    def set_runtime_env(self, runtime_env: dict[str, Any] | None, validate: bool = False) -> None:
        """Replace the runtime environment, which ``init`` checks."""
        self.runtime_env = runtime_env or {}

    def set_ray_namespace(self, ray_namespace: str) -> None:
        """Replace the namespace."""
        self.ray_namespace = ray_namespace

    def set_default_actor_lifetime(self, default_actor_lifetime: str) -> None:
        """Choose the ``lifetime`` of the actors that do not have that option."""
        if default_actor_lifetime not in ("detached", "non_detached"):
            raise ValueError(f'a lifetime must be "detached" or "non_detached", but is {default_actor_lifetime!r}')
        self.default_actor_lifetime = default_actor_lifetime

    def set_metadata(self, key: str, value: str) -> None:
        """Keep a note in this object."""
        self.metadata[key] = value
