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
