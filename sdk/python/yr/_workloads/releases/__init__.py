"""What a node runs for a release: the loader of its modules, and the commands of its schedules."""
