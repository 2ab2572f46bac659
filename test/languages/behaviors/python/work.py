"""What the workers of main.py run. It is a module of its own, so that it has to be uploaded."""

import os

import yr


def on(place, **options):
    return yr.InvokeOptions(custom_resources={place: 1}, **options)


def here():
    return "build-new on " + os.environ["PLACE"]


@yr.invoke
def where():
    return here()


@yr.invoke
def relay(place):
    return yr.get(where.options(on(place)).invoke())


@yr.invoke
def fail(how):
    if how == "exit":
        os._exit(7)
    raise ValueError("out of stock")


@yr.invoke
def repeat(count):
    return "x" * count


@yr.invoke
def length(text):
    return len(text)


@yr.invoke
def squares(count):
    yield from (i * i for i in range(count))


@yr.invoke
def log(path, number):
    with open(path, "a") as file:
        file.write(f"{number}\n")
    return number


@yr.instance
class Counter:
    def __init__(self):
        self.count = 0

    def next(self):
        self.count += 1
        return self.count

    def save(self):
        yr.save_state()
        return f"{os.getpid()} {here()}"
