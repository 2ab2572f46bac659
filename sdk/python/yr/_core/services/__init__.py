"""The node's services as requests: objects, calls, keys and streams. ``runtime`` joins them."""
