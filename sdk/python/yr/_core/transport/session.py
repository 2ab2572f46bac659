"""One connection to the agent: reading, writing, and which thread does it.

The thread that waits is the thread that reads. Whoever has the turn to read files what arrives for
everybody; a waiting thread that cannot have it sleeps in a :class:`Waiter` until its objects are there
or the turn is handed to it. A background thread reads only when nobody waits, writes frames that would
linger, and reconnects when the connection breaks.

Writing never waits for another thread: frames are appended to ``out`` (atomic), and whoever gets the
turn to write writes everything there is. A write that would block keeps reading, so that an agent
which is writing to us can never wait for us in a circle.

User code may run between any two steps of this: a signal handler that raises, a destructor that asks for
an object. ``DESIGN.md`` has the rules that make it harmless.
"""

from __future__ import annotations

import itertools
import os
import select
import socket
import threading
import time
from collections import deque
from typing import Any, Callable, NamedTuple

from yr._base.backoff import Backoff
from yr._base.origin import ours
from yr._base.switching import RLock, new_turns
from yr._base.system import NOWAIT
from yr._core.process.identity import token_of, with_token
from yr._core.process.references import Waiter
from yr._core.protocol import wire
from yr._core.protocol.wire import FrameError
from yr._core.transport import background
from yr._core.transport.connection import (
    RECV_TICK,
    ConnectError as ConnectError,
    Dismissed as Dismissed,
    SessionLost as SessionLost,
    connect_socket,
    handshake,
)
from yr._core.transport.incoming import Incoming
from yr._core.transport.spinner import Spinner

ROLE_DRIVER, ROLE_WORKER, ROLE_DATA = 1, 2, 3
FLUSH_FRAMES = 64  # unsent frames that are written at once
FLUSH_AFTER = 0.0002  # seconds: an unsent frame older than this is written with the next
RESUME_SECONDS = 30.0
TURN_SECONDS = 2.0  # that a thread is given to notice that the connection is gone
GONE_SECONDS = 5.0  # when nobody even listens: the daemon's parent is dead too
_IDS_PER_FRAME = 50_000
READ, WRITE = "read", "write"  # the turns
_FOREVER = float("inf")
AT_ONCE, WITHIN_TICK = (NOWAIT,), (0,)  # flags for the next system call, and no other


def _readable(sock: socket.socket, timeout: float) -> bool:
    poller = select.poll()
    poller.register(sock, select.POLLIN)
    return bool(poller.poll(max(1, timeout * 1000)))


class _Observer(NamedTuple):
    """Stands among the sleeping waiters for a thread that does not want the turn to read."""

    wake: Callable[[], None]


class Session(Incoming):
    """The frames of one session. Created by :meth:`open`; all methods may be called from any thread."""

    tells = True  # a poll of the socket tells of everything that came

    def __init__(self, path: str, hello: dict, progress_fd: int = -1) -> None:
        super().__init__(separate=hello.get("role") == ROLE_DATA)
        self.path = path
        self.spinner = Spinner()
        self.find_again: Callable[[], str] | None = None  # the socket of the same node, after it was started anew
        self._found_again = ""
        self.hello = hello
        self.progress_fd = progress_fd
        self.welcome: dict = {}
        self.generators: dict = {}  # id of a call that gives items -> Items, as long as somebody wants them
        self.requests: dict = {}  # corr -> frame of every request without an answer
        self.begun: dict = {}  # corr -> (id, value) of answers about keys of which a part has come
        self.coming: set[int] = set()  # corr of those whose values, the node has said, are still on their way
        self.referred: set = set()  # keys to which this session refers; a restarted daemon must be told
        self.renewals: dict[bytes, Callable[[], bytes]] = {}  # a lock's value -> its frame for a restarted daemon
        self.out: list = []  # frames to be written; append and slicing are atomic
        self.credit = 1
        self.on_lost: Callable[[str], None] = lambda text: None  # the session cannot be resumed
        self.on_interrupted: list[Callable[[], None]] = []  # the connection has broken, is back, or has ended for good
        self.on_resumed: Callable[[list], None] = lambda frames: None  # adds what a new daemon must be told
        self.gather: Callable[[], None] = lambda: None  # puts what others hold back into out
        self.housekeeping: Callable[[], bool] = lambda: False  # true: call again at once
        self.resume_limit = _FOREVER  # seconds; a client that can use another node gives up early
        self.leave: Callable[[], None] | None = None  # the background thread calls it and ends
        self.is_worker = False
        self.busy: Callable[[], Any] = lambda: None  # workers: what runs now; the same twice is slow
        self.dead: str | None = None  # why the session ended
        self.closed = False
        self.closing = False  # GOODBYE was sent, which cancels the calls of a driver
        self._down = False  # broken, being resumed
        self._announcer = 0  # the thread that is in _announce
        self._turns = new_turns()  # READ and WRITE -> the thread that does it
        self._sleepers: dict = {}  # Waiter -> None; ordered, handed the turn first come first served
        self._line: list = []  # the bytes that are being written, if any
        self._sent: deque = deque()  # how many of them the last system call took, until that is noted in _line
        self._last_send = 0.0
        self._sends = 0
        self.number = itertools.count(1).__next__  # of requests
        self._armed = False  # the background thread looks at out every millisecond
        self._parked = False
        self._thread: threading.Thread | None = None
        self._wake_r, self._wake_w = -1, -1
        self._callbacks = 0
        self._ending = RLock()

    # ---- life

    def open(self) -> dict:
        """Connect and say HELLO; return the Welcome."""
        try:
            self._sock, self.welcome = self._handshake(self.hello)
        except (OSError, FrameError) as e:
            if isinstance(e, OSError) and not ours(e):
                raise
            if self.hello["role"] == ROLE_WORKER and isinstance(e, (BrokenPipeError, ConnectionResetError)):
                raise Dismissed from None
            raise ConnectError(4002, f"cannot reach the yr daemon at {self.path}: {e}") from None
        self.credit = self.welcome["credit"] or 1
        self._wake_r, self._wake_w = os.pipe()
        os.set_blocking(self._wake_r, False)
        os.set_blocking(self._wake_w, False)
        return self.welcome

    def start_background(self) -> None:
        """Start the background thread, once."""
        with self._corr_lock:
            if self._thread is None and not self.closed:
                self._thread = threading.Thread(target=background.run, args=(self,), name="yr-io", daemon=True)
                self._thread.start()

    def _connect(self) -> Any:
        return connect_socket(self.path)

    def _handshake(self, hello: dict) -> tuple:
        sock = self._connect()
        return sock, handshake(sock, hello, self.progress_fd)

    def close(self, reason: str) -> None:
        """End the session here and now. Everybody who waits is woken and finds ``dead`` set."""
        with self._ending:
            if self.closed:
                return
            self.closed = True
            self.dead = self.dead or reason
        sock = self._sock
        if sock is not None:
            try:
                sock.shutdown(socket.SHUT_RDWR)  # wakes a thread that is reading
            except OSError:
                pass
        self._wake_all()
        self._kick()
        thread = self._thread
        if thread is not None and thread is not threading.current_thread():
            thread.join(timeout=5)
        if sock is not None:
            self._take_turns()
            sock.close()
        os.close(self._wake_w)
        os.close(self._wake_r)

    def abandon(self) -> None:
        """After fork, in the child: let go of the parent's descriptors without a word to the agent."""
        self.closed = True
        self.dead = "the runtime belongs to the parent process; call yr.init() in this one"
        if self._sock is not None:
            os.close(self._sock.detach())
        for fd in (self._wake_r, self._wake_w):
            if fd >= 0:
                os.close(fd)

    # ---- writing

    def send(self, frame: bytes) -> None:
        """Queue a frame and write it now if the line has been quiet, else with the next ones."""
        self.out.append(frame)
        self.queued()

    def queued(self) -> None:
        """hot: like :meth:`send`, of a frame that is queued already."""
        n = len(self.out)
        if n >= FLUSH_FRAMES:
            self.flush()
            self.poll()
        elif time.monotonic() - self._last_send > FLUSH_AFTER:
            self.flush()
        elif not self._armed:
            self._armed = True
            self._kick()

    def flush(self) -> None:
        """Write everything that is queued, and the releases of references that died meanwhile."""
        self.gather()
        if not (self.out or self._line or self.dropped):
            return
        turns, me = self._turns, threading.get_ident()
        inside = WRITE in turns and turns[WRITE] == me  # user code that came in between
        while self.out or self._line or self.dropped:
            if self._down or self.closed:
                self._await_announcement()
                return
            try:
                if turns.setdefault(WRITE, me) != me:
                    return  # the holder looks again after it let go
                self._write()
            finally:
                # At once: the turn ends.
                if not inside and WRITE in turns and turns[WRITE] == me:
                    del turns[WRITE]

    @property
    def writing(self) -> bool:
        """Whether frames have left ``out``, and may not have reached the socket."""
        return bool(self._line)

    def _write(self) -> None:
        """hot: write what there is. The caller has the turn. Can be left anywhere, and called again."""
        out, line, sent = self.out, self._line, self._sent
        if self.dropped or self.objects.retained:
            self._release()
        while not (self.closed or self._down):
            if sent:
                self._note_sent()
                continue
            if not line:
                if not out:
                    return None
                first, several = out[0], len(out) > 1
                chunk = out[:] if several else ()
                data = b"".join(chunk) if several else first
                taken = slice(len(chunk)) if several else 0
                # At once: the frames become the line.
                if not line and out and out[0] is first:
                    del out[taken]
                    line.append(data)

                if not line:
                    continue
            data = line[0]
            whole = len(data)
            self._last_send = time.monotonic()
            self._sends += 1
            try:
                sent += map(self._sock.send, line, AT_ONCE)
            except OSError as e:
                if not ours(e):
                    raise
                if not isinstance(e, BlockingIOError):
                    return self.broken(e)
                self._await_room()
            # At once: it has left, mostly as a whole.
            if sent and line and line[0] is data and sent[0] == whole:
                del sent[0]
                del line[0]
        return None

    def _note_sent(self) -> None:
        line, sent = self._line, self._sent
        if not line:  # the connection broke, and another thread has forgotten it
            sent.clear()
            return
        data, n = line[0], sent[0]
        rest = None if n == len(data) else memoryview(data)[n:]
        # At once: what was sent leaves the line.
        if sent and line and line[0] is data:
            del sent[0]
            if rest is None:
                del line[0]
            else:
                line[0] = rest

    def _release(self) -> None:
        """Queue RELEASE for the references that are gone."""
        objects, out = self.objects, self.out
        gone = objects.take_dropped()
        if objects.retained:
            self.retain()  # before what may have kept them alive is released
        while gone:
            told = objects.releases
            ids = gone[:_IDS_PER_FRAME]
            frame, taken, following = wire.ids_frame(wire.RELEASE, ids), slice(len(ids)), told + 1
            # At once: the frame stands for them.
            if objects.releases == told:
                objects.releases = following
                del gone[taken]
                out.append(frame)

    def retain(self) -> None:
        """Queue RETAIN for what we refer to and the agent does not know."""
        retained, out = self.objects.retained, self.out
        while ids := retained[:_IDS_PER_FRAME]:  # one step: another thread may take them all
            frame, taken = wire.ids_frame(wire.RETAIN, ids), slice(len(ids))
            with self.objects.lock:
                # At once: the frame stands for them.
                if retained and retained[0] is ids[0]:
                    del retained[taken]
                    out.append(frame)

    def _await_room(self) -> None:
        """The agent must read before more can be written; read meanwhile if nobody else does."""
        turns = self._turns
        reads = READ not in turns or turns[READ] == threading.get_ident()
        poller = select.poll()
        poller.register(self._sock, select.POLLOUT | (select.POLLIN if reads else 0))
        events = poller.poll(500 if reads else 50)
        if any(e & ~select.POLLOUT for _, e in events):
            self.poll()

    # ---- reading

    def fileno(self) -> int:
        """Return the descriptor of the present connection; -1 if there is none."""
        return self._sock.fileno() if self._sock is not None else -1

    def reading(self) -> bool:
        """Say whether a thread reads."""
        return READ in self._turns

    def poll(self) -> None:
        """File what has arrived, without waiting. A no-op while another thread reads."""
        turns, me = self._turns, threading.get_ident()
        inside = READ in turns and turns[READ] == me
        try:
            if turns.setdefault(READ, me) == me and not self._down and not self.closed:
                self.receive(AT_ONCE)
        finally:
            # At once: the turn ends.
            if not inside and READ in turns and turns[READ] == me:
                del turns[READ]

            if self._sleepers:  # somebody else must read now
                self._wake_one()

    def wait(self, done: Callable[[], bool], deadline: float, ids: Any = (), missing: int = 0) -> bool:
        """Wait until ``done()``; false if ``deadline`` (monotonic) passed first or the session died.

        ``ids`` are the identifiers that ``done`` looks at and ``missing`` how many of them may still
        be missing: that is when a thread that could not have the turn to read is woken. Without
        ``ids`` it is woken when ``done()`` holds after a read.
        """
        if self._read_until(done, deadline) or done():
            return True
        return self._sleep_until(done, deadline, Waiter(ids, missing))

    def _read_until(self, done: Callable[[], bool], deadline: float) -> bool:
        """Read until ``done()``; false at once if another thread reads."""
        turns, me = self._turns, threading.get_ident()
        inside = READ in turns and turns[READ] == me
        try:
            if turns.setdefault(READ, me) != me:
                return False
            while True:  # the jump back must have no condition; see DESIGN.md
                if done():
                    break
                if self.dead or self._down:
                    return False
                if self.out or self._line or self.dropped:
                    self.flush()
                left = deadline - time.monotonic()
                if left <= 0:
                    return False
                if left < RECV_TICK and not _readable(self._sock, left):
                    return done()
                if self.tells:
                    self.spinner.spin(self._sock)
                self.receive(WITHIN_TICK)
            return True
        finally:
            # At once: the turn ends.
            if not inside and READ in turns and turns[READ] == me:
                del turns[READ]

            if self._sleepers:
                self._wake_one()

    def _sleep_until(self, done: Callable[[], bool], deadline: float, waiter: Waiter) -> bool:
        objects, sleepers, conditions = self.objects, self._sleepers, self._conditions
        try:
            sleepers[waiter] = None
            if waiter.pending:
                objects.add_watch(waiter.pending, waiter)
            else:
                conditions[waiter] = done
            while True:  # the jump back must have no condition; see DESIGN.md
                if done():
                    break
                if self.dead:
                    return False
                left = deadline - time.monotonic()
                if left <= 0:
                    return False
                if not self._down and READ not in self._turns:
                    if self._read_until(done, deadline):
                        return True
                    continue
                if self._down and threading.current_thread() is self._thread:
                    self.resume()  # a destructor came upon the thread that would do it
                    continue
                waiter.sleep(min(left, RECV_TICK))
            return True
        finally:
            # At once: nobody wakes us in place of another.
            if waiter in sleepers:
                del sleepers[waiter]
            if waiter in conditions:
                del conditions[waiter]

            if READ not in self._turns:  # it may have been offered to us while we were leaving
                self._wake_one()
            objects.remove_watch(waiter)

    def after_reads(self, condition: Callable[[], bool], wake: Callable[[], None]) -> None:
        """From now on, have each thread that has read call ``wake`` if ``condition()`` holds."""
        self._conditions[_Observer(wake)] = condition

    def wait_credit(self) -> None:
        """Wait until an eighth of the credit is free again: fewer would mean a read for each call."""
        calls = self.calls

        def enough() -> bool:
            return len(calls) <= self.credit - (self.credit >> 3) - 1

        self.flush()
        self.wait(enough, _FOREVER)
        if self.dead:
            raise SessionLost(self.dead)

    def _wake_one(self) -> None:
        for waiter in list(self._sleepers):
            waiter.wake()
            break

    def _wake_all(self) -> None:
        for waiter in list(self._sleepers):
            waiter.wake()
        for wake in self.on_interrupted:
            wake()

    # ---- requests

    def expect_yielded(self) -> None:
        """A frame that YIELDED answers is about to be queued: TASKs that arrive before it are not ours."""
        with self._corr_lock:
            self.yields_asked += 1

    def ask(self, kind: int, body: bytes, timeout: float) -> bytes | None:
        """Send a request and wait for the reply; ``None`` if it did not come in time."""
        corr = self.number()
        values, requests = self.objects.values, self.requests
        try:
            self.request(kind, body, corr)
            return self.answer(corr, timeout)
        finally:
            # At once: nobody waits for it any more.
            if corr in requests:
                del requests[corr]
            if corr in values:
                del values[corr]

    def request(self, kind: int, body: bytes = b"", corr: int = 0) -> int:
        """Queue a request; return its number, under which :meth:`answer` finds the reply."""
        corr = corr or self.number()
        frame = wire.frame(kind, body, corr)
        out = self.out
        # At once: it is asked, also of a daemon that is restarted.
        self.objects.values[corr] = None
        self.requests[corr] = frame
        out.append(frame)
        return corr

    def pin_until_read(self, ids: list[bytes]) -> None:
        """Keep the objects inside a value that was just queued, until the daemon has read its frame.

        If the daemon crashes before that, only this process can tell the next daemon their values.
        """
        corr, out, dropped = self.number(), self.out, self.dropped
        frame, asked = wire.frame(wire.PING, b"", corr), False
        held: list[bytes] = []
        try:
            self.objects.pin(ids, held)
            # At once: the response will release them.
            asked = True
            self.pins[corr] = held
            self.requests[corr] = frame
            out.append(frame)
        finally:
            # At once: without a request, nothing stays pinned.
            if not asked and held:
                dropped += held

    def answer(self, corr: int, timeout: float) -> bytes | None:
        """Wait for the reply to request ``corr``; ``None`` if it did not come in time."""
        values, requests = self.objects.values, self.requests
        try:
            self.flush()
            self.wait(lambda: values.get(corr) is not None, time.monotonic() + timeout, (corr,))
            reply = values.get(corr)
        finally:
            # At once: nobody waits for it any more.
            if corr in requests:
                del requests[corr]
            if corr in values:
                del values[corr]
        if reply is None and self.dead:
            raise SessionLost(self.dead)
        return reply

    def file_reply(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        """Handler of every frame that answers a request."""
        self.requests.pop(corr, None)
        self.objects.set(corr, bytes(buf[pos:end]))

    # ---- the background thread

    def watch_callbacks(self, n: int) -> None:
        """Somebody waits without a thread of their own: the background thread must read."""
        self._callbacks += n
        # A worker's main thread reads while its tasks await. The woken thread would only compete for the interpreter.
        is_read = self.is_worker and READ in self._turns and not self._parked
        if n > 0 and not is_read:
            self._kick()

    def unpark(self) -> None:
        """hot: a worker starts a task; its background thread must look after it."""
        if self._parked:
            self._parked = False
            self._kick()

    def arm(self) -> None:
        """hot: frames stay unsent while user code runs; the background thread will write them."""
        if not self._armed:
            self._armed = True
            self._kick()

    def _kick(self) -> None:
        if self._thread is None:
            self.start_background()
        try:
            os.write(self._wake_w, b"k")
        except OSError as e:
            if not ours(e):
                raise  # else it is full: the thread is awake; or closed: it is gone

    # ---- a broken connection

    @property
    def resuming(self) -> bool:
        """Whether the connection has broken, and the session has not yet announced its state on a new one."""
        return self._down

    def broken(self, e: Exception) -> None:
        with self._ending:
            if self.closed or self._down:
                return
            self._down = True
        self._forget_unsent()
        self._wake_all()
        self.start_background()
        self._kick()

    def _forget_unsent(self) -> None:
        self.out.clear()
        self._line.clear()
        self._sent.clear()

    def _take_turns(self) -> None:
        """Wait until nobody reads or writes, and see to it that nobody begins.

        Who does not let go is a thread in whose midst a destructor waits for us: it will find out.
        """
        me, end = threading.get_ident(), time.monotonic() + TURN_SECONDS
        for turn in (READ, WRITE):
            while self._turns.setdefault(turn, me) != me and time.monotonic() < end:
                time.sleep(0.001)
            self._turns[turn] = me

    def node_path(self) -> Any:
        """Where the node is for what needs no session: tasks and actors go on when the session has ended."""
        if self.find_again is None or not (self.dead or self._down) or self.closed:
            return self.path
        try:
            connect_socket(self._found_again).close()
        except OSError:
            self._found_again = with_token(self.find_again(), token_of(self.path))
        return self._found_again

    def give_up(self, text: str) -> None:
        with self._ending:
            if self.dead:
                return
            self.dead = text
        self.on_lost(text)
        self._wake_all()

    def resume(self) -> None:
        """Reconnect with the resume token and say again what we hold; the background thread calls it."""
        hello = dict(self.hello, resume_token=self.welcome["resume_token"], job=self.welcome["job"])
        began = time.monotonic()
        backoff = Backoff(0.02, 0.5)
        while not self.closed:
            try:
                hello.update(self.resume_state())
                sock, welcome = self._handshake(hello)
                break
            except ConnectError as e:
                return self.give_up(f"the yr daemon refused to resume the session: {e}")
            except (OSError, FrameError) as e:
                gone = isinstance(e, (FileNotFoundError, ConnectionRefusedError))
                if time.monotonic() - began > min(self.resume_limit, GONE_SECONDS if gone else RESUME_SECONDS):
                    return self.give_up(
                        f"lost the yr daemon at {self.path} and it did not come back ({e}); "
                        "see `yr status` and its logs, then yr.finalize() and yr.init() again"
                    )
            time.sleep(backoff.next())
        else:
            return None
        self._take_turns()
        try:
            old, self._sock = self._sock, sock
            old.close()
            self.welcome = dict(welcome, assignment=welcome["assignment"] or self.welcome["assignment"])
            self.credit = welcome["credit"] or 1
            self._forget_read()
            self.yields_done = self.yields_asked
            self._announcer = threading.get_ident()
            self._announce()
            self._down = False
        finally:
            self._announcer = 0
            self._turns.clear()
        self.flush()
        self._wake_all()
        return None

    def _announce(self) -> None:
        """Replace the unsent frames by a description of all that the session holds and awaits.

        A frame that another thread queues meanwhile may or may not be covered by it, so it is then made again.
        """
        while True:
            Session._forget_unsent(self)  # also where a line went on until now
            frames: list = []
            self.on_resumed(frames)
            if not self.out:
                self.out[:0] = frames
                return

    def _await_announcement(self) -> None:
        """Pause a thread that queues frames, so that _announce ends. It may hold a lock that _announce needs."""
        end = time.monotonic() + TURN_SECONDS
        while self._announcer not in (0, threading.get_ident()) and time.monotonic() < end:
            time.sleep(0.001)

    def resume_state(self) -> dict:
        """What a resuming HELLO says besides the first one; the runtime replaces this."""
        return {}
