"""A request that touches everything, for traces_test.go."""

import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import yr
from yr import actors


@yr.invoke
def leaf():
    return "opentelemetry" in sys.modules


@yr.invoke
def price():
    # Imported in the middle of the call, as a pickled function does it.
    from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
    from opentelemetry.sdk.resources import Resource
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import SimpleSpanProcessor

    provider = TracerProvider(resource=Resource({"service.name": "prices"}))
    provider.add_span_processor(SimpleSpanProcessor(OTLPSpanExporter()))
    with provider.get_tracer("own").start_as_current_span("look up"), yr.trace.SpanContext("inner"):
        yr.get(leaf.invoke())


@yr.instance
class Cart:
    def __init__(self):
        yr.get(leaf.invoke())

    def add(self):
        with ThreadPoolExecutor() as threads:
            yr.get(threads.submit(leaf.invoke).result())


@yr.instance
class Waiter:
    async def wait(self):
        await leaf.invoke()


@dataclass
class Count:
    n: int = 0


class Stock(actors.Actor[Count]):
    def take(self) -> None:
        self.state.n += 1
        actors.tell(Stock.named("log").note)

    def note(self) -> None:
        yr.get(leaf.invoke())


@yr.step
def reserve():
    Stock.named("tea").take()


@yr.task(retries=1, backoff=0.01)
def order():
    reserve()
    if yr.tasks.current().number == 1:
        raise ValueError("not yet")
    yr.get(leaf.invoke())


@yr.task
def patient():
    yr.tasks.wait_for("go")
    yr.get(leaf.invoke())


def checkout(event, context):
    env = {
        "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT": event["node"] + "/yr/v1/traces",
        "OTEL_EXPORTER_OTLP_TRACES_HEADERS": "authorization=Bearer%20" + event["token"],
        "OTEL_EXPORTER_OTLP_TRACES_CERTIFICATE": event["authority"],
        "REQUESTS_CA_BUNDLE": event["authority"],  # the machine's would override the line above
        "NO_PROXY": "*",
    }
    far = {"custom_resources": {"far": 1}, "cpu": 100, "memory": 128}
    with yr.trace.SpanContext("checkout", attributes={"items": 3, "gift": False}) as span:
        span.add_event("paid")
        yr.get(price.options(yr.InvokeOptions(env_vars=env, **far)).invoke())
        cart = Cart.options(yr.InvokeOptions(**far)).invoke()
        yr.get(cart.add.invoke())
        cart.terminate()
    order.start().result()
    return "done"


def relay(event, context):
    return yr.Function("plain", context).invoke({}).get()


def plain(event, context):
    return yr.get(leaf.invoke())


def site(environ, start_response):
    yr.get(leaf.invoke())
    start_response("503 Service Unavailable", [])
    return [b"closed"]
