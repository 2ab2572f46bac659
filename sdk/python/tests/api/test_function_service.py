"""What handlers of function services use, as far as it works without one."""

from __future__ import annotations

import json
import threading

import pytest
import yr
from yr.functionsdk import function
from yr.functionsdk.error_code import FaasErrorCode
from yr.functionsdk.stream import Stream


@pytest.fixture
def in_service(monkeypatch):
    monkeypatch.setenv("RUNTIME_SERVICE_FUNC_VERSION", "0@shop@cart")


# --- yr.Context


def test_a_context_knows_its_request():
    context = yr.Context(
        {"x-request-id": "r", "X-Auth-Token": "t", "X-Instance-Session": json.dumps({"sessionID": "s"})}
    )
    assert (context.getRequestID(), context.get_trace_id(), context.get_invoke_id()) == ("r", "r", "r")
    assert (context.getAuthToken(), context.getAccessKey()) == ("t", "")
    assert context.get_session_id() == "s"
    assert yr.Context({"X-Trace-Id": "t", "X-Request-Id": "r"}).get_trace_id() == "t"


def test_a_context_knows_its_function(monkeypatch):
    for name, value in {
        "RUNTIME_PACKAGE": "shop", "RUNTIME_FUNC_NAME": "cart", "RUNTIME_FUNC_VERSION": "1", "RUNTIME_CPU": "500",
        "RUNTIME_MEMORY": "256", "RUNTIME_TIMEOUT": "10", "RUNTIME_USERDATA": '{"currency": "EUR"}',
    }.items():  # fmt: skip
        monkeypatch.setenv(name, value)
    context = yr.Context()
    assert (context.getPackage(), context.getFunctionName(), context.getVersion()) == ("shop", "cart", "1")
    assert (context.getCPUNumber(), context.getMemorySize(), context.getRunningTimeInSeconds()) == (500, 256, 10)
    assert 9000 < context.getRemainingTimeInMilliSeconds() <= 10_000
    assert (context.getUserData("currency"), context.getUserData("vat", 0)) == ("EUR", 0)


# --- yr.Function


@pytest.mark.parametrize(
    "name, id",
    [
        ("resize", "default/0@shop@resize/latest"),
        ("resize:3", "default/0@shop@resize/3"),
        ("resize:!new", "default/0@shop@resize/!new"),
    ],
)
def test_a_function_belongs_to_the_service_of_its_caller(in_service, name, id):
    assert yr.Function(name).function_id == id


@pytest.mark.parametrize(
    "name, error",
    [(1, TypeError), ("", ValueError), ("1a", ValueError), ("a" * 61, ValueError), ("a:" + "b" * 33, ValueError),
     ("a:!" + "b" * 64, ValueError), ("a:_", ValueError)],
)  # fmt: skip
def test_names_of_functions_are_checked(name, error):
    with pytest.raises(error):
        yr.Function(name)


@pytest.mark.parametrize(
    "payload, error",
    [([1], TypeError), ("abcd", TypeError), ("null", ValueError), ('"' + "a" * (6 << 20) + '"', ValueError)],
    ids=["list", "no JSON", "null", "large"],
)
def test_payloads_are_checked(in_service, payload, error):
    with pytest.raises(error):
        yr.Function("resize").options(function.InvokeOptions(cpu=200)).invoke(payload)


def test_a_call_outside_of_a_handler_says_what_it_needs(in_service):
    with pytest.raises(yr.YRRuntimeError, match="calling default/0@shop@resize/latest needs a function service") as e:
        yr.Function("resize").invoke({"width": 100})
    assert e.value.code == 1015


@pytest.mark.parametrize("service, error", [(None, RuntimeError), ("shop", ValueError)])
def test_a_function_is_called_from_a_service(monkeypatch, service, error):
    if service:
        monkeypatch.setenv("RUNTIME_SERVICE_FUNC_VERSION", service)
    with pytest.raises(error, match="RUNTIME_SERVICE_FUNC_VERSION"):
        yr.Function("resize").invoke({})


# --- streams


def test_events_go_to_the_client():
    sent: list = []
    stream = Stream(sent.append)
    stream.write("a")
    stream.write(None)
    assert sent == ["a", ""]


@pytest.mark.parametrize("text, error", [(1, TypeError), ("long", ValueError), ("a", RuntimeError)])
def test_what_is_no_event_is_refused(text, error):
    stream = yr.Context().get_stream()
    stream.set_max_write_size(3)
    with pytest.raises(error):
        stream.write(text)


# --- sessions


def test_outside_of_a_session_there_is_none():
    assert yr.Context().get_session_service().load_session() is None
    with pytest.raises(yr.YRRuntimeError, match="loading the session s needs a function service"):
        yr.SessionService("s").load_session("ignored")


def test_a_session_remembers_copies():
    session = yr.ManagedSessionObj("s", ["hello"])
    session.get_histories().append("lost")
    assert (session.get_id(), session.get_histories()) == ("s", ["hello"])
    said = ["a"]
    session.set_histories(said)
    said.append("b")
    assert session.get_histories() == ["a"]


def test_one_request_waits_for_another():
    session = yr.ManagedSessionObj("s")
    assert session.wait_for_notify(1) is None
    threading.Thread(target=session.notify, args=({"ok": True},)).start()
    assert session.wait_for_notify(-1) == {"ok": True}
    with pytest.raises(RuntimeError):
        session.notify(None)


def test_an_interrupted_session_waits_no_more():
    session = yr.ManagedSessionObj("s")
    threading.Thread(target=session.interrupt).start()
    with pytest.raises(yr.YRRuntimeError, match="interrupted") as e:
        session.wait_for_notify()
    assert e.value.code == 5002
    assert session.is_interrupted()


def test_inner_codes():
    assert FaasErrorCode.INVOKE_FUNCTION_TIMEOUT is FaasErrorCode.HEARTBEAT_INVOKE_ERROR
    assert FaasErrorCode.REQUEST_BODY_EXCEED_LIMIT.value == 4140
