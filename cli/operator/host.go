package operator

// An ActorHost becomes a Deployment, a Service for its ports, and a HorizontalPodAutoscaler.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"yr/pkg/kube"
)

// Spawn's defaults.
const (
	defaultProxyPort   = 9001
	defaultProgramPort = 8090
	defaultCPUPercent  = 700 // of the request
)

// volumePrefix keeps the names of an ActorHost's volumes apart from the chart's, such as data and tmp.
const volumePrefix = "spec-"

func (t *translation) actorHost() {
	host, name, system := t.spec.at("host"), t.metadata.Name, t.system()
	if take[bool](host, "embedded") {
		host.fail("embedded", "is true, but a program that contains Spawn's proxy cannot use yr; use an SDK that has a sidecar")
	}
	take[string](host, "sdk") // all SDKs get the same variables
	host.ignore("task actors run in the host's own pods", "taskActors")
	host.ignore("yr does not enforce Spawn's access lists and authentication", "configuration")

	deployment := t.templates.Host
	nested(deployment, "selector", "matchLabels")["app"] = name
	maps.Copy(nested(deployment, "template", "metadata", "labels"),
		kube.Object{"app": name, "actor-system": system, ownerLabel: t.metadata.UID})
	pod := nested(deployment, "template", "spec")
	node, program := first(pod, "initContainers"), first(pod, "containers")
	t.setPod(pod, host)
	t.setPorts(node, program)
	t.setLogLevel(node)
	setProgram(program, host, system)

	replicas, autoscaler := t.scaling(program["name"])
	deployment["replicas"] = replicas
	t.objects = append(t.objects, object{kind: deployments, name: name, spec: deployment, autoscaled: autoscaler != nil})
	if ports := take[[]kube.Object](host, "ports"); len(ports) > 0 {
		program["ports"] = ports
		service := kube.Object{"selector": nested(deployment, "selector", "matchLabels"), "ports": servicePorts(ports)}
		t.objects = append(t.objects, object{kind: services, name: name, spec: service})
	}
	if autoscaler != nil {
		t.objects = append(t.objects, object{kind: autoscalers, name: name, spec: autoscaler})
	}
}

func (t *translation) setPod(pod kube.Object, host fields) {
	topology := t.spec.at("topology")
	pod["nodeSelector"] = take[kube.Object](topology, "nodeSelector")
	pod["tolerations"] = take[[]kube.Object](topology, "tolerations")
	// Spawn's operator, its schema and its manual each have the affinity in another place.
	places := []fields{topology, t.spec, host}
	if i := slices.IndexFunc(places, func(f fields) bool { return f.has("affinity") }); i >= 0 {
		pod["affinity"] = take[kube.Object](places[i], "affinity")
	}
	for _, key := range []string{"pullSecretRef", "pullSecretsRef"} { // the operator's spelling, and the schema's
		if secret := take[string](host, key); secret != "" {
			override(pod, "imagePullSecrets", "name", kube.Object{"name": secret})
		}
	}
	override(pod, "volumes", "name", takeVolumes(t.spec, "volumes")...)

	const grace = "terminationGracePeriodSeconds"
	needed, _ := pod[grace].(float64)
	if seconds := take[*int](t.spec, grace); seconds != nil && *seconds < int(needed) {
		t.spec.report(grace, fmt.Sprintf("a pod needs %.0f s to hand its actors over", needed))
	} else if seconds != nil {
		pod[grace] = *seconds
	}
}

// takeVolumes takes a list of volumes or of their mounts.
func takeVolumes(f fields, key string) []kube.Object {
	list := take[[]kube.Object](f, key)
	for _, item := range list {
		name, ok := item["name"].(string)
		if !ok {
			f.fail(key, "has an entry without a name")
			return nil
		}
		item["name"] = volumePrefix + name
	}
	return list
}

// setPorts tells the node and the program where each of them listens.
func (t *translation) setPorts(node, program kube.Object) {
	proxy, own := t.port("sidecar-http-port", defaultProxyPort), t.port("app-port", defaultProgramPort)
	setSetting(node, "values.actors.ports", proxy+":"+own)
	override(program, "env", "name", variable("PROXY_HTTP_PORT", proxy), variable("SPAWN_PROXY_PORT", proxy),
		variable("USER_FUNCTION_PORT", own), variable("SERVER_PORT", own))
	t.annotations.ignore("the node and the program reach each other at 127.0.0.1",
		annotationPrefix+"app-host", annotationPrefix+"sidecar-address")
	t.annotations.ignore("the sidecar is a node with the chart's image",
		annotationPrefix+"sidecar-image-tag", annotationPrefix+"sidecar-init-container-image-tag")
}

func (t *translation) port(annotation string, standard int) string {
	key := annotationPrefix + annotation
	text := cmp.Or(take[string](t.annotations, key), strconv.Itoa(standard))
	if port, err := strconv.ParseUint(text, 10, 16); err != nil || port == 0 {
		t.annotations.fail(key, "must be a port from 1 to 65535")
	}
	return text
}

func (t *translation) setLogLevel(node kube.Object) {
	const key = annotationPrefix + "sidecar-logger-level"
	switch level := strings.TrimSuffix(strings.ToUpper(take[string](t.annotations, key)), "ING"); level {
	case "":
	case "DEBUG", "INFO", "WARN", "ERROR":
		setSetting(node, "values.log_level", level)
	default:
		t.annotations.report(key, "yr's levels are debug, info, warning and error")
	}
}

// setSetting replaces a setting in the arguments of a node, which refuses to get a key twice.
func setSetting(node kube.Object, key, value string) {
	args, _ := node["args"].([]any)
	prefix := "--set=" + key + "="
	args = slices.DeleteFunc(args, func(arg any) bool {
		return strings.HasPrefix(strings.ReplaceAll(fmt.Sprint(arg), " ", ""), prefix)
	})
	node["args"] = append(args, prefix+strconv.Quote(value))
}

func setProgram(program kube.Object, host fields, system string) {
	program["image"] = host.require("image")
	program["command"] = take[[]string](host, "command")
	program["resources"] = kube.Object{"requests": kube.Object{"cpu": "100m", "memory": "80Mi"}}
	if host.has("resources") {
		program["resources"] = take[kube.Object](host, "resources")
	}
	override(program, "env", "name", variable("PROXY_ACTOR_SYSTEM_NAME", system), variable("SPAWN_ACTOR_SYSTEM", system),
		podVariable("NAMESPACE", "metadata.namespace"), podVariable("POD_NAMESPACE", "metadata.namespace"),
		podVariable("POD_NAME", "metadata.name"), podVariable("POD_IP", "status.podIP"))
	override(program, "env", "name", take[[]kube.Object](host, "env")...)
	override(program, "volumeMounts", "mountPath", takeVolumes(host, "volumeMounts")...)
}

func variable(name, value string) kube.Object { return kube.Object{"name": name, "value": value} }

func podVariable(name, path string) kube.Object {
	return kube.Object{"name": name, "valueFrom": kube.Object{"fieldRef": kube.Object{"fieldPath": path}}}
}

func servicePorts(containerPorts []kube.Object) (ports []kube.Object) {
	for i, port := range containerPorts {
		name, _ := port["name"].(string)
		protocol, _ := port["protocol"].(string)
		ports = append(ports, kube.Object{
			"name": cmp.Or(name, fmt.Sprint("port-", i)), "port": port["containerPort"], "protocol": cmp.Or(protocol, "TCP"),
		})
	}
	return ports
}

// scaling returns the number of pods to begin with, and the spec of their autoscaler if they have one.
// The autoscaler measures only the program's container, because the node's need not have requests.
func (t *translation) scaling(container any) (replicas int, autoscaler kube.Object) {
	replicas = 1
	if given := take[*int](t.spec, "replicas"); given != nil {
		replicas = *given
	}
	wanted := t.spec.at("autoscaler")
	if len(wanted.unread) == 0 {
		return replicas, nil
	}
	least := cmp.Or(take[int](wanted, "min"), 1)
	if !wanted.has("max") {
		t.spec.ignore("it has no max, so the number of pods stays at its min or at spec.replicas", "autoscaler")
		return max(replicas, least), nil
	}
	most := take[int](wanted, "max")
	if most < least {
		wanted.fail("max", "must be at least %d", least)
	}
	autoscaler = kube.Object{
		"scaleTargetRef": kube.Object{"apiVersion": deployments.apiVersion, "kind": deployments.name, "name": t.metadata.Name},
		"minReplicas":    least,
		"maxReplicas":    most,
	}
	measure := func(name string, percent int) {
		target := kube.Object{"type": "Utilization", "averageUtilization": percent}
		source := kube.Object{"name": name, "container": container, "target": target}
		add(autoscaler, "metrics", kube.Object{"type": "ContainerResource", "containerResource": source})
	}
	measure("cpu", cmp.Or(take[int](wanted, "averageCpuUtilizationPercentage"), defaultCPUPercent))
	if percent := take[int](wanted, "averageMemoryUtilizationValue"); percent != 0 {
		measure("memory", percent)
	}
	return min(max(replicas, least), most), autoscaler
}
