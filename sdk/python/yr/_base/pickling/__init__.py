"""How functions, classes, arrays and exceptions are pickled. It knows nothing of references or sessions."""
