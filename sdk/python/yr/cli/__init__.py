"""The command line under the names that it has in openYuanrong's package."""
