"""Stores what 0.5.0 has added, in a cluster of edition 0.5 with the code in booth.py and stall/, and reads it back.

python market.py FUNCTION [ARGUMENT...]

Data of a released version stays as it is, so nothing here may change; more may follow.
"""

from __future__ import annotations

import json
import os
import ssl
import subprocess
import sys
import urllib.request
import zipfile
from pathlib import Path
from typing import Any

import yr
from yr import actors
from yr._tasks import client as task_api
from yr.datasystem import KVClient

from workloads import TEN_YEARS, cli, folder, until

LOAD = b"pears" * 100_000
DECADE = 10 * 365 * 86400
BOOTH = """
[tool.yr]
name = "booth"
edition = "0.5"
modules = ["booth"]
cpu = 300
memory = 128
lasting = ["book"]
lasting-node = "annex"

[tool.yr.services.ledger]
entry = "booth:ledger"

[tool.yr.services.web]
command = "python3 -m http.server --bind $HOST $PORT"
buffer = false
files = { "/signs" = "book/signs" }

[tool.yr.services.crier]
command = "echo cried ${SHOP_WHEN:-then} > book/crier; exec sleep 86400"
no-port = true
once = true
start-early = true
min-uptime = 1

[tool.yr.schedules.sweep]
command = "echo swept $SHOP_WHEN"
cron = "0 4 29 2 *"
timeout = "30m"
overlap = true

# Schedules of over 4 KiB get a record each.
[tool.yr.schedules.large]
task = "booth:weigh"
args = ["LONG"]
cron = "0 5 29 2 *"
""".replace("LONG", "ab" * 2500)
GROCER = """
[project]
name = "grocer"
dependencies = ["tiny"]

[tool.yr]
cpu = 300
secrets = ["SAFE"]
build = "BUILD"
services.version.entry = "grocer:version"
"""
GROCER_CODE = """import os, tiny
def version(event, context):
    return [tiny.VERSION, os.environ["SAFE"]]
"""
SCARECROW = (  # its ID outlives the drain of its node
    "o = yr.InvokeOptions(name='scarecrow', cpu=300, recover_retry_times=9);"
    "o.custom_extensions = {'lifecycle': 'detached'};"
    "yr.get(yr.instance(type('Scarecrow', (), {'wave': lambda self: 1})).options(o).invoke().wave.invoke())"
)
DIARY = """import os, pathlib
def handler(event, context):
    diary = pathlib.Path.home() / "diary"
    with diary.open("a") as file:
        file.write(os.environ.get("SHOP_WHEN", "then") + " ")
    return diary.read_text()
"""


def shown(*words: str) -> Any:
    return json.loads(cli(*words, "-o", "json"))


def refusal(*words: str) -> str:
    """Run a command that must fail, and return its error."""
    prefix = os.path.dirname(os.environ["YR_MASTER_INFO_PATH"])
    done = subprocess.run(["yr", "--log-dir-prefix", prefix, *words], text=True, capture_output=True, check=False)
    assert done.returncode, words
    return done.stderr


def as_tenant(token: str) -> list[str]:
    return ["--address", "127.0.0.1:22773", "--token", token]


def site() -> list[str]:
    """Return the arguments of a deployment that takes the host farm.test."""
    command = ["--command", "python3 -m http.server --bind $HOST $PORT", "--working-dir", folder({"index.html": ""})]
    return [*command, "--name", "farm/site", "--cpu", "300", "--host", "farm.test"]


def visit(path: str) -> str:
    """Send a request to the service web."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    opener.addheaders = [("Authorization", "Bearer " + cli("token", "create", "--tenant", "default", "--role", "user"))]
    (web,) = (service for service in shown("apps", "show", "booth")["release"]["services"] if service["name"] == "web")
    assert web["url"].startswith("https://"), web
    return opener.open(web["url"].rstrip("/") + path).read().decode()


def offer_wheel(version: str) -> None:
    """Add a version of the package tiny to the folder in which pip looks."""
    with zipfile.ZipFile(Path(os.environ["PIP_FIND_LINKS"], f"tiny-{version}-py3-none-any.whl"), "w") as wheel:
        wheel.writestr("tiny.py", f"VERSION = {version!r}\n")
        wheel.writestr(f"tiny-{version}.dist-info/METADATA", f"Metadata-Version: 2.1\nName: tiny\nVersion: {version}\n")
        wheel.writestr(f"tiny-{version}.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
        wheel.writestr(f"tiny-{version}.dist-info/RECORD", "")


def run(key: str) -> yr.tasks.Run[Any]:
    (found,) = (task for task in yr.tasks.search(project="booth") if task.key == key)
    return yr.tasks.Run(found.id)


def at_annex(program: str, token: str = "") -> None:
    env = {**os.environ, "YR_MASTER_INFO_PATH": "/srv/annex/yr_current_master_info", "YR_TOKEN": token}
    subprocess.check_call([sys.executable, "-c", f"import yr; yr.init(); {program}; yr.finalize()"], env=env)


def write_tenants() -> dict[str, str]:
    """Return the tenants' tokens."""
    tokens = {
        name: cli("token", "create", "--tenant", name, "--role", "developer", "--ttl", "0") for name in ("farm", "mill")
    }
    cli("tenants", "quota", "farm", "max_cpu=3000", "max_stored_mb=70")
    cli("tenants", "suspend", "mill")
    farm, code = as_tenant(tokens["farm"]), folder({"app.py": DIARY})
    cli("deploy", f"{code}/app.py:handler", "--name", "farm/diary", "--cpu", "300", *farm)
    cli("invoke", "farm/diary", *farm)
    cli("job", "submit", "--working-dir", code, "--id", "harvest", *farm, "echo 12 apples")
    cli("deploy", *site(), *farm)
    cli("undeploy", "farm/site", *farm)
    at_annex(SCARECROW, tokens["farm"])
    lending = "import yr; yr.init(yr.Config(tenant_id='farm')); yr.get(yr.invoke(lambda: 1).invoke()); yr.finalize()"
    subprocess.check_call([sys.executable, folder({"lend.py": lending}) + "/lend.py"])
    return tokens


def write_applications() -> None:
    cli("deploy", folder({"pyproject.toml": BOOTH, "booth.py": Path(__file__).with_name("booth.py").read_text()}))
    cli("invoke", "booth/ledger", '{"fill": true}')
    cli("apps", "relocate", "booth", "--to", "market")

    offer_wheel("1.0")
    cli("secrets", "set", "--app", "grocer", "--env-file", folder({"env": "SAFE=1234"}) + "/env")
    cli("deploy", folder({"pyproject.toml": GROCER.replace("BUILD", "true"), "grocer.py": GROCER_CODE}))
    failing = GROCER.replace("BUILD", "echo the shelf has $((2 + 3)) holes; false")
    refusal("deploy", folder({"pyproject.toml": failing, "grocer.py": GROCER_CODE}))


def start(name: str, key: str, *arguments: Any) -> yr.tasks.Run[Any]:
    """Start a task, and wait until it has ended or sleeps."""
    started = yr.tasks.find(name, project="booth").options(key=key).start(*arguments)
    until(lambda: (status := started.status()).attempts and status.state in ("waiting", "succeeded"))
    return started


def write_tasks() -> None:
    """Let a sweep pass over open tasks, which then hold what they need."""
    start("sell", "sell")
    early, late = start("deliver", "early", b"early"), start("deliver", "late", b"late")
    start("inspect", "inspect", early.id)
    early.send("go")
    start("deliver", "deliver", LOAD)
    until(lambda: len(list(yr.tasks.search(project="booth", name="weigh", state="succeeded"))) == 3)
    start("weigh", "swept", b"a")
    cli("tasks", "retain", "booth", "--for", "1s")
    until(lambda: not any(task.key == "swept" for task in yr.tasks.search(project="booth")))
    cli("tasks", "retain", "booth", "--for", TEN_YEARS)
    late.send("go")
    late.result()
    task_api.post("/values", {"queue": int(late.id[4:12], 16), "value": b"no start uses this upload"})


def write_work() -> None:
    actors.tell_stored(actors.ref("booth.Purse", "buyer").pay_twice)
    until(actors.dead_letters)
    yr.create_resource_group([{"CPU": 300, "Memory": 128}], "pitch", detached=True).wait(60)
    subprocess.check_call(["/srv/bin/stall"], env={**os.environ, "YR_UPLOAD_CODE": "0"})  # it is too large to store
    class_path = "/srv/java/yr-api-sdk-1.0.0.jar:/srv/classes"
    subprocess.check_call(["java", "-Dyr.codePath=/srv/classes", "-cp", class_path, "Scales"])


def write_keys() -> None:
    client = KVClient()
    client.init()
    assert [client.increment("visitors", 20, ttl_second=DECADE) for _ in range(2)] == [20, 40]
    program = (
        "import fsspec, os, yr.adapters.fsspec; file = fsspec.filesystem('yr').open('market/unfinished', 'wb');"
        "file.write(bytes(9 << 20)); file.flush(); os._exit(0)"
    )
    subprocess.check_call([sys.executable, "-c", program])


def write() -> None:
    tokens = write_tenants()
    write_applications()
    at_annex(
        "c = yr.create_stream_consumer('bids', yr.SubscriptionConfig('clerk', persistent=True));"
        "p = yr.create_stream_producer('bids', yr.ProducerConfig(extend_config={'replicated': 'true'}));"
        "p.send(b'first bid'); p.close(); c.close()"
    )
    cli("drain", "annex")
    cli("credentials", "revoke", "annex")
    program = "import yr; yr.init(); yr.get_instance('scarecrow').terminate(True); yr.finalize()"
    subprocess.check_call([sys.executable, "-c", program], env={**os.environ, "YR_TOKEN": tokens["farm"]})
    producer = yr.create_stream_producer("bids", yr.ProducerConfig(extend_config={"replicated": "true"}))
    producer.send(b"second bid")
    producer.close()
    cli("credentials", "rotate")
    write_tasks()
    write_work()
    write_keys()
    old_program = "import yr.edition; yr.init(edition='0.4'); yr.edition.notice('strict-tasks'); yr.get(yr.put(1))"
    subprocess.check_call([sys.executable, "-c", old_program])
    until(lambda: "strict-tasks" in json.dumps(shown("edition")))
    yr.kv_write("notes", json.dumps(tokens).encode(), write_mode=yr.WriteMode.WRITE_THROUGH_L2_CACHE)


def read_lasting() -> None:
    """Read what both a data directory and a restored backup have."""
    lasting = [[["pears", 700]], "signs/open.txt", "open since then", "0.5"]
    assert json.loads(cli("invoke", "booth/ledger", "{}")) == lasting
    assert shown("edition")["edition"] == "0.5"
    assert visit("/signs/open.txt") == "open since then"
    assert yr.get(yr.get_instance("stall").Describe.invoke()) == "map[pears:3 plums:-4] 1700000000000000005 [0 255]"


def read_tenants() -> None:
    tokens = json.loads(bytes(yr.kv_read("notes", timeout=60)))
    farm = as_tenant(tokens["farm"])  # a former token of the cluster has signed it
    assert cli("invoke", "farm/diary", *farm) == '"then now "'
    assert cli("job", "logs", "harvest", *farm) == "12 apples"
    assert "suspended" in refusal("token", "whoami", *as_tenant(tokens["mill"]))
    tenant = shown("tenants", "show", "farm")
    assert tenant["quota"] == {"max_cpu": 3000, "max_stored_mb": 70}, tenant
    assert {"jobs", "packages"} <= {one["kind"] for one in tenant["stored"]}, tenant
    newcomer = cli("token", "create", "--tenant", "dairy", "--role", "developer")
    assert "was another tenant's" in refusal("deploy", *site(), *as_tenant(newcomer))
    credentials = shown("credentials")
    assert [one["node"] for one in credentials["items"]] == ["market"] and credentials["rotated"], credentials


def read_keys() -> None:
    from yr.adapters._leases import Lease

    client = KVClient()
    client.init()
    assert client.increment("visitors", 2) == 42
    assert 0 < client.ttl("visitors") < DECADE
    (lease,) = client.list_keys("yr.lease:")
    assert lease.endswith(":market%2Funfinished") and Lease(client, lease).load() == ("writing", ""), lease
    consumer = yr.create_stream_consumer("bids", yr.SubscriptionConfig("clerk", persistent=True))
    assert [element.data for element in consumer.receive(60_000, 2)] == [b"first bid", b"second bid"]


def read(book: str) -> None:
    """Read what every version of Python can. The argument is the lasting folder."""
    read_lasting()
    read_tenants()
    read_keys()
    in_group = yr.ResourceGroupOptions("pitch", bundle_index=0)
    assert yr.get(yr.invoke(lambda: 7).with_options(cpu=300, memory=128, resource_group_options=in_group).invoke()) == 7
    until(lambda: Path(book, "crier").read_text() == "cried now\n")
    offer_wheel("2.0")
    assert json.loads(cli("invoke", "grocer/version")) == ["1.0", "1234"]


def read_java() -> None:
    things = [
        *("TreeMap {pears=700}", "ConcurrentHashMap {pears=700}", "CopyOnWriteArrayList [a, b]", "LinkedList [1, 2]"),
        *("LocalDate 2027-01-04", "Short 7", ""),
    ]
    assert yr.get(yr.get_instance("scales", "market").describe.invoke()).split("; ") == things


def resume() -> None:
    assert run("late").result() == [4, "RIPE", "0.5", "then"]
    results = {"deliver": [len(LOAD), "RIPE", "0.5", "now"], "sell": "order 7 billed then", "inspect": 5}
    for key, result in results.items():
        run(key).send("go")
        assert run(key).result() == result, key
    assert "0 4 29 2 *" in cli("schedules", "list") and "0 5 29 2 *" in cli("schedules", "list")
    cli("schedules", "run", "booth/sweep")
    sweep = yr.tasks.Run[Any](next(iter(yr.tasks.search(project="booth", name="sweep"))).id)
    sweep.result()
    assert "swept now" in sweep.logs()

    actors.dead_letters()[0].retry()
    until(lambda: actors.ref("booth.Purse", "buyer").read() == [{"now": 1}, "0.5"])
    assert actors.ref("booth.Purse", "seller").read() == [{"then": 2}, "0.5"], "both calls have their first keys"


yr.init(edition="0.5")
globals()[sys.argv[1]](*sys.argv[2:])
yr.finalize()
