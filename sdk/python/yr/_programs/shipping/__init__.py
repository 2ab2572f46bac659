"""Brings a program's code to nodes that share no folder with it. The node's side is agent/launch/uploads.go."""
