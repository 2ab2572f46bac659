"""``ray.util.metrics``, on yr's metrics. As in Ray, an exported name starts with ``ray_``."""

from __future__ import annotations

import warnings
from collections.abc import Sequence
from numbers import Real
from typing import Any

from yr import metrics, worker
from yr.ray._strict import reject

_LIBRARY_PREFIXES = ("data_", "rllib_", "serve_", "train_")  # A user cannot act on a warning about these metrics.


def _check_tag_values(tags: dict[str, str]) -> None:
    if not all(isinstance(value, str) for value in tags.values()):
        reject(TypeError(f"the values of tags must be strings, but got {tags!r}"))


class Metric:
    """A name with one series for each combination of tags."""

    def __init__(self, name: str, description: str = "", tag_keys: Sequence[str] | None = None) -> None:
        if not name:
            raise ValueError("the name of a metric cannot be empty")
        if tag_keys and not (isinstance(tag_keys, tuple) and all(isinstance(key, str) for key in tag_keys)):
            reject(TypeError(f"tag_keys must be a tuple of strings, but is {tag_keys!r}"))
        self._name, self._description, self._tag_keys = name, description, tuple(tag_keys or ())
        self._default_tags: dict[str, str] = {}
        self._series: dict[tuple[tuple[str, str], ...], Any] = {}  # yr's metrics, by their tags

    @property
    def info(self) -> dict[str, Any]:
        """The name, the description and the tags."""
        return {name: getattr(self, f"_{name}") for name in ("name", "description", "tag_keys", "default_tags")}

    def set_default_tags(self, default_tags: dict[str, str]) -> Metric:
        """Set the tags of values that are recorded without them."""
        if unknown := default_tags.keys() - set(self._tag_keys):
            reject(ValueError(f"the metric {self._name} has the tags {self._tag_keys}, but got {tuple(unknown)}"))
        _check_tag_values(default_tags)
        self._default_tags = dict(default_tags)
        return self

    def _record(self, kind: type, method: str, value: float, tags: dict[str, str] | None, **options: Any) -> None:
        """hot: Serve records about ten values for each request."""
        labels = {**self._default_tags, **tags} if tags else self._default_tags
        key = tuple(labels.items())
        if series := self._series.get(key):
            getattr(series, method)(value)
            return
        if labels.keys() != set(self._tag_keys):
            raise ValueError(f"the metric {self._name} has the tags {self._tag_keys}, but got {tuple(labels)}")
        if not isinstance(value, Real):
            reject(TypeError(f"the metric {self._name} records numbers, but got {value!r}"))
        _check_tag_values(labels)
        if worker.is_worker():
            series = self._series[key] = kind(f"ray_{self._name}", self._description, labels=labels, **options)
            getattr(series, method)(value)
        elif not self._name.startswith(_LIBRARY_PREFIXES):
            warnings.warn("yr exports only the metrics of tasks and actors, not those of a driver", stacklevel=3)

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "_series": {}}


class Counter(Metric):
    """A total that only grows."""

    def inc(self, value: float = 1.0, tags: dict[str, str] | None = None) -> None:
        """Add a positive amount."""
        if value <= 0:
            raise ValueError(f"a counter grows by more than 0, but got {value}")
        self._record(metrics.DoubleCounter, "increase", value, tags)


class Gauge(Metric):
    """The latest value."""

    def set(self, value: float | None, tags: dict[str, str] | None = None) -> None:
        """Replace the value, unless the new one is None."""
        if value is not None:
            self._record(metrics.Gauge, "set", value, tags)


class Histogram(Metric):
    """The distribution of values."""

    def __init__(
        self, name: str, description: str = "", boundaries: Sequence[float] = (), tag_keys: Sequence[str] | None = None
    ) -> None:
        if not boundaries:
            raise ValueError("a histogram needs the boundaries of its buckets")
        if min(boundaries) <= 0:
            reject(ValueError(f"the boundaries of a histogram must be above 0, but are {boundaries!r}"))
        super().__init__(name, description, tag_keys)
        self.boundaries = boundaries

    def observe(self, value: float, tags: dict[str, str] | None = None) -> None:
        """Count a value in its bucket."""
        self._record(metrics.Histogram, "record", value, tags, buckets=self.boundaries)
