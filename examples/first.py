"""The first program of the README: five calls of a function run in parallel."""

import yr

yr.init(edition="0.6")


@yr.invoke
def square(n: int) -> int:
    return n * n


print(yr.get([square.invoke(n) for n in range(5)]))  # prints: [0, 1, 4, 9, 16]
