"""The runtime: what ``yr.invoke``, ``yr.get``, ``yr.put`` and the rest stand on.

There is one per process. It serialises, numbers, frames and waits; policy (queueing, placement,
retry, dependencies) is the agent's. Every method may be called from every thread.
"""

from __future__ import annotations

import os
import sys
from types import MethodType
from typing import TYPE_CHECKING, Any, Callable, cast

from yr._base import context as _context, edition as _edition
from yr._base.switching import RLock
from yr._base.warn import no_effect
from yr._core.encoding import serialization
from yr._core.encoding.code import LANGUAGE, Code, Codes, Symbol
from yr._core.encoding.serialization import SCALARS
from yr._core.process import current as process, identity, references, tracing
from yr._core.process.current import set_current as set_current
from yr._core.protocol import control, wire
from yr._core.protocol.ids import Sequence, new_prefix
from yr._core.services.durable import Durable
from yr._core.services.function_table import Definitions
from yr._core.services.groups import Groups
from yr._core.services.inbox import Inbox
from yr._core.services.instances import Instances
from yr._core.services.items import Items
from yr._core.services.keys import Keys
from yr._core.services.measures import Measures
from yr._core.services.requests import Requests
from yr._core.services.values import FINALIZED
from yr._core.shared_memory import shm
from yr._core.transport import old_rules
from yr._core.transport.actor_frames import ActorFrames
from yr._core.transport.connection import ConnectError, SessionLost
from yr._core.transport.job_waits import JobWaits, job_worker
from yr._core.transport.session import ROLE_DRIVER, ROLE_WORKER, Session
from yr.exception import remote_error
from yr.generator import ObjectRefGenerator
from yr.object_ref import ObjectRef, ObjectRefDirect

if TYPE_CHECKING:
    from yr._core.services.streams import Streams
    from yr._core.transport.remote import Remote
    from yr._programs.shipping.description import Description

# The same functions, with the whole type of the runtime.
current = cast("Callable[[], Runtime | None]", process.current)
require = cast("Callable[[], Runtime]", process.require)

DEFAULT_TENANT = "default"  # of who names none; pkg/yr.DefaultTenant
INLINE_ARGS_MAX = 64 << 10
CLOSE_TIMEOUT = 10.0


class Runtime(Requests):
    """One session and what this process knows through it. Made by :meth:`connect`."""

    def __init__(self, session: Session, role: int, sequence: Sequence) -> None:
        super().__init__(session, sequence)
        self.role = role
        self.job = self.node = self.node_ip = self.log_dir = ""
        self.assignment: dict | None = None
        self.pid = os.getpid()
        self.uploads_code = False  # set for a driver whose cluster may have other machines
        self.load_paths: list[str] = []  # the code paths that such a driver has named itself
        self._description: Description | None = None
        self._calls = session.calls
        self._streams: Streams | None = None
        self._measures: Measures | None = None
        self._groups: Groups | None = None
        self._instances = Instances(session)
        self._codes = Codes(self.put, self.adopt)
        self._define_lock = RLock()
        self._numbers = Sequence(b"").next  # targets of this session
        self._keys: Keys | None = None
        self._durable: Durable | None = None
        self.state: Any = None  # of the instance that this process hosts: yr._worker.state.State
        self.tasks: Any = None  # of a worker: yr._worker.tasks.Tasks
        self.encode_result: Callable[[Any], Any] = serialization.encode  # for callers in Python
        self.result_max = INLINE_ARGS_MAX  # bytes of a result that travels inline
        self.hosts_workload = False  # this worker runs tasks or actors, and the daemon takes its results at once
        session.housekeeping = self.housekeeping
        self._definitions = Definitions(session, self._codes, self._numbers)
        self._inbox = Inbox(session, self._memory, self._instances, self._definitions.frames)
        self.actor_frames = ActorFrames(session)
        session.resume_state = lambda: {"leases": self.leases()}

    # ---- life

    @classmethod
    def connect(
        cls,
        where: str | Remote,
        *,
        role: int = ROLE_DRIVER,
        job: str = "",
        token: str = "",
        access_key: str = "",
        secret_key: str = "",
        tenant: str = "",
        namespace: str = "",
        recycle_ms: int = 2000,
        max_workers: int = -1,
        priority: int = 0,
        code_paths: Any = (),
        env_vars: dict | None = None,
        function: str = "",
        runtime_env: str = "",
        command: str = "",
        interpreter: str | None = None,
        worker_id: bytes = b"",
        progress_fd: int = -1,
        patience: float = shm.FULL_LONGEST,
    ) -> Runtime:
        """Open a session with the agent at ``where``: a Unix socket, or a node on another machine.

        Raises ``YRValueError`` (code 4002 or the agent's) if there is none or it refuses.
        """
        sequence = Sequence(new_prefix())
        ambient = identity.ambient_token(where) if isinstance(where, str) and not token else ""
        hello = {
            "role": role,
            "prefix": "",  # the agent gives one that says on which node its things are at home
            "language": LANGUAGE,
            "language_version": "{}.{}.{}".format(*sys.version_info[:3]),
            "sdk_version": _VERSION,
            "pid": os.getpid(),
            "tenant": tenant,
            "job": job,
            "token": token,
            "ambient_token": ambient,
            "access_key": access_key,
            "secret_key": os.fsencode(secret_key),
            "worker_id": worker_id,
            "interpreter": (sys.executable or "") if interpreter is None else interpreter,
            "code_paths": [str(p) for p in code_paths],
            "working_dir": _getcwd(),
            "namespace": namespace,
            "recycle_ms": recycle_ms,
            "max_workers": max_workers,
            "priority": priority,
            "command": command,
            "has_progress_page": progress_fd >= 0,
            "env_vars": dict(env_vars or {}),
            "function": function,
            "runtime_env": runtime_env,
            "edition": "" if _edition.current() == _edition.OLDEST else _edition.current(),
            "evicts": True,
            "apart": not isinstance(where, str),
            "runs_in": job_worker() if role == ROLE_DRIVER else "",
        }
        if role == ROLE_DRIVER:
            hello["started_by"] = _context.worker_with_release()
        session = Session(where, hello, progress_fd) if isinstance(where, str) else _remote_session(where, hello)
        runtime = cls(session, role, sequence)
        runtime._memory.patience = patience
        if hello["runs_in"]:
            waits = JobWaits(session.out)
            runtime.blocking, runtime.in_job = waits.blocking, True
            runtime._inbox.say_also.append(waits.say_again)
        session.objects.dropped.clear()  # what is left of the round before
        session.objects.unviewed.clear()
        try:
            welcome = session.open()
        except ConnectError as e:
            raise remote_error(e.code, str(e).encode(), False, "failed to init") from None
        if welcome["prefix"]:
            runtime._prefix = sequence.prefix = welcome["prefix"].encode()
        session.hello["prefix"] = sequence.prefix.decode()  # the same when it resumes
        if welcome["tenant"] and role != ROLE_WORKER:
            session.hello["tenant"] = welcome["tenant"]
            if isinstance(where, str) and identity.is_tenants(token or ambient):
                session.path = identity.with_token(where, token or ambient)
        elif ambient and role == ROLE_DRIVER:
            no_effect(
                "YR_TOKEN", "this cluster is temporary or has no edition 0.5; to act as its tenant, set YR_JWT_TOKEN"
            )
        if role == ROLE_DRIVER and (inherited := welcome["inherited"]):  # a restarted daemon may not know the worker
            session.hello.update({name: inherited[name] for name in ("env_vars", "runtime_env", "interpreter")})
        runtime.job = welcome["job"]
        runtime.node = welcome["node"]
        runtime.node_ip = welcome["node_ip"]
        runtime.log_dir = welcome["log_dir"]
        runtime._put_max = welcome["inline_put_max"]
        runtime._put_budget = welcome["inline_put_budget"]
        runtime.result_max = welcome["inline_result_max"] or INLINE_ARGS_MAX
        if role in (ROLE_DRIVER, ROLE_WORKER):
            tracing.configure(welcome["traces"], welcome["sample_ratio"])
        if welcome["assignment"]:
            runtime.assignment = control.decode(control.WORKER_ASSIGNMENT, welcome["assignment"])
        if role != ROLE_WORKER:
            session.start_background()
        if welcome["edition"]:
            old_rules.report_through(session)
        elif hello["edition"]:
            runtime.close()
            text = f"edition {hello['edition']} is newer than this node (yr {welcome['server_version']}); upgrade it"
            raise remote_error(1001, text.encode(), False, "failed to init")
        return runtime

    def close(self) -> None:
        """End the session: the agent ends the job's instances first. Idempotent."""
        session = self.session
        if session.closed:
            return
        if self.role != ROLE_WORKER:  # a worker runs no user code after this
            self._memory.views.detach()
        session.closing = True
        if not session.dead:
            try:
                session.ask(wire.GOODBYE, b"", CLOSE_TIMEOUT)
            except SessionLost:
                pass
        session.close(FINALIZED)
        self._memory.close()
        self._callbacks.close()
        if current() is self:
            set_current(None)
        _leaving.discard(self)
        if self._streams is not None:
            self._streams.finish()
        session.objects.unread.report()

    def abandon(self) -> None:
        """In a forked child: the session is the parent's."""
        self.session.abandon()

    def close_soon(self) -> None:
        """End the session in its own thread. For finalizers, which may run in any thread and under any lock."""
        if self.session.dead:
            self.close()  # that thread has ended
        else:
            _leaving.add(self)
            self.session.leave = self.close
            self.session._kick()

    def before_resume(self, say: Callable[[list], None]) -> None:
        """Have ``say(frames)`` add what a resuming session must also say: a worker's last results."""
        self._inbox.say_also.append(say)

    @property
    def tenant(self) -> str:
        """Whose names, groups and instances this process sees."""
        return (self.assignment or self.session.hello)["tenant"] or DEFAULT_TENANT

    @property
    def closed(self) -> bool:
        """True after :meth:`close`, and for good."""
        return self.session.closed

    @property
    def keys(self) -> Keys:
        """The keys as this session sees them."""
        if self._keys is None:
            self._keys = Keys(self.session, self._memory, self._put_max)
        return self._keys

    @property
    def durable(self) -> Durable:
        """Values that outlive every process and node."""
        if self._durable is None:
            self._durable = Durable(self.session, self._memory, self._put_max)
        return self._durable

    @property
    def measures(self) -> Measures:
        """What user code of this process reports."""
        with self._define_lock:
            if self._measures is None:
                self._measures = Measures(self.session, self.housekeeping)
            return self._measures

    @property
    def groups(self) -> Groups:
        """The resource groups of this process."""
        with self._define_lock:
            if self._groups is None:
                self._groups = Groups(self.session, self._sequence, self.blocked)
                self._inbox.say_also.append(self._groups.say_again)
            return self._groups

    @property
    def streams(self) -> Streams:
        """The producers and consumers of this process."""
        from yr._core.services.streams import Streams

        with self._define_lock:
            if self._streams is None:
                self._streams = Streams(self.session, self._memory, self.blocked)
            return self._streams

    # ---- functions and calls

    def define(self, code: Code | Symbol, options: dict) -> int:
        """Give a function a number in this session; the same function and options give the same number."""
        return self._definitions.define(code, self.with_uploads(code, options))

    def invoke(
        self, target: int, args: tuple, kwargs: dict, returns: int = 1, method: bytes = b"", deadline_us: int = 0
    ) -> Any:
        """hot: call function or instance ``target``; return its reference, a list of them, or ``None``.

        Args:
            target: a number from :meth:`define`, :meth:`create` or :meth:`bind`.
            args: positional arguments; references among them are replaced by their values.
            kwargs: keyword arguments, likewise.
            returns: how many values the call gives; 0 gives ``None``, several a list.
            method: the name of the method, of an instance.
            deadline_us: when the call is given up, microseconds since the epoch; 0 is never.

        Blocks while the session has no credit. Raises the pickling error of an argument.
        """
        session = self.session
        if len(self._calls) >= session.credit or session.dead:
            self._wait_credit()
        if returns == 1:
            id = b"%b%011x" % (self._prefix, self._next())
            ids = None
        else:
            ids = self._result_ids(returns)
            id = ids[0]
        tail = _PACK_DEADLINE(2, 8, deadline_us) if deadline_us else b""
        if tracing.used:
            tail += tracing.tail()
        deps: list = []
        if not args and not kwargs:
            size = 36 + len(method) + len(tail)
            frame = _PACK_CALL(size, 16, 0, 0, 0, id, target, 0, 0, 0, len(method), returns) + method + tail
        else:
            frame = None
            if SCALARS.issuperset(map(type, args)) and (not kwargs or SCALARS.issuperset(map(type, kwargs.values()))):
                body = serialization.encode_simple_args(args, kwargs)
                if len(body) <= INLINE_ARGS_MAX:
                    n = len(body)
                    size = 36 + len(method) + n + len(tail)
                    head = _PACK_CALL(size, 16, 0, 0, 0, id, target, n, 0, 0, len(method), returns)
                    frame = b"".join((head, method, body, tail))
            if frame is None:
                body, deps, nvals, flags, _held = self.pack_args(args, kwargs)
                n = len(body)
                size = 36 + 20 * len(deps) + len(method) + n + len(tail)
                if size > wire.MAX_BODY or len(deps) > wire.MAX_DEPS:
                    raise ValueError(f"a call with {len(deps)} references is too large; put them into an object first")
                head = _PACK_CALL(size, 16, flags, 0, 0, id, target, n, len(deps), nvals, len(method), returns)
                frame = b"".join((head, *deps, method, body, tail))
        if ids is None and not deps:
            ref, calls, values, out = _new(ObjectRef), self._calls, self._values, self._out
            ref._id, ref.__del__ = id, MethodType(_drop, id)  # as ObjectRef(id) does
            # At once: the call is under way, and the reference waits for its result.
            calls[id] = frame
            values[id] = None
            out.append(frame)

            if len(calls) > 1:
                self._queued()
            else:  # a lone call is mostly awaited next
                session.flush()
            return ref
        refs = self._begin([id] if ids is None else ids[:returns], id, frame, deps)
        return refs[0] if returns == 1 else refs or None

    def _result_ids(self, returns: int) -> list[bytes]:
        if returns > wire.MAX_BASIC_RETURNS:
            self.require_extended_calls(f"more than {wire.MAX_BASIC_RETURNS} results")
        return self._sequence.run(max(returns, 1))

    def require_extended_calls(self, feature: str) -> None:
        """Refuse a feature that a node of version 0.2.0 would ignore or misread."""
        if not self.session.welcome.get("extended_calls"):
            text = f"the node's version of yr does not support {feature}, please upgrade it."
            raise remote_error(1001, text.encode(), False, "failed to invoke instance")

    def _begin(self, ids: list, call: bytes, frame: bytes, deps: list, make: Callable = ObjectRef) -> list:
        """Have a call under way, which depends on ``deps``; return the references to its results, ``ids``."""
        calls, pins, out, dropped = self._calls, self.session.pins, self._out, self.session.dropped
        refs, values, begun = [make(id) for id in ids], self._values, False
        held: list = []
        try:
            self._objects.pin(deps, held)
            results = dict.fromkeys(ids)
            # At once: the call is under way.
            begun = True
            values |= results
            calls[call] = frame
            if held:
                pins[call] = held
            out.append(frame)
        finally:
            # At once: a call that never was depends on nothing.
            if not begun and held:
                dropped += held

        self._queued()
        return refs

    def generate(
        self, target: int, args: tuple, kwargs: dict, returns: int = 1, method: bytes = b"", tail: dict | None = None
    ) -> ObjectRefGenerator:
        """Call function or instance ``target``, which gives items; return them as they come.

        Blocks and raises like :meth:`invoke`. How many items there are is the function's to decide, not ``returns``.
        """
        id = self._sequence.room(self._calls)
        frame, deps, _held = self._call(id, target, args, kwargs, 1, method, wire.FLAG_ITEMS, self._checked_tail(tail))
        items = self.session.generators[id] = Items(self, id, (tail or {}).get(wire.TAG_WINDOW, 0))
        generator = ObjectRefGenerator(items)
        self._begin([id], id, frame, deps, lambda id: items)
        return generator

    def invoke_direct(self, target: int, args: tuple, kwargs: dict, returns: int = 1, method: bytes = b"") -> Any:
        """Call like :meth:`invoke`, with an ``ObjectRefDirect`` for each result.

        Raises ``YRValueError`` (1001) if the arguments have more than 100 MiB; so does reading the results.
        """
        return self._invoke(ObjectRefDirect, target, args, kwargs, returns, method, wire.FLAG_DIRECT)

    def invoke_portable(self, target: int, args: tuple, kwargs: dict, returns: int = 1, method: bytes = b"") -> Any:
        """Call a function or instance of another language like :meth:`invoke`."""
        if returns > wire.MAX_BASIC_RETURNS:
            raise ValueError(f"return_nums is {returns}; other languages allow at most {wire.MAX_BASIC_RETURNS}")
        return self._invoke(ObjectRef, target, serialization.Portable.of(args, kwargs), {}, returns, method, 0)

    def invoke_traced(self, trace: bytes, target: int, args: tuple, kwargs: dict, returns: int = 1) -> Any:
        """Call a function like :meth:`invoke`; its worker knows the call as part of ``trace``."""
        return self._invoke(ObjectRef, target, args, kwargs, returns, b"", 0, {wire.TAG_TRACE: trace})

    def invoke_with_tail(self, tail: dict | None, direct: bool, *call: Any) -> Any:
        """Call a method with options of its own. ``call`` is the first five arguments of :meth:`invoke`."""
        make, flags = (ObjectRefDirect, wire.FLAG_DIRECT) if direct else (ObjectRef, 0)
        target, args, kwargs, returns, method = call
        return self._invoke(make, target, args, kwargs, returns, method, flags, self._checked_tail(tail))

    def _checked_tail(self, tail: dict[int, bytes] | None) -> dict[int, bytes] | None:
        if tail:
            self.require_extended_calls("concurrency_group" if wire.TAG_GROUP in tail else "method_retry_times")
        return tail

    def _invoke(self, make: Callable, target: int, args: tuple, kwargs: dict, returns: int, *rest: Any) -> Any:
        ids = [self._sequence.one()] if returns < 2 else self._result_ids(returns)
        frame, deps, _held = self._call(ids[0], target, args, kwargs, returns, *rest)
        refs = self._begin(ids[:returns], ids[0], frame, deps, make)
        return refs[0] if returns == 1 else refs or None

    def _call(
        self,
        id: bytes,
        target: int,
        args: tuple,
        kwargs: dict,
        returns: int,
        method: bytes,
        how: int,
        tail: dict | None = None,
    ) -> tuple:
        """Return the frame of a call of any kind, what it depends on, and what must live until that is queued."""
        if len(self._calls) >= self.session.credit or self.session.dead:
            self._wait_credit()
        most = wire.DIRECT_MAX if how & wire.FLAG_DIRECT else None
        packed = self.pack_args(args, kwargs, most) if args or kwargs else (b"", [], 0, 0, None)
        body, deps, nvals, flags, held = packed
        if tracing.used and (span := tracing.current()):
            tail = {**(tail or {}), wire.TAG_SPAN: span}
        frame = wire.call(wire.Call(id, target, returns, nvals, deps, method, body, tail or {}), flags | how)
        if len(frame) > wire.MAX_BODY or len(deps) > wire.MAX_DEPS:
            raise ValueError(f"a call with {len(deps)} references is too large; put them into an object first")
        return frame, deps, held

    def pack_args(self, args: tuple, kwargs: dict, most: int | None = None) -> tuple:
        """Serialise arguments of every kind, of ``most`` bytes if that is said.

        Returns ``(inline bytes, dependencies, nvals, CALL flags, objects made for them)``; the last
        must live until the frame is queued.
        """
        if type(args) is serialization.Portable:
            args = args.with_arrays_stored(self.put)
        references.nested.unawaited = False
        packed, deps, contains = serialization.encode_args(args, kwargs, _is_ref)
        if most is not None and packed.size > most:
            raise remote_error(1001, too_large("arguments", packed.size).encode(), False, "failed to invoke instance")
        unawaited: list[bytes] = []  # the arguments' own object keeps these alive
        if contains and references.nested.unawaited:
            unawaited, contains = contains, []
        elif packed.size <= INLINE_ARGS_MAX:
            nvals = len(deps)
            return packed.to_bytes(), deps + [i for i in contains if i not in deps], nvals, 0, args
        id = self._sequence.one()
        blob = self._publish(id, serialization.name_blob(packed, id), unawaited)
        deps.append(id)
        return b"", deps + [i for i in contains if i not in deps], len(deps), wire.FLAG_ARGS_BLOB, (blob, args)

    def _wait_credit(self) -> None:
        self._check_open("failed to invoke instance")
        try:
            with self.blocked():
                self.session.wait_credit()
        except SessionLost as e:
            raise self._ended(str(e), "failed to invoke instance") from None

    def with_uploads(self, code: Code | Symbol, options: dict) -> dict:
        """Return a copy of the options whose ``runtime_env`` lets other machines load the code."""
        own = options.get("runtime_env", "")
        if isinstance(code, Symbol) and self.uploads_code:
            return {**options, "runtime_env": self.description.with_native_code(own, self.load_paths)}
        if isinstance(code, Symbol) or not (own or self.uploads_code or self._runtime_env()):
            return dict(options)
        return {**options, "runtime_env": self.description.complete(own, code.imports)}

    @property
    def description(self) -> Description:
        """The uploads of this session."""
        if self._description is None:
            from yr._programs.shipping.description import Description

            self._description = Description(self.session, self.tenant, self._runtime_env(), self.uploads_code)
        return self._description

    def _runtime_env(self) -> str:
        return ((self.assignment or {}).get("options") or self.session.hello).get("runtime_env", "")

    # ---- instances

    def create(self, code: Code | Symbol, args: tuple, kwargs: dict, options: dict, descriptor: bytes) -> tuple:
        """Start making an instance; return ``(target number, instance id)`` at once."""
        id, start = self.prepare(code, args, kwargs, descriptor)
        return start(options), id

    def prepare(
        self, code: Code | Symbol, args: tuple, kwargs: dict, descriptor: bytes
    ) -> tuple[str, Callable[[dict], int]]:
        """Get an instance ready to be made: return its id, and what makes it with some options.

        The arguments are serialised here. That function is called once; it returns the target number.
        """
        self._check_open("failed to create instance")
        id = self._sequence.one()
        message = {
            "instance_id": id,
            "descriptor": descriptor,
            "span": tracing.current() if tracing.used else b"",
            **self._codes.fields(code),
        }
        held: Any = None
        if args or kwargs:
            body, deps, nvals, flags, blob = self.pack_args(args, kwargs)
            message.update(args=body, deps=deps, nvals=nvals, args_blob=bool(flags))
            held = blob, args, kwargs  # references among them count until the frame is queued

        def start(options: dict) -> int:
            nonlocal held
            message.update(options=self.with_uploads(code, options), number=self._instances.take_number(self._numbers))
            frame = wire.frame(wire.CREATE, control.encode(control.CREATE, message))
            number = self._instances.made(message["number"], id, frame, bool(options.get("name")))
            if message.get("deps"):
                self.session.pin_until_read(message["deps"])
            self.session.flush()
            held = None
            return number

        return id.decode(), start


_new, _drop = object.__new__, references.drop
_PACK_CALL = wire.CALL_HEAD.pack
_PACK_DEADLINE = wire.DEADLINE_TAIL.pack


def too_large(what: str, size: int) -> str:
    """Return what is wrong with a direct call that carries too much."""
    return f"the {what} of a direct call have {size} bytes, at most {wire.DIRECT_MAX}; use .invoke() or yr.put for more"


def _remote_session(remote: Remote, hello: dict) -> Session:
    from yr._core.shared_memory.remote_driver import RemoteSession  # it needs TLS, which takes time to import

    return RemoteSession(remote, hello)


def _is_ref(value: Any) -> bool:
    return isinstance(value, ObjectRef)


def _version() -> str:
    try:
        from yr._version import __version__

        return __version__
    except ImportError:
        return "0"


_VERSION = _version()  # in the template: to look for it costs a worker a twentieth of its start


def _getcwd() -> str:
    try:
        return os.getcwd()
    except OSError:
        return ""


# ---- the end


def finish_leaving() -> None:
    """Return when the sessions are over that finalizers have ended, or can't be said goodbye to."""
    for runtime in list(_leaving):
        thread = runtime.session._thread
        if thread is not None:
            thread.join(CLOSE_TIMEOUT)


def _after_fork_in_child() -> None:
    """A forked child starts afresh: it neither uses nor ends its parent's session."""
    runtime = current()
    set_current(None)
    _inherited.extend(_leaving)
    for leaving in _leaving:
        leaving.abandon()
    _leaving.clear()
    references.dropped.clear()
    references.unviewed.clear()
    if runtime is not None:
        _inherited.append(runtime)  # never collected: its mappings and locks are the parent's
        runtime.abandon()
        if isinstance(runtime, Runtime):
            forked_from.append(runtime)


def _before_fork() -> None:
    """The agent is to know of every object that the child may ask for."""
    runtime = current()
    if isinstance(runtime, Runtime) and runtime._values:
        runtime.catch_up()


forked_from: list[Runtime] = []  # of the ancestors of this process; the nearest is last
_inherited: list = []
_leaving: set = set()  # runtimes that their own thread is closing
os.register_at_fork(before=_before_fork, after_in_child=_after_fork_in_child)
