"""Spawn's resources under the chart's operator. The tests share a release, and run in their order."""

import json
import os

import pytest
import yaml
from brokers import PASSWORD, TOOLS, USER, RabbitMQ
from kube import API_SERVER, NODE, ROOT, Release, add_volumes, run, until

pytestmark = pytest.mark.skipif("YR_KUBERNETES_LOGS" not in os.environ, reason="type `make test-kubernetes`")

SYSTEM = """
kind: ActorSystem
metadata: {name: counters}
spec:
  statestore: {type: Postgres, credentialsSecretRef: database, pool: {size: "4"}}
"""

HOST = f"""
kind: ActorHost
metadata:
  name: counter
  annotations:
    spawn-eigr.io/actor-system: counters
    spawn-eigr.io/sidecar-http-port: "9005"
    spawn-eigr.io/sidecar-logger-level: debug
    spawn-eigr.io/sidecar-pubsub-adapter: nats
spec:
  autoscaler: {{max: 2}}
  volumes: [{{name: data, hostPath: {{path: {ROOT}/build/spawn-counter}}}}]
  host:
    image: localhost/yr:test
    command: [/srv/counter]
    ports: [{{containerPort: 8090}}]
    volumeMounts: [{{name: data, mountPath: /srv/counter}}]
"""

CRON = """
kind: Activator
metadata: {name: clock}
spec:
  activator: {type: Cron}
  bindings:
    sources: [{name: rare, expr: "0 0 29 2 *"}]
    sinks: [{name: count, system: counters, actor: x, action: save, binding: [{name: rare}]}]
"""

QUEUE = f"""
kind: Activator
metadata:
  name: orders
  annotations: {{spawn-eigr.io/actor-system: counters}}
spec:
  activator:
    type: AMQP
    replicas: 2
    settings: {{host: {NODE}, credentialsSecretRef: broker}}
  bindings:
    - name: paid
      source: {{queue: paid}}
      sinks:
        - name: count
          to:
            actor:
              type: unnamed
              action: save
              actorId:
                parent: counter
                nameFrom: {{type: metadata, strategy: {{value: app_id}}}}
"""

# A CloudEvent in protobuf with only an ID and proto_data, which is an Any with a google.protobuf.Empty.
EVENT = b"\n\x011B\x2b\n\x29type.googleapis.com/google.protobuf.Empty"


def apply(text, *options):
    run("kubectl", "apply", "-f", "-", *options, stdin=f"apiVersion: spawn-eigr.io/v1{text}")


def get(*what):
    return json.loads(run("kubectl", "get", "-o", "json", *what))


def status(resource, reason):
    """Waits until the resource's newest spec has this reason, and returns the message and the ignored fields."""
    seen = {}

    def reached():
        seen.update(get(resource))
        current = seen["status"].get("observedGeneration") == seen["metadata"]["generation"]
        return current and seen["status"]["conditions"][0]["reason"] == reason

    try:
        until(f"{resource} is {reason}", reached, 120)
    finally:
        print(yaml.safe_dump(seen.get("status")))
    return seen["status"]["conditions"][0]["message"], [entry["field"] for entry in seen["status"].get("ignored", [])]


def made():
    """Everything that the operator has made, apart from triggers."""
    return set(run("kubectl", "get", "deploy,service,hpa,cronjob", "-l", "yr.owner", "-o", "name").split())


def count(release, actor):
    """Adds one to a counter, and returns the sum."""
    call = ("yr", "actors", "call", f"counters/{actor}", "save", "--parent", "counter")
    return int(json.loads(release.exec("op-master-0", *call))["value"])


def saved(release, actor):
    history = release.exec("op-master-0", "yr", "actors", "history", f"counters/{actor}", "-o", "json")
    return max((int(revision["state"]["value"]) for revision in json.loads(history)["items"]), default=0)


@pytest.fixture(scope="module")
def release():
    run("kubectl", "label", "namespace", "default", "pod-security.kubernetes.io/enforce-")  # for the host path
    add_volumes(1)
    release = Release("op")
    values = {"masters": {"replicas": 1}, "agents": {"replicas": 0}, "shutdownDelaySeconds": 0, "env": API_SERVER}
    try:
        release.helm("install", values, {"spawnOperator": {"enabled": True}})
        yield release
    finally:
        run("kubectl", "delete", "spawn", "--all")
        release.uninstall()


def test_a_host_serves_and_its_status_names_what_has_no_effect(release):
    apply(SYSTEM)
    apply(HOST)
    assert status("actorhost/counter", "Ready")[1] == ["metadata.annotations.spawn-eigr.io/sidecar-pubsub-adapter"]
    assert status("actorsystem/counters", "Ready")[1] == ["spec.statestore"]
    assert count(release, "x") == 1
    assert made() == {"deployment.apps/counter", "service/counter", "horizontalpodautoscaler.autoscaling/counter"}
    until("the Service has the pod", lambda: get("endpoints/counter").get("subsets"))


def test_a_mistake_is_reported_and_leaves_the_pods_alone(release):
    before = get("deployment/counter")["metadata"]["generation"]
    apply(HOST.replace("{max: 2}", "{max: two}"))
    assert status("actorhost/counter", "Invalid")[0] == "spec.autoscaler.max must be a whole number"
    apply(HOST.replace("mountPath", "mountPlace"))
    assert "mountP" in status("actorhost/counter", "Refused")[0]
    apply(HOST)
    status("actorhost/counter", "Ready")
    assert get("deployment/counter")["metadata"]["generation"] == before


def test_a_host_does_not_take_over_an_object_of_its_name(release):
    apply("\nkind: ActorHost\nmetadata: {name: yr-spawn-operator}\nspec: {host: {image: localhost/yr:test}}")
    assert "does not belong to this ActorHost" in status("actorhost/yr-spawn-operator", "Refused")[0]
    run("kubectl", "delete", "actorhost/yr-spawn-operator")


def test_a_resource_in_another_namespace_says_that_nothing_runs_it(release):
    apply(HOST, "-n", "kube-public")
    assert get("actorhost/counter", "-n", "kube-public")["status"]["conditions"][0]["reason"] == "NoOperator"
    run("kubectl", "delete", "actorhost/counter", "-n", "kube-public")


def test_a_schedule_calls_its_actor(release):
    apply(CRON)
    status("activator/clock", "Ready")
    run("kubectl", "create", "job", "now", "--from=cronjob/clock-rare")
    until("the call has arrived", lambda: saved(release, "x") == 2, 120)


def test_a_queue_feeds_actors_once_its_password_is_right(release, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(TOOLS / "broker-clients")
    import pika

    def triggers():
        return json.loads(release.exec("op-master-0", "yr", "triggers", "list", "-o", "json"))["items"]

    with RabbitMQ(tmp_path, NODE, queues=("paid",)):
        run(
            "kubectl",
            "create",
            "secret",
            "generic",
            "broker",
            f"--from-literal=username={USER}",
            "--from-literal=password=wrong",
        )
        apply(QUEUE)
        assert "password" in status("activator/orders", "TriggerFailing")[0]
        run("kubectl", "patch", "secret", "broker", "-p", json.dumps({"stringData": {"password": PASSWORD}}))
        assert status("activator/orders", "Ready")[1] == ["spec.activator.replicas"]

        login = pika.ConnectionParameters(NODE, credentials=pika.PlainCredentials(USER, PASSWORD))
        with pika.BlockingConnection(login) as connection:
            channel = connection.channel()
            for actor in ("y", "y", "x"):
                channel.basic_publish("", "paid", EVENT, pika.BasicProperties(app_id=actor))
        until("y is spawned", lambda: "counters/y" in release.exec("op-master-0", "yr", "actors", "list"), 120)
        until("the messages have arrived", lambda: saved(release, "x") == 3 and saved(release, "y") == 2, 120)

        apply(QUEUE.replace("action: save", "action: 5"))
        status("activator/orders", "Invalid")
        assert len(triggers()) == 1
        run("kubectl", "delete", "activator/orders")
        until("the trigger is gone", lambda: not triggers(), 120)


def test_what_is_removed_from_the_files_is_deleted(release):
    apply(HOST.replace("autoscaler: {max: 2}", "replicas: 1"))
    apply(CRON.replace("rare", "leap"))
    until(
        "the objects follow",
        lambda: made() == {"deployment.apps/counter", "service/counter", "cronjob.batch/clock-leap"},
    )
    run("kubectl", "delete", "spawn", "--all")
    until("nothing is left", lambda: not made())
    assert not release.crashed
