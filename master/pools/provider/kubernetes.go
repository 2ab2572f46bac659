package provider

// Each machine is a pod that is made from the pool's PodTemplate. The master uses the service account of its own pod.

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yr/pkg/config"
	"yr/pkg/httpclient"
	"yr/pkg/yr"
)

const (
	serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"
	// joinVolume is the volume of the template that is replaced by the Secret with the pod's credential.
	joinVolume = "join"
)

var errNotFound = errors.New("404 Not Found")

type kubernetes struct {
	pool       *config.Pool
	accountDir string
}

type object = map[string]any

type metadata struct {
	Name        string            `json:"name"`
	UID         string            `json:"uid,omitempty"`
	Labels      map[string]string `json:"labels,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
	Owners      []object          `json:"ownerReferences,omitempty"`
}

// asOwner lets Kubernetes delete another object together with this one. `kubectl drain` refuses a pod without a controller.
func (m *metadata) asOwner(kind string) []object {
	return []object{{"apiVersion": "v1", "kind": kind, "name": m.Name, "uid": m.UID, "controller": true}}
}

type explanation struct{ Reason, Message string }

type pod struct {
	Metadata metadata
	Status   struct {
		Phase             string
		Conditions        []explanation
		ContainerStatuses []struct {
			State struct{ Waiting, Terminated explanation }
		}
	}
}

// Start creates the pod before its Secret, so that the pod can own it. The kubelet waits for the Secret.
func (k *kubernetes) Start(ctx context.Context, name yr.Node, credential string) error {
	var source struct {
		Metadata metadata
		Template struct {
			Metadata metadata
			Spec     object
		}
	}
	source.Template.Metadata.Labels = map[string]string{}
	if err := k.request(ctx, http.MethodGet, "podtemplates/"+url.PathEscape(k.pool.PodTemplate), nil, &source); err != nil {
		return err
	}
	meta, spec := source.Template.Metadata, source.Template.Spec
	meta.Name, meta.Owners, meta.Labels[yr.PoolLabel] = string(name), source.Metadata.asOwner("PodTemplate"), k.pool.Name
	volumes, _ := spec["volumes"].([]any)
	at := slices.IndexFunc(volumes, func(volume any) bool {
		fields, _ := volume.(object)
		return fields["name"] == joinVolume
	})
	if at < 0 {
		return fmt.Errorf("the PodTemplate %s has no volume %q for the credential", k.pool.PodTemplate, joinVolume)
	}
	volumes[at] = object{"name": joinVolume, "secret": object{"secretName": name}}
	spec["restartPolicy"] = "Never" // the credential is valid once
	var created pod
	if err := k.request(ctx, http.MethodPost, "pods", object{"metadata": meta, "spec": spec}, &created); err != nil {
		return err
	}
	return k.request(ctx, http.MethodPost, "secrets", object{
		"metadata":   metadata{Name: string(name), Owners: created.Metadata.asOwner("Pod")},
		"stringData": object{"credential": credential},
	}, &struct{}{})
}

func (k *kubernetes) Stop(ctx context.Context, name yr.Node) error {
	err := k.request(ctx, http.MethodDelete, "pods/"+url.PathEscape(string(name)), nil, &struct{}{})
	if errors.Is(err, errNotFound) {
		return nil
	}
	return err
}

func (k *kubernetes) List(ctx context.Context) (map[yr.Node]Machine, error) {
	var list struct{ Items []pod }
	err := k.request(ctx, http.MethodGet, "pods?labelSelector="+url.QueryEscape(yr.PoolLabel+"="+k.pool.Name), nil, &list)
	machines := map[yr.Node]Machine{}
	for _, p := range list.Items {
		ended := p.Status.Phase == "Succeeded" || p.Status.Phase == "Failed"
		machines[yr.Node(p.Metadata.Name)] = Machine{Status: p.describe(), Ended: ended}
	}
	return machines, err
}

func (p *pod) describe() string {
	var why explanation
	for _, container := range p.Status.ContainerStatuses {
		why = cmp.Or(why, container.State.Waiting, container.State.Terminated)
	}
	why = cmp.Or(why, cmp.Or(p.Status.Conditions...))
	return strings.TrimSpace("the pod is " + p.Status.Phase + " " + why.Reason + " " + brief(why.Message))
}

// request calls the API for a resource in the master's namespace. It reads the account each time, because Kubernetes rotates it.
func (k *kubernetes) request(ctx context.Context, method, resource string, body, into any) error {
	account := map[string][]byte{}
	for _, name := range []string{"token", "ca.crt", "namespace"} {
		text, err := os.ReadFile(filepath.Join(k.accountDir, name))
		if err != nil {
			return fmt.Errorf("the master must run in a pod that has the token of a service account: %w", err)
		}
		account[name] = bytes.TrimSpace(text)
	}
	var encoded []byte
	if body != nil {
		encoded, _ = json.Marshal(body) // it consists of texts and decoded JSON
	}
	server := net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT"))
	address := fmt.Sprintf("https://%s/api/v1/namespaces/%s/%s", server, account["namespace"], resource)
	//nolint:gosec,nolintlint // the address is that of the pod's API server
	request, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(encoded))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+string(account["token"]))
	request.Header.Set("Content-Type", "application/json")
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(account["ca.crt"])
	//nolint:gosec,nolintlint // as above
	response, err := httpclient.New(httpclient.Options{TLS: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode < http.StatusMultipleChoices {
		return json.NewDecoder(response.Body).Decode(into)
	}
	if response.StatusCode == http.StatusNotFound {
		return fmt.Errorf("%s %s: %w", method, resource, errNotFound)
	}
	var refusal explanation
	_ = json.NewDecoder(response.Body).Decode(&refusal) // without it, the status is all there is to show
	return fmt.Errorf("%s %s: %s: %s", method, resource, response.Status, brief(refusal.Message))
}
