"""The instance of a function service: it loads a handler or a web application, and gives it requests."""
