"""The cost of a cluster's history. See __main__.py."""
