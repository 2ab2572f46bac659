"""The ``ray`` and ``serve`` commands. They translate their arguments for the ``yr`` command."""
