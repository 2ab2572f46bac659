package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"

	"yr/gateway/httpapi"
	"yr/gateway/nodeclient"
	"yr/pkg/yr"
)

// Sandboxes is a client for the sandboxes of one tenant. Its methods take a sandbox's ID or name.
type Sandboxes struct{ at *nodeclient.Client }

// Sandboxes returns a client for a tenant's sandboxes.
func (c *Client) Sandboxes(tenant yr.Tenant) Sandboxes {
	return Sandboxes{c.at.With(http.Header{"X-Tenant-Id": {string(tenant)}})}
}

func sandboxPath(id string) string { return httpapi.SandboxesPath + "/" + url.PathEscape(id) }

func commandPath(c httpapi.CommandRef) string {
	return sandboxPath(c.Sandbox) + "/commands/" + c.Number
}

// Create creates a sandbox and waits until it runs.
func (s Sandboxes) Create(ctx context.Context, w httpapi.SandboxSpec) (made httpapi.SandboxCreated, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(w.CreateTimeout)*time.Second+changeTimeout)
	defer cancel()
	var e httpapi.SandboxEnvelope
	if err = s.at.Exchange(ctx, http.MethodPost, httpapi.SandboxesPath, nil, w, &e); err == nil {
		err = json.Unmarshal(e.Data, &made)
	}
	return made, err
}

// List lists the sandboxes of a namespace, or of all namespaces if it is empty.
func (s Sandboxes) List(ctx context.Context, namespace string) (page httpapi.Page[yr.InstanceView], err error) {
	return page, s.at.Get(ctx, httpapi.SandboxesPath, url.Values{"namespace": {namespace}}, &page)
}

// Find describes a sandbox.
func (s Sandboxes) Find(ctx context.Context, id string) (v yr.InstanceView, err error) {
	return v, s.at.Get(ctx, sandboxPath(id), nil, &v)
}

// Delete terminates a sandbox and all its commands.
func (s Sandboxes) Delete(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	return s.at.Do(ctx, http.MethodDelete, sandboxPath(id), nil, nil)
}

// Start starts a command in a sandbox.
func (s Sandboxes) Start(ctx context.Context, id string, c httpapi.SandboxCommand) (started httpapi.CommandRef, err error) {
	return started, s.at.Exchange(ctx, http.MethodPost, sandboxPath(id)+"/commands", nil, c, &started)
}

// SendInput sends input to a command, and returns the number of bytes accepted.
func (s Sandboxes) SendInput(ctx context.Context, c httpapi.CommandRef, in httpapi.CommandInput) (taken int, err error) {
	err = s.at.Exchange(ctx, http.MethodPost, commandPath(c)+"/input", nil, in, &taken)
	return taken, err
}

// ReadOutput returns a command's new output, waiting up to a second for some.
func (s Sandboxes) ReadOutput(ctx context.Context, c httpapi.CommandRef) (out httpapi.CommandOutput, err error) {
	return out, s.at.Do(ctx, http.MethodPost, commandPath(c)+"/output", nil, &out)
}
