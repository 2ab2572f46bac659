"""A node that has the programs of this folder as registered functions."""

import json
import os
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

import yr

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
BUILT = ROOT / "build" / "languages"
CPP_SDK = ROOT / "build" / "cpp" / "sdk"
CLASS_PATH = ROOT / "build" / "java" / "yr-runtime-1.0.0.jar"
YR = os.environ.get("YR_BIN") or ROOT / "build" / "yr"
TIMEOUT = 300  # seconds


def urn(language):
    return f"sn:cn:yrk:default:function:0-peers-{language}:$latest"


def until(condition):
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        assert time.monotonic() < deadline, "it did not happen"
        time.sleep(0.02)


def services():
    python = {"runtime": "python3", "codePath": HERE / "python"}
    java = {"runtime": "java1.8", "codePath": BUILT / "jars"}
    cpp = {"runtime": "cpp11", "codePath": BUILT / "lib"}
    greeter = {"memory": 256, "environment": {"GREETING": "hello"}}
    greeters = {
        "python": {**python, "handler": "peer.serve"},
        "cpp": {**greeter, "runtime": "posix-custom-runtime", "codePath": BUILT / "service", "handler": "greeter"},
        "java": {
            **greeter,
            **java,
            "handler": "peers.Greeter::serve",
            "initializer": "peers.Greeter.setup",
            "enableAgentSession": True,
        },
        "text": {**java, "handler": "peers.Greeter.text"},
        "untyped": {**java, "handler": "peers.Greeter.untyped"},
    }
    return [
        {"service": "peers", "kind": "yrlib", "functions": {"python": python, "cpp": cpp, "java": java}},
        {"service": "greeters", "kind": "faas", "functions": greeters},
    ]


class Node:
    def __init__(self, prefix):
        self.prefix = prefix
        self.env = {
            **os.environ,
            "YR_MASTER_INFO_PATH": str(prefix / "info"),
            "YR_CPP_SDK": str(CPP_SDK),
            "YR_JAVA_RUNTIME": str(CLASS_PATH),
        }
        self.http = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def start(self, *flags):
        file = self.prefix / "services.yaml"
        file.write_text(json.dumps(services(), default=str))
        settings = ['host_ip="127.0.0.1"', "cpu_num=32000", "memory_num=32000", "frontend.port=0"]
        flags += tuple(word for setting in settings for word in ("-s", f"values.{setting}"))
        self.yr("start", "--master", "-p", file, *flags)
        master = json.loads(self.yr("status", "-o", "json"))["master"]
        self.frontend = master["frontend_address"]
        self.address = self.env["YR_SERVER_ADDRESS"] = master["master_address"]

    def run(self, *argv, fails=False, cwd=None):
        done = subprocess.run(
            argv, env=self.env, cwd=cwd or self.prefix, capture_output=True, text=True, timeout=TIMEOUT
        )
        assert (done.returncode != 0) == fails, done.stdout + done.stderr
        return done.stderr if fails else done.stdout

    def yr(self, *args, fails=False):
        return self.run(YR, *args, "--log-dir-prefix", self.prefix, fails=fails)

    def request(self, name, event, headers=(), route="invocations"):
        url = f"http://{self.frontend}/serverless/v1/functions/sn:cn:yrk:default:function:0@greeters@{name}:latest/{route}"
        request = urllib.request.Request(url, json.dumps(event).encode(), {"X-Trace-Id": "t1", **dict(headers)})
        try:
            return self.http.open(request, timeout=TIMEOUT)
        except urllib.error.HTTPError as failure:
            return failure

    def call(self, *request):
        with self.request(*request) as answer:
            return json.load(answer)


class Callee:
    def __init__(self, language):
        self.language = language
        self.cpp = language == "cpp"
        self.urn = urn(language)

    def start(self, name, *args):
        function = yr.cpp_function(name, self.urn) if self.cpp else yr.java_function("peers.Peer", name, self.urn)
        return function.invoke(*args)

    def __call__(self, name, *args):
        return yr.get(self.start(name, *args))

    def counter(self, count, **options):
        if self.cpp:
            declared = yr.cpp_instance_class("Counter", "Counter::create", self.urn)
        else:
            declared = yr.java_instance_class("peers.Counter", self.urn)
        return declared.options(yr.InvokeOptions(**options)).invoke(count)
