"""The session with a node: sockets, TLS, HTTP, and the threads that read and write."""
