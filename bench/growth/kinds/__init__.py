"""One module for each kind of history."""
