"""What the C++ tests call in Python."""


def successor(x):
    return x + 1


def describe(x):
    return repr(x)


class Scale:
    def __init__(self, factor):
        self.factor = factor

    def times(self, x):
        return self.factor * x


def squares(count, fail):
    yield from (n * n for n in range(count))
    if fail:
        raise ValueError("no more squares")


def reverse(numbers):
    assert type(numbers) is list
    return numbers[::-1]
