"""The ways to run an attempt. Each module has a class ``Runner``, and is named by the environment of a function."""
