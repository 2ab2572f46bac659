"""Adapters through which inference engines, torch and fsspec use the data system.

Each module imports its library, which yr does not install. The adapters use only the public ``KVClient``, and nothing
else in yr imports them.
"""
