package operator

// Translates a resource into what should exist for it. Nothing here, in host.go or in activator.go does I/O.

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"yr/pkg/kube"
)

const (
	apiVersion       = "spawn-eigr.io/v1"
	annotationPrefix = "spawn-eigr.io/"
	defaultSystem    = "spawn-system"
	// ownerLabel is on all that is made for a resource, including pods. Its value is the resource's UID.
	ownerLabel = "yr.owner"
)

// kind is a kind of Kubernetes object.
type kind struct{ apiVersion, name string }

var (
	actorSystems = kind{apiVersion, "ActorSystem"}
	actorHosts   = kind{apiVersion, "ActorHost"}
	activators   = kind{apiVersion, "Activator"}
	deployments  = kind{"apps/v1", "Deployment"}
	services     = kind{"v1", "Service"}
	autoscalers  = kind{"autoscaling/v2", "HorizontalPodAutoscaler"}
	cronJobs     = kind{"batch/v1", "CronJob"}
	pods         = kind{"v1", "Pod"}
	secrets      = kind{"v1", "Secret"}
)

// Templates are the parts of objects that the chart renders from its values. The operator fills them in.
type Templates struct {
	Host kube.Object `json:"host"` // the spec of a Deployment, as for an entry of spawnHosts
	Call kube.Object `json:"call"` // a pod template with one container, whose arguments begin `yr actors call`
}

// resource is an ActorSystem, an ActorHost or an Activator.
type resource struct {
	Metadata kube.Metadata
	Spec     kube.Object
	Status   status
}

// plan is what should exist for a resource.
type plan struct {
	findings
	objects  []object
	triggers []trigger
}

// object is a Kubernetes object that a resource owns.
type object struct {
	kind kind
	name string
	spec kube.Object
	// autoscaled is true of a Deployment whose spec.replicas counts only when it is created.
	autoscaled bool
}

// translation is the state of translating one resource.
type translation struct {
	plan
	templates   Templates // a copy, which the translation changes
	metadata    kube.Metadata
	spec        fields
	annotations fields // Spawn's annotations, with their prefix
}

func translate(k kind, r *resource, templates Templates) plan {
	t := &translation{templates: clone(templates), metadata: r.Metadata}
	t.spec = fields{"spec", clone(r.Spec), &t.findings}
	t.annotations = fields{"metadata.annotations", kube.Object{}, &t.findings}
	for key, value := range r.Metadata.Annotations {
		if strings.HasPrefix(key, annotationPrefix) {
			t.annotations.unread[key] = value
		}
	}
	switch k {
	case actorSystems:
		t.actorSystem()
	case actorHosts:
		t.actorHost()
	case activators:
		t.activator()
	}
	if t.err != nil { // the fields after the error may not have been read
		return plan{findings: findings{err: t.err}}
	}
	t.annotations.ignoreRest()
	t.spec.ignoreRest()
	return t.plan
}

// actorSystem makes nothing, because a system begins when a program registers it.
func (t *translation) actorSystem() {
	t.spec.ignore("states are stored on yr's masters; states in Spawn's database must be imported", "statestore")
	t.spec.ignore("the nodes connect as the chart configures them, and need no NATS", "cluster")
}

func (t *translation) system() string {
	return cmp.Or(take[string](t.annotations, annotationPrefix+"actor-system"), defaultSystem)
}

// shorten returns a name of at most limit bytes. Different names stay different.
func shorten(name string, limit int) string {
	if len(name) <= limit {
		return name
	}
	return strings.TrimRight(name[:limit-9], ".") + "-" + digest(name)[:8]
}

func digest(value any) string {
	encoded, _ := json.Marshal(value) // it consists of texts, numbers and decoded JSON
	return fmt.Sprintf("%x", sha256.Sum256(encoded))
}

func clone[T any](value T) (copied T) {
	encoded, _ := json.Marshal(value) // it was decoded from JSON
	_ = json.Unmarshal(encoded, &copied)
	return copied
}

// nested returns the object at a path of a template, and creates it if it is absent.
func nested(o kube.Object, path ...string) kube.Object {
	for _, key := range path {
		if _, ok := o[key].(kube.Object); !ok {
			o[key] = kube.Object{}
		}
		o = o[key].(kube.Object)
	}
	return o
}

// first returns the first object of a list in a template, or an empty object.
func first(o kube.Object, key string) kube.Object {
	if list, _ := o[key].([]any); len(list) > 0 {
		if item, ok := list[0].(kube.Object); ok {
			return item
		}
	}
	return kube.Object{}
}

// add appends to a list in a template.
func add(o kube.Object, key string, items ...any) {
	list, _ := o[key].([]any)
	o[key] = append(list, items...)
}

// override appends objects to a list in a template, and removes earlier objects that have the same value of the field id.
func override(o kube.Object, key, id string, items ...kube.Object) {
	for _, item := range items {
		list, _ := o[key].([]any)
		o[key] = append(slices.DeleteFunc(list, func(earlier any) bool {
			fields, _ := earlier.(kube.Object)
			return fmt.Sprint(fields[id]) == fmt.Sprint(item[id])
		}), item)
	}
}
