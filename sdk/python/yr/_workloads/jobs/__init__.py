"""The instance that runs the command of a submitted job."""
