"""Lets a library follow the edition of the program that uses it. docs/editions.md lists the rules."""

from __future__ import annotations

from yr._base.edition import Rule, current, has, notice

__all__ = ["Rule", "current", "has", "notice"]
