"""What handlers of function services use: ``Context``, ``Function``, ``Stream``. See docs/services.md."""
