"""Declares, starts and controls tasks."""
