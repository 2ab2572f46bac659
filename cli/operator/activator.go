package operator

// An Activator becomes triggers if it reads a broker, and CronJobs if it has schedules.

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"yr/pkg/kube"
	"yr/workloads/appspec"
)

const (
	maxCronJobName = 52
	// callSeconds is how long a CronJob's run may try to store its calls.
	callSeconds = 600
)

// trigger is a trigger that an Activator wants.
type trigger struct {
	appspec.Trigger
	secret string // the name of a Secret with the keys username and password; may be empty
}

func (t *translation) activator() {
	activator, system := t.spec.at("activator"), t.system()
	activator.ignore("actors are called inside the cluster, without NATS", "externalConnectorRef")
	switch kind := strings.ToLower(activator.require("type")); kind {
	case "cron":
		t.schedules(t.spec.at("bindings"), system)
	case "amqp", "kafka":
		activator.ignore("the masters read the broker, so an Activator has no pods", "kind", "replicas")
		t.consumers(kind, activator.at("settings"), system)
	default:
		activator.fail("type", "must be AMQP, Kafka or Cron. yr has no gRPC or HTTP activator; its HTTP API calls actors")
	}
}

// schedules makes a CronJob for each source. Its pod has a container for each sink that is bound to the source.
func (t *translation) schedules(bindings fields, system string) {
	sources := bindings.each("sources")
	var names []string
	for _, source := range sources {
		names = append(names, uniqueName(source, names))
	}
	containers := map[string][]kube.Object{}
	for i, sink := range bindings.each("sinks") {
		container := t.callContainer(fmt.Sprint("sink-", i), sink, system)
		for _, binding := range sink.each("binding") {
			name := binding.require("name")
			if !slices.Contains(names, name) {
				binding.fail("name", "is %q, which is not the name of a source", name)
			}
			containers[name] = append(containers[name], container)
		}
	}
	for i, source := range sources {
		if len(containers[names[i]]) == 0 {
			source.ignore("no sink is bound to this source", "expr")
			continue
		}
		pod := clone(t.templates.Call)
		nested(pod, "metadata", "labels")[ownerLabel] = t.metadata.UID
		nested(pod, "spec")["containers"] = containers[names[i]]
		job := kube.Object{"template": pod, "activeDeadlineSeconds": callSeconds}
		spec := kube.Object{"schedule": source.require("expr"), "jobTemplate": kube.Object{"spec": job}}
		name := shorten(t.metadata.Name+"-"+names[i], maxCronJobName)
		t.objects = append(t.objects, object{kind: cronJobs, name: name, spec: spec})
	}
}

// callContainer stores a message for the sink's actor. The key makes a restarted container's call take effect once.
func (t *translation) callContainer(name string, sink fields, system string) kube.Object {
	take[string](sink, "name") // nothing refers to it
	actor := cmp.Or(take[string](sink, "system"), system) + "/" + sink.require("actor")
	literal := strings.NewReplacer("$", "$$").Replace // Kubernetes would expand $(YR_TOKEN)
	container := clone(first(nested(t.templates.Call, "spec"), "containers"))
	container["name"] = name
	override(container, "env", "name", podVariable("JOB_NAME", "metadata.labels['batch.kubernetes.io/job-name']"))
	add(container, "args", "--stored", "--key=$(JOB_NAME)-"+name, "--", literal(actor), literal(sink.require("action")))
	return container
}

// consumers makes a trigger for each binding.
func (t *translation) consumers(kind string, settings fields, system string) {
	common := trigger{secret: take[string](settings, "credentialsSecretRef")}
	common.Source, common.Decode = broker(kind, settings), appspec.DecodeCloudEvent
	var names []string
	for _, binding := range t.spec.each("bindings") {
		name, wanted := uniqueName(binding, names), common
		names = append(names, name)
		if wanted.Name = triggerName(t.metadata.Name, name); appspec.CheckTriggerName(wanted.Name) != nil {
			binding.fail("name", "may have only letters, digits and _.-")
		}
		if kind == "kafka" {
			wanted.Topic = binding.at("source").require("topic")
		} else {
			wanted.Queue = binding.at("source").require("queue")
		}
		for _, sink := range binding.each("sinks") {
			take[string](sink, "name") // nothing refers to it
			wanted.Sinks = append(wanted.Sinks, actorSink(sink.at("to").at("actor"), system))
		}
		t.triggers = append(t.triggers, wanted)
	}
}

// broker returns what all bindings of an Activator share. The settings tls and sasl are not Spawn's.
func broker(kind string, settings fields) appspec.Source {
	host, port, tls := settings.require("host"), take[int](settings, "port"), take[bool](settings, "tls")
	address := func(standard int) string { return net.JoinHostPort(host, strconv.Itoa(cmp.Or(port, standard))) }
	switch {
	case kind == "kafka":
		return appspec.Source{Kafka: address(9092), TLS: tls, SASL: take[string](settings, "sasl")}
	case tls:
		return appspec.Source{RabbitMQ: "amqps://" + address(5671), Prefetch: prefetch(settings)}
	}
	return appspec.Source{RabbitMQ: "amqp://" + address(5672), Prefetch: prefetch(settings)}
}

// prefetch returns how many messages may be unacknowledged, or 0 for the default.
func prefetch(settings fields) int {
	backpressure := settings.at("backpressure")
	if !backpressure.has("prefetchCount") && backpressure.has("maxDemand") && settings.has("processorConcurrency") {
		return take[int](backpressure, "maxDemand") * take[int](settings, "processorConcurrency")
	}
	const reason = "only backpressure.prefetchCount limits the flow"
	settings.ignore(reason, "processorConcurrency", "producerConcurrency")
	backpressure.ignore(reason, "maxDemand")
	return take[int](backpressure, "prefetchCount")
}

func actorSink(actor fields, system string) appspec.Sink {
	take[string](actor, "type") // the program registers each actor's kind
	id := actor.at("actorId")
	sink := appspec.Sink{System: cmp.Or(take[string](id, "system"), system), Method: actor.require("action")}
	id.ignore(fmt.Sprintf("a message cannot choose its system, so all go to %q", sink.System), "systemFrom")
	parent, name := take[string](id, "parent"), take[string](id, "name")
	switch {
	case id.has("nameFrom") && parent == "":
		id.fail("parent", "is missing; nameFrom needs the actor's type")
	case id.has("nameFrom") && name != "":
		id.fail("name", "and nameFrom exclude each other")
	case id.has("nameFrom"):
		sink.Actor, sink.NameHeader = parent, nameHeader(id.at("nameFrom"))
	case parent != "":
		sink.Actor, sink.Name = parent, name
	case name != "":
		sink.Actor = name
	default:
		id.fail("name", "is missing")
	}
	return sink
}

// nameHeader returns the header that has the actor's name. It refuses what it cannot express, because to ignore that
// would change the states of other actors.
func nameHeader(from fields) string {
	strategy := from.at("strategy")
	for _, f := range []fields{from, strategy} {
		if kind := take[string](f, "type"); kind != "" && kind != "metadata" {
			f.fail("type", "must be metadata")
		}
		for _, key := range []string{"prefixWith", "suffixWith"} {
			if f.has(key) {
				f.fail(key, "is not supported; send the actor's whole name in the header")
			}
		}
	}
	return strategy.require("value")
}

// uniqueName takes the name of a source or a binding.
func uniqueName(f fields, earlier []string) string {
	name := f.require("name")
	if slices.Contains(earlier, name) {
		f.fail("name", "is %q, as is that of an earlier entry", name)
	}
	return name
}
