"""The lowest layer: the edition, units, files of settings and small tools. It imports nothing else of the SDK."""
