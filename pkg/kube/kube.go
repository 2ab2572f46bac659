// Package kube calls the Kubernetes API from inside a pod, with the pod's service account and in the pod's namespace.
// It declares only the fields that yr reads, because client-go would add tens of megabytes to the binary.
package kube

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
	"os"
	"path/filepath"
	"strings"

	"yr/pkg/httpclient"
)

const accountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

// ErrNotFound is wrapped by the error of a request for an object or a kind that does not exist.
var ErrNotFound = errors.New("404 Not Found")

// Object is a JSON object whose fields are passed on unread.
type Object = map[string]any

// Metadata is the metadata of any object.
type Metadata struct {
	Name        string            `json:"name"`
	UID         string            `json:"uid,omitempty"`
	Generation  int64             `json:"generation,omitempty"` // counts the changes of the spec
	Deleted     string            `json:"deletionTimestamp,omitempty"`
	Labels      map[string]string `json:"labels,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
	Owners      []Owner           `json:"ownerReferences,omitempty"`
}

// Owner refers to an object whose deletion also deletes the object that has the reference.
type Owner struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Name       string `json:"name"`
	UID        string `json:"uid"`
	Controller bool   `json:"controller"` // `kubectl drain` refuses a pod without a controller
}

// AsOwner returns the owner references for the objects that this object owns.
func (m *Metadata) AsOwner(apiVersion, kind string) []Owner {
	return []Owner{{APIVersion: apiVersion, Kind: kind, Name: m.Name, UID: m.UID, Controller: true}}
}

// Explanation is why a pod or a container is in its state, or why a request was refused.
type Explanation struct{ Reason, Message string }

// Pod is the state of a pod.
type Pod struct {
	Metadata Metadata
	Status   struct {
		Phase                 string
		Conditions            []Explanation
		InitContainerStatuses []ContainerStatus
		ContainerStatuses     []ContainerStatus
	}
}

// ContainerStatus is the state of a container, and of its previous run.
type ContainerStatus struct {
	Name             string
	State, LastState struct{ Waiting, Terminated Explanation }
}

// Why explains why a pod does not run. It is empty for a pod that is ready.
func (p *Pod) Why() (why Explanation) {
	for _, container := range p.Status.ContainerStatuses {
		why = cmp.Or(why, container.State.Waiting, container.State.Terminated)
	}
	return cmp.Or(why, cmp.Or(p.Status.Conditions...))
}

// Request is a call of the API.
type Request struct {
	Method      string // empty: GET
	APIVersion  string // such as apps/v1; empty: v1
	Resource    string // the path below the namespace, with its query
	Body        any    // is sent as JSON; may be nil
	ContentType string // empty: application/json
}

// Do sends the request, and decodes the response into a value, which may be nil. Only ctx limits how long it takes.
// It reads the service account each time, because Kubernetes rotates the token.
func (r Request) Do(ctx context.Context, into any) error {
	account := map[string][]byte{}
	for _, name := range []string{"token", "ca.crt", "namespace"} {
		text, err := os.ReadFile(filepath.Join(accountDir, name))
		if err != nil {
			return fmt.Errorf("yr must run in a pod that has the token of a service account: %w", err)
		}
		account[name] = bytes.TrimSpace(text)
	}
	var encoded []byte
	if r.Body != nil {
		encoded, _ = json.Marshal(r.Body) // it consists of texts and decoded JSON
	}
	method, api := cmp.Or(r.Method, http.MethodGet), "api/v1"
	if strings.Contains(r.APIVersion, "/") {
		api = "apis/" + r.APIVersion
	}
	server := net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT"))
	address := fmt.Sprintf("https://%s/%s/namespaces/%s/%s", server, api, account["namespace"], r.Resource)
	//nolint:gosec,nolintlint // the address is that of the pod's API server
	request, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(encoded))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+string(account["token"]))
	request.Header.Set("Content-Type", cmp.Or(r.ContentType, "application/json"))
	secure := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	secure.RootCAs.AppendCertsFromPEM(account["ca.crt"])
	//nolint:gosec,nolintlint // as above
	response, err := httpclient.New(httpclient.Options{TLS: secure}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	resource, _, _ := strings.Cut(r.Resource, "?")
	switch {
	case response.StatusCode == http.StatusNotFound:
		return fmt.Errorf("%s %s: %w", method, resource, ErrNotFound)
	case response.StatusCode >= http.StatusMultipleChoices:
		var refusal Explanation
		_ = json.NewDecoder(response.Body).Decode(&refusal) // without it, the status is all there is to show
		return fmt.Errorf("%s %s: %s: %.1000s", method, resource, response.Status, refusal.Message)
	case into == nil:
		return nil
	}
	return json.NewDecoder(response.Body).Decode(into)
}
