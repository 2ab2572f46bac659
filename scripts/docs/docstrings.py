"""An extension of Griffe, which reads the SDK for the Python reference. It turns docstrings into Markdown."""

from __future__ import annotations

import re
from typing import Any

import griffe

ROLE = re.compile(r":(?:attr|class|data|exc|func|meth|mod):`~?")
EXAMPLE = re.compile(r"^Example:\n((?:    .*\n|\n)*    .*)", re.M)


class Markdown(griffe.Extension):
    """Shows Sphinx's roles and the section "Example" as code."""

    def on_instance(self, *, obj: griffe.Object, **_: Any) -> None:
        """Rewrite the docstring of a module, class, function or attribute."""
        if obj.docstring:
            text = ROLE.sub("`", obj.docstring.value)
            obj.docstring.value = EXAMPLE.sub(r"Example:\n    ```python\n\1\n    ```", text)

    def on_class_members(self, *, cls: griffe.Class, **_: Any) -> None:
        """List the values of an enumeration, which have no docstrings and would be left out."""
        if cls.docstring and any(str(base).endswith("Enum") for base in cls.bases):
            cls.docstring.value += "\n\nValues: " + ", ".join(f"`{name}`" for name in cls.attributes)
