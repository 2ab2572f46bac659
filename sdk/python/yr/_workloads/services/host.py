"""Hosts a Python handler or web application. workloads/services/DESIGN.md describes the methods."""

from __future__ import annotations

import inspect
import json
import logging
import os
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import wait
from contextlib import ExitStack
from contextvars import ContextVar
from types import CoroutineType, ModuleType
from typing import Any, Callable

from yr import log
from yr._base import django as _django
from yr._core.encoding import serialization
from yr._core.process.current import current
from yr._programs import options as _options
from yr._workloads.services import djangomedia, entries, files, greenlets, relay, web
from yr._workloads.services.codec import decode_event, encode_result
from yr._workloads.services.events import Events
from yr._workloads.services.failure import Failure, describe_with_location, message_of
from yr._workloads.services.mainthread import MainThread
from yr._workloads.services.sessions import Session
from yr._workloads.services.tail import tail
from yr.functionsdk import _service
from yr.functionsdk.context import Context
from yr.functionsdk.function import MAX_BODY, Function, InvokeOptions
from yr.functionsdk.stream import Stream

WITH_REPORT = b"\0"


class Host:
    """One instance of a service, configured by environment variables."""

    def __init__(self, runtime: str, runtime_env: dict[str, Any], concurrency: int) -> None:
        self._concurrency = concurrency
        self._sessions: dict[int, Session] = {}
        self._events: dict[str, Events] = {}
        self._server: web.Server | None = None
        self._started = False
        # Running requests that may wait for a batch. The event is set when the caller disconnects.
        self._requests: dict[str, threading.Event] = {}
        self._caller_left: ContextVar[Callable[[], bool] | None] | None = None  # if the code forms batches
        self._found: dict[str, Any] | None = None
        self._main = MainThread()
        _options.inherited.update(runtime=runtime, runtime_env=runtime_env)
        _service.invoke = relay.invoke
        if tasks := getattr(current(), "tasks", None):  # The host reads a large body in place, in every edition.
            tasks.decode_argument = lambda data: serialization.decode(data, wants_view=True)
        _prepare_process()
        files.register_log()
        files.make_data_folder()

    # ---- lifecycle

    def __yr_main__(self) -> None:
        self._main.run()

    def inspect(self) -> dict[str, Any]:
        """Load the code, and describe its interface."""
        self._found = self._found or self._main.call(self._load)
        return dict(self._found)

    def _load(self) -> dict[str, Any]:
        entry = os.environ["RUNTIME_HANDLER"]
        try:
            with greenlets.refuse_patches(entry):
                self._handler, interface = entries.load(entry)
            self._initializer = _optional("RUNTIME_INITIALIZER_HANDLER")
            self._pre_stop = _optional("PRE_STOP_HANDLER")
        except Failure as failure:
            return {"failure": failure.report()}
        self._main.shares_loop = interface == entries.ASGI or inspect.iscoroutinefunction(self._handler)
        missing = [] if interface == entries.EVENT else web.missing(interface)
        runtime = f"python{sys.version_info.major}.{sys.version_info.minor}"
        found = {"interface": interface, "missing": missing, "node": os.environ["NODE_ID"], "runtime": runtime}
        return {**found, "sticky": entries.has_gradio(self._handler)}

    def start(self) -> dict[str, Any]:
        """Load the code, and make it ready for requests."""
        found = self.inspect()
        if "failure" in found:
            return found
        try:
            self._initialize()
            self._caller_left = getattr(sys.modules.get("yr.batching"), "caller_left", None)
            if found["interface"] == entries.EVENT:
                found["batches"] = self._caller_left is not None
            else:
                found["warning"] = _warnings(found["interface"])
                self._server = web.Server(self._handler, found["interface"], self._concurrency, self._main)
                self._server.caller_left = self._caller_left
                found.update(socket=self._server.name, secret=self._server.secret, tracks=True)
                found["frames"] = self._server.frames_name
        except Failure as failure:
            return {"failure": failure.report()}
        self._started = True
        return found

    def _initialize(self) -> None:
        try:
            if initializer := self._initializer:
                self._finish(self._main.call(lambda: initializer(Context())))
        except BaseException as e:
            raise Failure("initializer", f"the initializer failed: {describe_with_location(e)}") from e

    def __yr_shutdown__(self, seconds: int) -> None:
        try:
            if self._server:
                self._server.stop(seconds)
            if self._started and self._pre_stop:
                self._finish(self._pre_stop())
        finally:
            self._main.end()

    def _finish(self, result: Any) -> Any:
        """Coroutines share one loop, so that what an initializer has opened serves every request."""
        return self._main.start(result).result() if type(result) is CoroutineType else result

    # ---- requests

    def handle(self, trace: str, properties: bytes, body: bytes, options: dict[str, Any] | None = None) -> bytes:
        """hot: run the handler. Return its result as JSON, preceded by a report after a failure or with options."""
        log.trace.set(trace)
        context = Context()
        context._lines = properties
        if options is not None:
            return self._handle_with_options(context, body, options)
        try:
            return self._run(context, body)
        except Failure as failure:
            return _reported({"failure": failure.report()}, b"")

    def _handle_with_options(self, context: Context, body: bytes, options: dict[str, Any]) -> bytes:
        report: dict[str, Any] = {}
        result = b""
        with ExitStack() as stack:
            if events := self._events.get(options["id"]):
                context._stream = Stream(events.write)
            if session := self._sessions.get(options["session"]):
                context._session = session
                stack.enter_context(session.request(report))
            if self._caller_left is not None:
                left = self._requests[options["id"]] = threading.Event()
                stack.callback(self._requests.pop, options["id"], None)
                stack.callback(self._caller_left.reset, self._caller_left.set(left.is_set))
            if options["tail"]:
                stack.enter_context(tail(report))
            try:
                result = self._run(context, body)
            except Failure as failure:
                report["failure"] = failure.report()
        return _reported(report, result)

    def _run(self, context: Context, body: bytes) -> bytes:
        event = decode_event(body)
        try:
            _django.renew_connections()
            result = self._handler(event, context)
            if type(result) is CoroutineType:
                result = self._finish(result)
        except BaseException as e:
            raise Failure("exception", f"Fail to run user call handler. err: {message_of(e)}.") from e
        finally:
            _django.renew_connections()
        return encode_result(result)

    def stream(self, trace: str, properties: bytes, body: bytes, options: dict[str, Any]) -> Iterator[bytes]:
        """Yield what the handler writes to its stream, and then what ``handle`` returns."""
        events = self._events[options["id"]] = Events()
        try:
            yield from events.of(lambda: self.handle(trace, properties, body, options))
        finally:
            del self._events[options["id"]]

    def abandon(self, request: str) -> None:
        """Note that the client of a stream, or of a request that may wait for a batch, has disconnected."""
        if events := self._events.get(request):
            events.abandoned = True
        if left := self._requests.get(request):
            left.set()

    def finish(self, request: str, seconds: float) -> None:
        """Wait up to ``seconds`` for the web application to finish a request."""
        assert self._server is not None
        waiting = self._main.start(self._server.finished(request.encode()))
        wait([waiting], seconds)
        waiting.cancel()

    def relay(self, name: str, version: str, headers: dict[str, str], body: str) -> Any:
        """Call another function for a handler."""
        return relay.request(name, version, headers, body)

    # ---- sessions

    def open_session(self, number: int, session_id: str, histories: str) -> None:
        """Pin a session to this instance."""
        self._sessions[number] = Session(session_id, histories)

    def interrupt(self, number: int) -> None:
        """Interrupt the running requests of a session."""
        if session := self._sessions.get(number):
            session.interrupt()

    def close_session(self, number: int) -> None:
        """Interrupt a session and unpin it."""
        self.interrupt(number)
        self._sessions.pop(number, None)


def _warnings(interface: str) -> str:
    """Return what the developer of a web application should hear at its release."""
    of_greenlets = greenlets.warning(os.environ["RUNTIME_HANDLER"]) if interface == entries.WSGI else ""
    return "; ".join(filter(None, (djangomedia.warning(), of_greenlets)))


def _optional(variable: str) -> Callable[..., Any] | None:
    name = os.environ.get(variable)
    return entries.find(name) if name else None


def _reported(report: dict[str, Any], result: bytes) -> bytes:
    return b"".join((WITH_REPORT, json.dumps(report).encode(), b"\n", result))


def _prepare_process() -> None:
    """Set up the logger and the module ``functionsdk``, which handlers expect."""
    if os.environ["RUNTIME_CODE_ROOT"]:  # files that change in place: bytecode hides a change within the same second
        sys.dont_write_bytecode = True
    bytes(MAX_BODY)  # glibc keeps free blocks up to the largest that it has seen, so large events fault no pages
    logger = Context().getLogger()
    logger.addHandler(log.stdout_handler())
    logger.setLevel(logging.INFO)
    logger.propagate = False
    alias = sys.modules["functionsdk"] = ModuleType("functionsdk")
    vars(alias).update(Context=Context, Function=Function, InvokeOptions=InvokeOptions)
