"""Records and replays what an attempt does."""
