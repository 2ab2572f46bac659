"""Values and code as bytes, with the references that they contain."""
