"""Slabs and views of a node's memory, mapped or copied from another machine."""
