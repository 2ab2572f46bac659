"""A node that has the programs of this folder as registered functions."""

import json
from pathlib import Path

import yr
from node import ROOT, Node

HERE = Path(__file__).resolve().parent
BUILT = ROOT / "build" / "languages"
CPP_SDK = ROOT / "build" / "cpp" / "sdk"
CLASS_PATH = ROOT / "build" / "java" / "yr-runtime-1.0.0.jar"


def urn(language):
    return f"sn:cn:yrk:default:function:0-peers-{language}:$latest"


def services():
    python = {"runtime": "python3", "codePath": HERE / "python"}
    java = {"runtime": "java1.8", "codePath": BUILT / "jars"}
    cpp = {"runtime": "cpp11", "codePath": BUILT / "lib"}
    go = {"runtime": "go1.26", "codePath": BUILT, "handler": "gopeer"}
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
        {"service": "peers", "kind": "yrlib", "functions": {"python": python, "cpp": cpp, "java": java, "go": go}},
        {"service": "greeters", "kind": "faas", "functions": greeters},
    ]


class PeerNode(Node):
    def __init__(self, prefix, *options, cpu=32000):
        home = str(Path.home())  # Maven keeps its libraries there
        super().__init__(prefix, HOME=home, YR_CPP_SDK=str(CPP_SDK), YR_JAVA_RUNTIME=str(CLASS_PATH))
        self.cwd = prefix
        (prefix / "services.yaml").write_text(json.dumps(services(), default=str))
        self.start("-p", prefix / "services.yaml", *options, cpu=cpu, memory=32000)
        self.env["YR_SERVER_ADDRESS"] = self.bus

    def invoke(self, name, event, headers=(), route="invocations"):
        path = f"/serverless/v1/functions/sn:cn:yrk:default:function:0@greeters@{name}:latest/{route}"
        return self.request("POST", path, json.dumps(event), {"X-Trace-Id": "t1", **dict(headers)})

    def call(self, *request):
        with self.invoke(*request) as answer:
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
