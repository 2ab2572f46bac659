"""Runs attempts, and sends their updates."""
