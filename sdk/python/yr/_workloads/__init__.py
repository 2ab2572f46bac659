"""The private parts of tasks, services, jobs and releases. Nodes create their hosts by the released names."""
