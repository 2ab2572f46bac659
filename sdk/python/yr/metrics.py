"""Numbers that user code reports, and that the node's metrics show (``GET /metrics``, Prometheus).

    requests = yr.UInt64Counter("requests", "requests served", "", {"model": "small"})

    @yr.invoke
    def serve(request):
        requests.increase(1)

Only functions and instances report; a driver that tries gets a ``ValueError``. Each process has series of its own,
with the labels ``job_id`` and ``instance_id``. They are sent once a second and stay two minutes after its end.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from enum import Enum
from typing import Any, ClassVar

from yr._core.services import measures, runtime as core
from yr._core.services.measures import Measures, Series

__all__ = [
    "Alarm",
    "AlarmInfo",
    "AlarmSeverity",
    "CustomCounter",
    "CustomGauge",
    "DoubleCounter",
    "Gauge",
    "Histogram",
    "UInt64Counter",
]

_NAME = re.compile(r"[a-zA-Z_:][a-zA-Z0-9_:]*")
_LABEL = re.compile(r"(?!__)[a-zA-Z_][a-zA-Z0-9_]*")
_MAX_UINT64 = (1 << 64) - 1
_NONE: dict[str, str] = {}  # never changed


class _Metric:
    """What all of them have: a name, labels, and a series in each process that reports."""

    _kind: ClassVar[int] = measures.GAUGE

    def __init__(self, name: str, description: str, unit: str = "", labels: Any = _NONE, bounds: Any = ()) -> None:
        if not isinstance(name, str) or not _NAME.fullmatch(name):
            raise ValueError(f"invalid metric name: {name!r}, expect letters, digits, '_' and ':', no digit first")
        self.name = name
        self.description = description
        self.unit = unit
        self._labels = _checked_labels(labels)
        self._bounds = bounds
        self._found: tuple[Measures, Series] | None = None

    def __getstate__(self) -> dict[str, Any]:
        return {**self.__dict__, "_found": None}  # another process has a series of its own

    def _add_labels(self, labels: dict[str, str]) -> None:
        if not _checked_labels(labels):
            raise ValueError("invalid labels: there are none")
        self._labels.update(labels)
        self._found = None

    def _reporting(self, what: str) -> tuple[Measures, Series]:
        """The series of this process; an error in a driver."""
        runtime = core.current()
        if runtime is None or runtime.role != core.ROLE_WORKER:
            raise ValueError(f"{what} of {self.name} not support in driver")
        if self._found is None:
            own, text = runtime.measures, (str(self.description), str(self.unit))
            self._found = own, own.series(self._kind, self.name, text, self._labels, self._bounds)
        return self._found


class Gauge(_Metric):
    """A number that goes up and down.

    Args:
        name: letters, digits, ``_`` and ``:``.
        description, unit: for people.
        labels: str to str; names of letters, digits and ``_``, not beginning with ``__``.

    Raises:
        ValueError: a name or a label is malformed.
    """

    def __init__(self, name: str, description: str, unit: str = "", labels: dict[str, str] = _NONE) -> None:
        super().__init__(name, description, unit, labels)
        self.__labels = self._labels

    def add_labels(self, labels: dict[str, str]) -> None:
        """Report with these labels too from now on. Raises ``ValueError`` if there are none, or one is malformed."""
        self._add_labels(labels)

    def set(self, value: float) -> None:
        """Say what it is now."""
        value = float(value)
        own, series = self._reporting("set")
        own.set(series, value)


class _Counter(_Metric):
    _kind = measures.COUNTER

    def add_labels(self, labels: dict[str, str]) -> None:
        """Count with these labels too from now on. Raises ``ValueError`` if there are none, or one is malformed."""
        self._add_labels(labels)

    def set(self, value: float) -> None:
        """Say what it is now."""
        value = self._number(value)
        own, series = self._reporting("set")
        own.set(series, value)

    def reset(self) -> None:
        """Begin again at 0."""
        own, series = self._reporting("reset")
        own.set(series, 0)

    def increase(self, value: float) -> None:
        """Count so many more."""
        value = self._number(value)
        own, series = self._reporting("increase")
        own.add(series, value)

    def get_value(self) -> Any:
        """What this process has counted."""
        return self._number(self._reporting("get_value")[1].value)

    def _number(self, value: Any) -> Any:
        value = float(value)
        if value < 0:
            raise ValueError(f"invalid value for {self.name}: {value}, expect >= 0")
        return value


class UInt64Counter(_Counter):
    """A whole number that grows. Arguments as for :class:`Gauge`."""

    def __init__(self, name: str, description: str, unit: str = "", labels: dict[str, str] = _NONE) -> None:
        super().__init__(name, description, unit, labels)
        self.__uint_counter_labels = self._labels

    def _number(self, value: Any) -> int:
        value = int(value)
        if not 0 <= value <= _MAX_UINT64:
            raise ValueError(f"invalid value for {self.name}: {value}, expect 0 to {_MAX_UINT64}")
        return value


class DoubleCounter(_Counter):
    """A number that grows. Arguments as for :class:`Gauge`."""

    def __init__(self, name: str, description: str, unit: str = "", labels: dict[str, str] = _NONE) -> None:
        super().__init__(name, description, unit, labels)
        self.__double_counter_labels = self._labels


class CustomGauge(_Metric):
    """A number from 0 up that can be changed by an amount, a queue's length for example."""

    def __init__(self, name: str, description: str, unit: str = "") -> None:
        super().__init__(name, description, unit)

    def set(self, value: float) -> None:
        """Say what it is now, at least 0."""
        value = float(value)
        if not value >= 0:
            raise ValueError(f"invalid value for {self.name}: {value}, expect >= 0")
        own, series = self._reporting("set")
        own.set(series, value)

    def inc(self, value: float = 1) -> None:
        """Add an amount above 0."""
        value = _above_zero(self, value)
        own, series = self._reporting("inc")
        own.add(series, value)

    def dec(self, value: float = 1) -> None:
        """Take an amount above 0 away."""
        value = _above_zero(self, value)
        own, series = self._reporting("dec")
        own.add(series, -value)

    def get_value(self) -> float:
        """What this process has said last."""
        return float(self._reporting("get_value")[1].value)


class CustomCounter(_Metric):
    """A whole number that grows."""

    _kind = measures.COUNTER

    def __init__(self, name: str, description: str, unit: str = "") -> None:
        super().__init__(name, description, unit)

    def inc(self, delta: int = 1) -> None:
        """Count ``delta`` more, above 0."""
        delta = _above_zero(self, int(delta))
        own, series = self._reporting("inc")
        own.add(series, delta)

    def get_value(self) -> int:
        """What this process has counted."""
        return int(self._reporting("get_value")[1].value)


class Histogram(_Metric):
    """How values are distributed.

    Args:
        name, description, unit, labels: as for :class:`Gauge`.
        buckets: their upper bounds, ``DEFAULT_BUCKETS`` unless given.
    """

    DEFAULT_BUCKETS: ClassVar[list[float]] = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0]
    _kind = measures.HISTOGRAM

    def __init__(
        self,
        name: str,
        description: str,
        unit: str = "",
        labels: dict[str, str] = _NONE,
        buckets: list[float] | None = None,
    ) -> None:
        bounds = sorted({float(bound) for bound in (self.DEFAULT_BUCKETS if buckets is None else buckets)})
        super().__init__(name, description, unit, labels, bounds)

    def add_labels(self, labels: dict[str, str]) -> None:
        """Record with these labels too from now on. Raises ``ValueError`` if there are none, or one is malformed."""
        self._add_labels(labels)

    def record(self, value: float) -> None:
        """Count a value."""
        value = float(value)
        own, series = self._reporting("record")
        own.record(series, value)


class AlarmSeverity(Enum):
    """How bad it is; ``OFF`` ends an alarm."""

    OFF = 0
    INFO = 1
    MINOR = 2
    MAJOR = 3
    CRITICAL = 4


@dataclass
class AlarmInfo:
    """What is the matter.

    Attributes:
        alarm_name: must be given.
        alarm_severity: see ``AlarmSeverity``.
        location_info, cause: for people.
        starts_at, ends_at, timeout: milliseconds; -1 says nothing.
        custom_options: further labels.
    """

    alarm_name: str = ""
    alarm_severity: AlarmSeverity = AlarmSeverity.OFF
    location_info: str = ""
    cause: str = ""
    starts_at: int = -1
    ends_at: int = -1
    timeout: int = -1
    custom_options: dict[str, str] = field(default_factory=dict)


class Alarm(_Metric):
    """Alarms by name and place: a gauge whose value is the severity, and whose labels say the rest.

    Example:
        yr.Alarm("disk_alarm", "a disk is full").set(yr.AlarmInfo("disk", yr.AlarmSeverity.MAJOR, cause="97 %"))
    """

    _kind = measures.ALARM

    def __init__(self, name: str, description: str) -> None:
        super().__init__(name, description)
        self._raised: dict[tuple[str, str], Series] = {}

    def __getstate__(self) -> dict[str, Any]:
        return {**super().__getstate__(), "_raised": {}}

    def set(self, info: AlarmInfo) -> None:
        """Raise an alarm, change it, or end it; one of the same name and place is replaced."""
        if not info.alarm_name:
            raise ValueError("invalid alarm: alarm_name is empty")
        labels = {"alarm_name": info.alarm_name, "location_info": info.location_info, "cause": info.cause}
        for name in ("starts_at", "ends_at", "timeout"):
            if getattr(info, name) >= 0:
                labels[name] = str(getattr(info, name))
        labels.update(_checked_labels(info.custom_options))
        runtime = core.current()
        if runtime is None or runtime.role != core.ROLE_WORKER:
            raise ValueError(f"set of {self.name} not support in driver")
        own = runtime.measures
        series = own.series(self._kind, self.name, (str(self.description), ""), labels)
        own.set(series, info.alarm_severity.value)
        before = self._raised.get((info.alarm_name, info.location_info))
        if before is not None and before is not series:
            own.remove(before)
        self._raised[info.alarm_name, info.location_info] = series


def _above_zero(metric: _Metric, value: Any) -> Any:
    value = value if isinstance(value, int) else float(value)
    if not value > 0:
        raise ValueError(f"invalid value for {metric.name}: {value}, expect > 0")
    return value


def _checked_labels(labels: Any) -> dict[str, str]:
    if not isinstance(labels, dict):
        raise ValueError(f"invalid labels, actual: {type(labels)}, expect: {dict}")
    for name, value in labels.items():
        if not isinstance(name, str) or not _LABEL.fullmatch(name):
            raise ValueError(f"invalid label name: {name!r}, expect letters, digits and '_', no digit or '__' first")
        if not isinstance(value, str):
            raise ValueError(f"invalid value of label {name}, actual: {type(value)}, expect: {str}")
    return dict(labels)
