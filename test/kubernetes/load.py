"""Requests of every kind to the ready pods of a release, and what became of them."""

import itertools
import json
import random
import threading
import time
import urllib.request

from kube import PUBLIC_PORT

SERVICE = "/invocations/default/shop/front/"


class Load:
    """Each kind of request has a thread. None is repeated, so every failure is seen."""

    def __init__(self, release):
        self._release, self._token, self._trust = release, release.token(), release.trust()
        self._ended = threading.Event()
        self.keys, self.tasks, self.entries = [], {}, []  # that were acknowledged
        self._failures, self._slowest = [], {}
        kinds = {
            "service": self._echo,
            "task": self._task,
            "actor": self._actor,
            "small key": lambda n: self._key(f"memory-10-{n}"),
            "large key": lambda n: self._key(f"memory-20000-{n}"),
            "write-through": lambda n: self._key(f"through-{10 if n % 2 else 20000}-{n}"),
        }
        for send in kinds.values():  # the first request of each kind starts its workers
            send(0)
        self._threads = [threading.Thread(target=self._repeat, args=kind, daemon=True) for kind in kinds.items()]
        for thread in self._threads:
            thread.start()

    def post(self, path, body):
        """Sends a request where the chart's Services would: a service's to any ready pod, others to a master."""
        ready = self._release.ready()
        port = PUBLIC_PORT if path == SERVICE else 8888
        pod = random.choice([name for name in ready if port == PUBLIC_PORT or "-master-" in name])
        headers = {"Authorization": f"Bearer {self._token}"}
        request = urllib.request.Request(f"https://{ready[pod]}:{port}{path}", json.dumps(body).encode(), headers)
        try:
            with urllib.request.urlopen(request, timeout=60, context=self._trust) as answer:
                return json.loads(answer.read() or "null")
        except OSError as e:
            raise AssertionError(f"{pod}: {e} {getattr(e, 'read', bytes)()}") from None

    def _echo(self, number):
        assert self.post(SERVICE, {"echo": number}) == number

    def _task(self, number):
        self.tasks[self.post(SERVICE, {"task": number})] = 2 * number

    def _actor(self, number):
        self.post(f"/actors/Ledger/{number % 4}/add", [number])
        self.entries.append(number)

    def _key(self, key):
        self.post(SERVICE, {"key": key})
        self.keys.append(key)

    def _repeat(self, kind, send):
        for number in itertools.count(1):
            if self._ended.wait(0.2):
                return
            began = time.monotonic()
            try:
                send(number)
            except Exception as e:
                self._failures.append(f"{time.strftime('%X')} {kind} {number}: {e}")
            took = round(time.monotonic() - began, 1), time.strftime("%X")
            self._slowest[kind] = max(self._slowest.get(kind, took), took)

    def take_outcome(self):
        """Returns the failures since the last call, and each kind's longest wait: its seconds, and when it ended."""
        outcome = self._failures, self._slowest
        self._failures, self._slowest = [], {}
        return outcome

    def end(self):
        self._ended.set()
        for thread in self._threads:
            thread.join()
