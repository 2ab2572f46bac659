"""Importing this module imports Ray Data, and what its workers would otherwise import at their first call."""

import contextlib
import importlib

_MODULES = (
    "ray.data._internal.execution.streaming_executor",  # by this one, `preload` also serves the workers' own calls
    "ray.data._internal.datasource_v2.formats.parquet.footer_reader",
    "ray.data._internal.issue_detection.issue_detector_configuration",
    "ray.data.extensions",
    "pandas",
    "pyarrow.dataset",
    "pyarrow.parquet",
)

for _name in _MODULES:
    with contextlib.suppress(ImportError):  # not every release of Ray has all of them
        importlib.import_module(_name)
