"""What the tenant lab gets when it uses each route and each frame on the things of the tenant shop.

The routes come from the node's OpenAPI document, and the frames from pkg/wire. One without a row here fails a test.
"""

import json
import re
from string import Template
from typing import NamedTuple

REFUSED = (403, 404)
EMPTY = (200,)  # the answer shows nothing of shop


class Row(NamedTuple):
    routes: str  # a pattern of "METHOD /path", or of the path alone, with * for each wildcard
    wildcards: str = ""  # their values, separated by spaces; $NAME is one of shop's things
    query: str = ""
    body: str = "{}"
    statuses: tuple = REFUSED


FUNCTIONS, JOBS, SANDBOXES = (
    "/(admin|serverless)/v1/functions",
    "(/yr/v1|/api|/api/adapter/api)/jobs",
    "/api/sandbox/v1",
)
TASKS, QUEUE = "/yr/v1/tasks", '{"queue": $queue, "inputs": ["W1tdLCB7fV0="], "value": "eA==", "key": "k"}'
LISTS = (
    "applications|audit|calls|devices|edition/met|functions|groups|instances|objects|sandboxes|services|tenants|workers"
)

# The first row that matches applies.
ROUTES = [
    Row(
        f"GET (/yr/v1/({LISTS}|streams|services/traffic|triggers)|/actors|{FUNCTIONS}|{JOBS}/?|/app/v1/list)",
        statuses=EMPTY,
    ),
    Row(f"GET ({TASKS}(/projects|/schedules)?|{SANDBOXES}/(sandboxes|snapshots))", statuses=EMPTY),
    Row("/api/instances|/instance-manager/query-tenant-instances", statuses=EMPTY),
    Row("/yr/v1/services/logs(/history)?", query="name=0@app-shop@web", statuses=(200, 404)),
    Row("/actors/*(/*(/history|/state|/*)?)?", "Till-shop one write", "revision=1", '"changed"'),
    Row("POST /actors", query="topic=topic-shop", body='"changed"', statuses=(200, 202)),  # lab's own topic
    Row("PUT /actors", body='{"code": {"tenant": "shop"}}'),
    Row("/yr/v1/actors/dead-letters(/retry)?", query="system=Till-shop&all"),
    Row(f"{FUNCTIONS}/reserve-instance", body='{"funcName": "$urn"}'),
    Row(f"{FUNCTIONS}/async-results/*", "$request"),
    Row(f"{FUNCTIONS}/*(/aliases(/*)?|/rollback|/versions|/invocations|/sessions/*(/interrupt)?)?", "$urn"),
    Row(f"{FUNCTIONS}/*/session-contexts(/*(/events|/fork|/turns(/*)?)?)?", "$urn"),
    Row("/invocations/*/*/*/", "shop demo singleshop"),
    Row(f"POST ({FUNCTIONS}|{JOBS}/?|/app/v1/posix/instance/create|{SANDBOXES}/sandboxes)", query="tenant=shop"),
    Row(f"{JOBS}/*(/stop|/logs?|/logs/tail)?|/app/v1/(delete|getappinfo|posix/kill)/*", "job-shop"),
    Row("(GET|DELETE) /api/packages/*/*", "$protocol $digest"),
    Row("PUT /api/packages/*/*", "$protocol $digest", "tenant=shop"),
    Row(f"{SANDBOXES}/sandboxes/*/commands(/*/input|/*/output)?", "$sandbox", body='{"argv": ["true"]}'),
    Row(f"DELETE {SANDBOXES}/sandboxes/*/handles/*", "$sandbox", statuses=EMPTY),  # as for a sandbox that is gone
    Row(f"{SANDBOXES}/sandboxes/*(/handles/*|/invoke|/pause|/resume|/snapshots)?|{SANDBOXES}/snapshots/*", "$sandbox"),
    Row(f"{SANDBOXES}/sandboxes/*/(network|reload)", "$sandbox", statuses=(400,)),  # not offered
    Row("/direct/*/(download|invoke|ports/*/*|upload|upload/commit|upload/status)", "$sandbox"),
    Row("/terminal/ws", query="instance=$sandbox"),
    Row("(/frontend/v1|/serverless/v1/posix)/instance/kill", body='{"instanceID": "$instance"}'),
    Row("POST /yr/v1/applications/*/releases|/yr/v1/applications/*/(secrets|attempts)", "app-shop", "tenant=shop"),
    Row("/yr/v1/applications/*/commands(/*/input)?", "app-shop $instance", body='{"argv": ["true"]}'),
    Row("/yr/v1/applications/*(/releases|/rollback|/relocate)?", "app-shop", "delete_data"),
    Row("/yr/v1/triggers/*(/dead-letters)?", "orders", "application=app-shop&through=1"),
    Row("/yr/v1/(logs|why|worker)/*", "$instance"),
    Row("/yr/v1/output/*", "$job"),
    Row("/yr/v1/streams(/subscriptions)?", query="name=durable-shop&subscription=reader"),
    Row("/serverless/v1/stream/subscribe", query="tenant=shop"),
    Row(f"GET {TASKS}/functions", query="project=project-shop&name=order"),
    Row(
        f"{TASKS}/functions(/check)?",
        body='{"function": {"project": "p", "name": "f", "environment": {"tenant": "shop"}}}',
    ),
    Row(f"{TASKS}(/functions/pause|/functions/resume|/send-or-start|/values)?", query="queue=$queue", body=QUEUE),
    Row(f"{TASKS}/(move|wait)", body='{"ids": ["$task"]}'),
    Row(f"{TASKS}/projects", query="name=project-shop", body='{"name": "project-shop", "retention": 999}'),
    Row(f"{TASKS}/schedules(/pause|/resume|/run)?", query="project=app-shop&name=nightly"),
    Row(f"{TASKS}/*(/items|/log|/reply|/retry|/steps?|/stream|/undo)?", "$task"),
    Row(f"{TASKS}/*/(cancel|events|next-event|pause|resume)", "$open_task", "name=paid", '{"name": "paid"}'),
    # These show the cluster or the caller.
    Row("/yr/v1/(dashboard|endpoint|nodes|openapi.json|pools/offers|slots|usage|whoami)|/api/version", statuses=EMPTY),
    Row("/global-scheduler/(masterinfo|queryagentcount|queryagents|resources)|/[a-z-]+/healthy", statuses=EMPTY),
    Row("/health(/live|/ready)?|/serverless/v1/(capabilities|componentshealth)", statuses=EMPTY),
    Row("/api/v1/(components|logical-resources)(/summary|/*)?", "first", statuses=(200, 404)),
    # These need traces or containers. test/traces_test.go and test/containers have nodes with those.
    Row(f"/yr/v1/traces(/*)?|{SANDBOXES}/commands/watch", statuses=(200, 400, 404, 501)),
    # These handle the caller's own credentials.
    Row("/iam-server/v1/token/(abandon|auth)|/yr/v1/(dashboard/links|session|pools/join)", statuses=()),
]


def requests(document, things):
    """Returns the request for each route of an OpenAPI document, with the statuses that it may get."""
    protocol, digest = things["package"].split("/")
    found = {}
    for path, methods in document["paths"].items():
        for method, operation in methods.items():
            is_for_tenants = "developer" in operation["x-yr-roles"]  # TestEveryRouteWithEveryRole checks the roles
            row = row_of(method.upper(), path) if is_for_tenants else Row("", statuses=(403,))
            target = path
            for value in [*row.wildcards.split(), "1", "1", "1"]:
                target = re.sub(r"\{\w+\}", value, target, count=1)
            filled = [
                Template(text).substitute(things, protocol=protocol, digest=digest)
                for text in (f"{target}?{row.query}", row.body)
            ]
            json.loads(filled[1])
            is_report = path in (f"{TASKS}/news", f"{TASKS}/pulse")  # a worker may send it, with its attempt's key
            if row.statuses and not is_report:
                found[(method.upper(), *filled)] = row.statuses
    return found


def row_of(method, path):
    general = re.sub(r"\{\w+\}", "*", path)
    for row in ROUTES:
        if any(re.fullmatch(row.routes.replace("*", r"\*"), text) for text in (general, f"{method} {general}")):
            return row
    raise AssertionError(f"{method} {path} has no row in {__file__}")


FOREIGN = "raised .*does not belong to tenant lab"

# The frames that name a thing, and a pattern for the outcome of each attempt in programs/visitor.py that sends them.
# Where an attempt returns nothing, the owner's check shows that it had no effect.
FRAMES = {
    "Get Retain Release": {"get": FOREIGN, "get a large object": FOREIGN, "get in a worker": FOREIGN},
    "CallType Define PutType": {"pass to a function": FOREIGN, "use its own": "returned 7$"},
    "Create": {"pass to a class": FOREIGN},
    "Locate": {"locate": "returned .*size=None"},
    "Bind": {"call a method": FOREIGN},
    "Kill": {"kill": FOREIGN},
    "Cancel": {"cancel": "returned None"},
    "Lookup": {"look up": "raised .*keeper-shop"},
    "GroupAsk": {"remove a group": "returned None"},
    "ActorCall": {"call an actor": "raised .*tenant lab"},
    "KeyGetType": {"read a key": "raised .*not found"},
    "KeyAskType": {"list keys": r"returned \[\]"},
    "KeySetType KeyNamesType": {"replace a key": r"returned \[\]"},
    "StreamOpen StreamAsk": {"send to a stream": "returned 0"},
}

# Why the other frames have no attempt.
OTHER_FRAMES = {
    "they open a connection, which gives it its tenant": "Hello Devices",
    "agent/records puts the session's tenant before each key": "RecordAsk",
    "they concern only the session and what it was given": """
        Goodbye Ping Pong ResultType Blocked Unblocked Yield Taken AwaitFree Lease Return Map Announced Evicted Read
        Write Measure Spans StreamSend StreamWait StreamReceive StreamAck StreamClose""",
    "only a node sends them": """
        Welcome Reject TaskType ObjectType Freed Recall Yielded Credit Found Done Instance Shutdown Located Leased
        Reclaim Mapped Evict ReadDone GroupAnswer RecordAnswer KeyValuesType KeyDoneType KeyAnswerType KeyHomeAsk
        KeyHomeAnswer KeyCopy KeyCopied KeyStopped KeyStale KeyForgotten KeyKept KeyDrop Greet Hire Hired Dismiss Gone
        Relay Borrow Lent Forget JobEnd JobEnded Kept Wanted Resumed Reunited JobKept Reserve Reserved Unreserve
        HandOver HandedOver Heirs StreamMove Demand KeyLease KeyRestore StreamDone StreamGrant StreamElements StreamLost
        StreamBlocks StreamPart KeyHolder ActorReply""",
}
