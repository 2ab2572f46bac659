"""Records, keys, typed messages and their transport."""
