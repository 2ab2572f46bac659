"""``ray.types``."""

from yr.ray._objects import ObjectRef

__all__ = ["ObjectRef"]
