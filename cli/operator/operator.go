// Package operator runs the ActorSystems, ActorHosts and Activators of eigr's Spawn on a cluster of the Helm chart.
//
// It serves only its own namespace, because the pods that it makes hold the cluster's token. It lists the resources
// every few seconds, translates each into a plan, makes what the plan lacks, and writes the resource's status.
// It sets no finalizers, so a deletion never waits for it: Kubernetes deletes the objects that a resource owns, and
// the operator deletes the triggers whose Activator is gone.
package operator

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"yr/gateway/client"
	"yr/pkg/kube"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	interval       = 2 * time.Second
	requestTimeout = 30 * time.Second
	// digestAnnotation is the digest of the spec that was last applied to an object.
	digestAnnotation = "yr.digest"
)

// ownedKinds are the kinds of objects that each kind of resource may have.
var ownedKinds = map[kind][]kind{
	actorSystems: nil,
	actorHosts:   {deployments, services, autoscalers},
	activators:   {cronJobs},
}

// Operator keeps a namespace as its resources describe it.
type Operator struct {
	Templates Templates
	Connect   func() (*client.Client, error) // returns a new client of the yr cluster; is not called concurrently
	Log       *slog.Logger

	connecting sync.Mutex         // is held during Connect
	attempts   map[string]attempt // by the trigger's name; only the goroutine of Activators uses it
}

// liveObject is a Deployment, a Service, an autoscaler or a CronJob as Kubernetes has it.
type liveObject struct {
	Metadata kube.Metadata
	Spec     struct{ Replicas int }
	Status   struct {
		Conditions []condition

		// These are a Deployment's.
		ObservedGeneration                           int64
		Replicas, UpdatedReplicas, AvailableReplicas int

		// These are a CronJob's.
		Active                               []kube.Object
		LastScheduleTime, LastSuccessfulTime time.Time
	}
}

// owned is what exists for one resource.
type owned struct {
	objects map[objectID]*liveObject
	pods    []kube.Pod
}

type objectID struct {
	kind kind
	name string
}

// Run works until ctx ends. It fails only outside a pod, and otherwise logs errors and tries again.
func (o *Operator) Run(ctx context.Context) error {
	if _, err := list[resource](ctx, actorSystems, ""); errors.Is(err, fs.ErrNotExist) { // there is no service account
		return yr.E("start the operator", yr.InitConnection, "%v; the Helm chart runs it with spawnOperator.enabled=true", err)
	}
	o.attempts = map[string]attempt{}
	var running sync.WaitGroup
	for k := range ownedKinds { // a broker that does not answer must not delay the ActorHosts
		running.Go(func() {
			for ok := true; ok; ok = retry.Sleep(ctx, interval) {
				if err := o.reconcileAll(ctx, k); err != nil && ctx.Err() == nil {
					o.Log.Warn("the resources could not be brought up to date", "kind", k.name, "error", err)
				}
			}
		})
	}
	running.Wait()
	return nil
}

func (o *Operator) reconcileAll(ctx context.Context, k kind) error {
	resources, err := list[resource](ctx, k, "")
	if err != nil {
		return err
	}
	resources = slices.DeleteFunc(resources, func(r resource) bool { return r.Metadata.Deleted != "" })
	existing, err := listOwned(ctx, k, resources)
	if err != nil {
		return err
	}
	o.connecting.Lock()
	cluster, err := o.Connect()
	o.connecting.Unlock()
	if err != nil {
		return err
	}
	defer cluster.Close()

	plans := map[string]plan{}
	for _, r := range resources {
		plans[r.Metadata.Name] = translate(k, &r, o.Templates)
	}
	var failures []error
	var triggers triggerList
	if k == activators {
		triggers = listTriggers(ctx, cluster)
		failures = append(failures, o.pruneTriggers(ctx, cluster, triggers, plans))
	}
	for _, r := range resources {
		p, have := plans[r.Metadata.Name], existing[r.Metadata.UID]
		var state condition
		if p.err != nil { // what an earlier version of the resource has made keeps running
			state = notReady("Invalid", "%s", yr.Reason(p.err))
		} else if err := applyObjects(ctx, k, &r, p.objects, have); err != nil {
			state = notReady("Refused", "%v", err)
		} else if k == actorSystems {
			state = systemState(ctx, cluster, r.Metadata.Name)
		} else if len(p.triggers) > 0 {
			state = o.applyTriggers(ctx, cluster, p.triggers, triggers)
		} else if k == activators {
			state = have.scheduleState()
		} else {
			state = have.hostState(r.Metadata.Name)
		}
		failures = append(failures, o.writeStatus(ctx, k, &r, state, p.ignored))
	}
	return errors.Join(failures...)
}

// listOwned returns what exists for each of the resources, by the resource's UID.
func listOwned(ctx context.Context, k kind, resources []resource) (map[string]*owned, error) {
	all := map[string]*owned{}
	for _, r := range resources {
		all[r.Metadata.UID] = &owned{objects: map[objectID]*liveObject{}}
	}
	if len(all) == 0 || k == actorSystems {
		return all, nil
	}
	for _, ownedKind := range ownedKinds[k] {
		objects, err := list[*liveObject](ctx, ownedKind, ownerLabel)
		if err != nil {
			return nil, err
		}
		for _, live := range objects {
			// Other controllers copy labels, so only the reference shows that the operator has made an object.
			if len(live.Metadata.Owners) > 0 && all[live.Metadata.Owners[0].UID] != nil {
				all[live.Metadata.Owners[0].UID].objects[objectID{ownedKind, live.Metadata.Name}] = live
			}
		}
	}
	labeled, err := list[kube.Pod](ctx, pods, ownerLabel)
	for _, pod := range labeled {
		if have := all[pod.Metadata.Labels[ownerLabel]]; have != nil && pod.Metadata.Deleted == "" {
			have.pods = append(have.pods, pod)
		}
	}
	return all, err
}

// applyObjects creates, changes and deletes a resource's objects, and updates have.
func applyObjects(ctx context.Context, k kind, r *resource, wanted []object, have *owned) error {
	for _, o := range wanted {
		id := objectID{o.kind, o.name}
		live, err := applyObject(ctx, k, r, o, have.objects[id])
		if err != nil {
			return err
		}
		have.objects[id] = live
	}
	for id := range have.objects {
		if slices.ContainsFunc(wanted, func(o object) bool { return id == objectID{o.kind, o.name} }) {
			continue
		}
		deletion := kube.Request{Method: http.MethodDelete, Resource: "?propagationPolicy=Background"}
		if err := call(ctx, id.kind, id.name, deletion, nil); err != nil && !errors.Is(err, kube.ErrNotFound) {
			return err
		}
		delete(have.objects, id)
	}
	return nil
}

// applyObject writes an object unless live, which may be nil, was made from the same spec.
func applyObject(ctx context.Context, k kind, r *resource, o object, live *liveObject) (*liveObject, error) {
	sum := digest([]any{o.spec, o.autoscaled})
	switch {
	case live == nil:
		if err := call(ctx, o.kind, o.name, kube.Request{}, nil); err == nil {
			return nil, yr.E("create "+o.kind.name+" "+o.name, yr.ParamInvalid,
				"it exists and does not belong to this %s; delete it, or rename the %[1]s", k.name)
		} else if !errors.Is(err, kube.ErrNotFound) {
			return nil, err
		}
	case live.Metadata.Annotations[digestAnnotation] == sum:
		return live, nil
	case o.autoscaled:
		o.spec["replicas"] = max(live.Spec.Replicas, 1) // an autoscaler leaves 0 alone
	}
	metadata := kube.Metadata{
		Name:        o.name,
		Labels:      map[string]string{ownerLabel: r.Metadata.UID},
		Annotations: map[string]string{digestAnnotation: sum},
		Owners:      r.Metadata.AsOwner(k.apiVersion, k.name),
	}
	var applied liveObject
	return &applied, call(ctx, o.kind, o.name, kube.Request{
		Method:      http.MethodPatch,
		Resource:    "?fieldManager=yr&force=true",
		ContentType: "application/apply-patch+yaml",
		Body:        kube.Object{"apiVersion": o.kind.apiVersion, "kind": o.kind.name, "metadata": metadata, "spec": o.spec},
	}, &applied)
}

// list returns the objects of a kind that have a label, or all of them.
func list[T any](ctx context.Context, k kind, label string) ([]T, error) {
	var page struct{ Items []T }
	err := call(ctx, k, "", kube.Request{Resource: "?labelSelector=" + label}, &page)
	return page.Items, err
}

// call sends a request about one object, or about all of a kind. The request's Resource is what follows the name.
func call(ctx context.Context, k kind, name string, request kube.Request, into any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	path := strings.TrimSuffix(fmt.Sprintf("%ss/%s", strings.ToLower(k.name), url.PathEscape(name)), "/")
	request.APIVersion, request.Resource = k.apiVersion, path+request.Resource
	return request.Do(ctx, into)
}
