"""Function services in C++ and Java: registered, called and ended as Python's are."""

import base64
import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from node import until
from peers import BUILT

JAR = BUILT / "jars" / "peers.jar"
ENTRIES = {
    "cpp": [BUILT / "service" / "greeter"],
    "java": [f"{JAR}:peers.Greeter::serve", "--initializer=setup", "--pre-stop=peers.Greeter::bye"],
}
EVENTS = {"Accept": "text/event-stream"}

both = pytest.mark.parametrize("language", ENTRIES)


@both
def test_a_handler_gets_its_event_and_context(node, language):
    for name in ("größe 😀", "x" * (1 << 20)):
        assert node.call(language, {"name": name}) == f"hello {name} in t1"
    assert node.call(language, {"do": "describe"}, {"X-Access-Key": "k"}) == f"greeters {language} latest 256 k"
    with node.invoke(language, {"name": "Ada"}, {"X-Log-Type": "Tail"}) as answer:
        log = base64.b64decode(answer.headers["X-Log-Result"]).decode()
    assert "greeting 3 letters" in log
    assert "unseen" not in log


@both
def test_concurrent_requests_keep_their_own_context(node, language):
    with ThreadPoolExecutor(16) as threads:
        answers = threads.map(lambda n: node.call(language, {"name": str(n)}, {"X-Trace-Id": f"t{n}"}), range(200))
    assert list(answers) == [f"hello {n} in t{n}" for n in range(200)]


@both
def test_failures_have_codes_and_the_service_goes_on(node, language):
    for action, code, said in [("throw", 4002, "out of cheese"), ("flood", 4004, "at most"), ("exit", 1007, "ended")]:
        failure = node.call(language, {"do": action})
        assert failure["code"] == code
        assert said in failure["message"]
        assert node.call(language, {"name": "Ada"}) == "hello Ada in t1"


@pytest.mark.parametrize("caller", [*ENTRIES, "python"])
def test_services_call_each_other(node, caller):
    for target in ("cpp", "java:latest", "python"):
        assert node.call(caller, {"target": target}) == "hello relay in t1"


@both
def test_a_failed_call_of_another_service_keeps_its_code(node, language):
    for target, code in [("nobody", 150424), ("cpp:!none", 150424), ("a/b", 4040), ("a:b:c", 4040), ("", 4040)]:
        assert str(code) in str(node.call(language, {"target": target}))


@both
def test_deploy_uploads_it_and_its_hooks_run(node, language, tmp_path):
    name, stopped = f"own-{language}", tmp_path / "stopped"
    deploy = ["deploy", *ENTRIES[language], f"--name=greeters/{name}", f"--env=STOPPED={stopped}"]
    assert "no greeting" in node.yr(*deploy, fails=True)

    node.yr(*deploy, "--env=GREETING=hi")
    stopped.unlink(missing_ok=True)  # of the instance with which the release was tried
    assert node.call(name, {"name": "Ada"}) == "hi Ada in t1"
    if language == "java":
        assert node.call(name, {"do": "compute"}) == 1.5
    assert not stopped.exists()
    node.yr("undeploy", f"greeters/{name}")
    until(stopped.exists)


def test_deploy_says_what_does_not_load(node):
    assert "ClassNotFoundException: peers.Nobody" in node.yr("deploy", f"{JAR}:peers.Nobody::serve", fails=True)
    assert "peers.Greeter.setup(event, Context)" in node.yr("deploy", f"{JAR}:peers.Greeter::setup", fails=True)
    assert "names no handler" in node.yr("deploy", JAR, fails=True)
    assert "has --sessions, which only" in node.yr("deploy", *ENTRIES["cpp"], "--sessions", fails=True)


def test_a_cpp_handler_chooses_its_code(node):
    assert node.call("cpp", {"do": "refuse"}) == {"code": 4242, "message": "not today", "trace_id": "t1"}


def test_a_java_event_has_the_type_of_its_parameter(node):
    event = {"int": 1, "long": 2**62 + 1, "double": 1.0, "null": None, "html": "<a>"}
    assert repr(node.call("untyped", event)) == repr(event)
    assert node.call("untyped", 3)["code"] == 4001
    assert [node.call("text", body) for body in ({"a": 1}, "word", None)] == ['{"a": 1}', "word", ""]


def test_events_are_streamed(node, tmp_path):
    def events(name, event):
        with node.invoke(name, event, EVENTS) as answer:
            return [line[6:].decode().strip() for line in answer if line.startswith(b"data: ")]

    assert events("java", {"do": "stream", "count": 200}) == [*(f'{{"n":{n}}}' for n in range(200)), "[DONE]"]
    assert events("cpp", {"name": "Ada"}) == ['"hello Ada in t1"', "[DONE]"]

    abandoned = tmp_path / "abandoned"
    with node.invoke("java", {"do": "stream", "count": 10**7, "abandoned": str(abandoned)}, EVENTS) as answer:
        answer.readline()
    until(abandoned.exists)


def test_a_java_session_remembers_waits_and_is_interrupted(node):
    def say(action, **more):
        session = json.dumps({"sessionID": "s", "sessionTTL": 600, "concurrency": 2})
        return node.call("java", {"do": action, **more}, {"X-Instance-Session": session})

    assert say("a") == ["a"]
    assert say("exit")["code"] == 1007
    assert say("b") == ["a", "b"]
    assert say("wait", ms=1) is None
    assert "not waiting" in say("notify")["message"]
    with ThreadPoolExecutor() as threads:
        waiting = threads.submit(say, "wait", ms=-1)
        until(lambda: say("notify") is None)
        assert waiting.result() == {"do": "notify"}

        waiting = threads.submit(say, "wait", ms=-1)
        until(lambda: node.invoke("java", {}, route="sessions/s/interrupt").close() or waiting.done())
        assert "5002" in waiting.result()["message"]
