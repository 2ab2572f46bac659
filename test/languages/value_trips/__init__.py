"""Generated types and values on every path between the four languages. test_values.py runs them.

A seed gives records, some of which differ between an old and a new build (``model``). Each build is one program for
each language (``sources``). The programs read and print values as words, so many values need one compilation.
``trips`` sends the values along each path, and ``verdict`` compares what arrives with the manual's table.
"""
