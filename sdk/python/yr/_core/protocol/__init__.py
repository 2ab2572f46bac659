"""The frames and identifiers of pkg/wire/PROTOCOL.md. It does no I/O."""
