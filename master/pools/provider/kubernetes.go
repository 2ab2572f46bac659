package provider

// Each machine is a pod that is made from the pool's PodTemplate. The master uses the service account of its own pod.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"yr/pkg/config"
	"yr/pkg/credential"
	"yr/pkg/kube"
	"yr/pkg/yr"
)

// joinVolume is the volume of the template that is replaced by the Secret with the pod's credential.
const joinVolume = "join"

type kubernetes struct{ pool *config.Pool }

// Start creates the pod before its Secret, so that the pod can own it. The kubelet waits for the Secret.
func (k *kubernetes) Start(ctx context.Context, name yr.Node, credential string) error {
	var source struct {
		Metadata kube.Metadata
		Template struct {
			Metadata kube.Metadata
			Spec     kube.Object
		}
	}
	source.Template.Metadata.Labels = map[string]string{}
	if err := k.request(ctx, http.MethodGet, "podtemplates/"+url.PathEscape(k.pool.PodTemplate), nil, &source); err != nil {
		return err
	}
	meta, spec := source.Template.Metadata, source.Template.Spec
	meta.Name, meta.Owners, meta.Labels[yr.PoolLabel] = string(name), source.Metadata.AsOwner("v1", "PodTemplate"), k.pool.Name
	volumes, _ := spec["volumes"].([]any)
	at := slices.IndexFunc(volumes, func(volume any) bool {
		fields, _ := volume.(kube.Object)
		return fields["name"] == joinVolume
	})
	if at < 0 {
		return fmt.Errorf("the PodTemplate %s has no volume %q for the credential", k.pool.PodTemplate, joinVolume)
	}
	volumes[at] = kube.Object{"name": joinVolume, "secret": kube.Object{"secretName": name}}
	spec["restartPolicy"] = "Never" // the credential is valid once
	var created kube.Pod
	if err := k.request(ctx, http.MethodPost, "pods", kube.Object{"metadata": meta, "spec": spec}, &created); err != nil {
		return err
	}
	return k.request(ctx, http.MethodPost, "secrets", kube.Object{
		"metadata":   kube.Metadata{Name: string(name), Owners: created.Metadata.AsOwner("v1", "Pod")},
		"stringData": kube.Object{"credential": credential},
	}, nil)
}

func (k *kubernetes) Stop(ctx context.Context, name yr.Node) error {
	err := k.request(ctx, http.MethodDelete, "pods/"+url.PathEscape(string(name)), nil, nil)
	if errors.Is(err, kube.ErrNotFound) {
		return nil
	}
	return err
}

func (k *kubernetes) List(ctx context.Context) (map[yr.Node]Machine, error) {
	var list struct{ Items []kube.Pod }
	err := k.request(ctx, http.MethodGet, "pods?labelSelector="+url.QueryEscape(yr.PoolLabel+"="+k.pool.Name), nil, &list)
	machines := map[yr.Node]Machine{}
	for _, p := range list.Items {
		ended := p.Status.Phase == "Succeeded" || p.Status.Phase == "Failed"
		machines[yr.Node(p.Metadata.Name)] = Machine{Status: describePod(&p), Ended: ended}
	}
	return machines, err
}

func describePod(p *kube.Pod) string {
	why := p.Why()
	return strings.TrimSpace("the pod is " + p.Status.Phase + " " + why.Reason + " " + brief(why.Message))
}

// request calls the API for a resource in the master's namespace.
func (*kubernetes) request(ctx context.Context, method, resource string, body, into any) error {
	err := kube.Request{Method: method, Resource: resource, Body: body}.Do(ctx, into)
	if err != nil && credential.Redact(err.Error()) != err.Error() { // an admission webhook may quote the Secret
		return errors.New(brief(err.Error()))
	}
	return err
}
