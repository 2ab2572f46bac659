"""What a process has once: its runtime, its references, its identity and its trace context."""
