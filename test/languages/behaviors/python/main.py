"""The Python program of test_behaviors.py, which lists the commands."""

import sys

import work
import yr
from work import on


class Commands:
    def __init__(self):
        self.started = []

    def where(self, place):
        return yr.get(work.where.options(on(place)).invoke())

    def relay(self, first, second):
        return yr.get(work.relay.options(on(first)).invoke(second))

    def fail(self, place, how):
        return yr.get(work.fail.options(on(place)).invoke(how))

    def move(self, first, second):
        return yr.get(work.length.options(on(second)).invoke(work.repeat.options(on(first)).invoke(3_000_000)))

    def squares(self, place, count):
        return " ".join(str(yr.get(item)) for item in work.squares.options(on(place)).invoke(int(count)))

    def create(self, place, name):
        options = on(place, name=name, recover_retry_times=2, custom_extensions={"lifecycle": "detached"})
        self.counter = work.Counter.options(options).invoke()

    def find(self, name):
        self.counter = yr.get_instance(name)

    def save(self):
        return yr.get(self.counter.save.invoke())

    def next(self):
        self.started.append(self.counter.next.invoke())

    def log(self, place, path):
        self.started.append(work.log.options(on(place)).invoke(path, len(self.started)))

    def collect(self):
        started, self.started = self.started, []
        return " ".join(map(str, yr.get(started)))

    def wrap(self, text):
        self.wrapped = yr.put([yr.put(text)])

    def unwrap(self):
        return yr.get(yr.get(self.wrapped)[0])

    def set(self, key, text):
        yr.kv_write(key, text.encode())

    def get(self, key):
        return bytes(yr.kv_read(key)).decode()


yr.init()
commands = Commands()
for line in sys.stdin:
    verb, *words = line.split()
    try:
        answer = getattr(commands, verb)(*words) or ""
    except Exception as error:
        answer = f"error {error}".replace("\n", " ")
    print("=", answer, flush=True)
yr.finalize()
