package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"

	"yr/gateway/answer"
	"yr/gateway/ask"
	"yr/gateway/sandboxes/sandbox"
	"yr/pkg/yr"
)

// Sandboxes is a client for the sandboxes of one tenant. Its methods take a sandbox's ID or name.
type Sandboxes struct{ at *ask.Client }

// Sandboxes returns a client for a tenant's sandboxes.
func (c *Client) Sandboxes(tenant yr.Tenant) Sandboxes {
	return Sandboxes{c.at.With(http.Header{"X-Tenant-Id": {string(tenant)}})}
}

func sandboxPath(id string) string { return sandbox.Path + "/" + url.PathEscape(id) }

func commandPath(c sandbox.Started) string { return sandboxPath(c.Sandbox) + "/commands/" + c.Number }

// Create creates a sandbox and waits until it runs.
func (s Sandboxes) Create(ctx context.Context, w sandbox.Spec) (made sandbox.Created, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(w.CreateTimeout)*time.Second+changeTimeout)
	defer cancel()
	var e sandbox.Envelope
	if err = s.at.Exchange(ctx, http.MethodPost, sandbox.Path, nil, w, &e); err == nil {
		err = json.Unmarshal(e.Data, &made)
	}
	return made, err
}

// List lists the sandboxes of a namespace, or of all namespaces if it is empty.
func (s Sandboxes) List(ctx context.Context, namespace string) (page answer.Page[yr.InstanceView], err error) {
	return page, s.at.Get(ctx, sandbox.Path, url.Values{"namespace": {namespace}}, &page)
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
func (s Sandboxes) Start(ctx context.Context, id string, c sandbox.Command) (started sandbox.Started, err error) {
	return started, s.at.Exchange(ctx, http.MethodPost, sandboxPath(id)+"/commands", nil, c, &started)
}

// SendInput sends input to a command, and returns the number of bytes accepted.
func (s Sandboxes) SendInput(ctx context.Context, c sandbox.Started, in sandbox.Input) (taken int, err error) {
	err = s.at.Exchange(ctx, http.MethodPost, commandPath(c)+"/input", nil, in, &taken)
	return taken, err
}

// ReadOutput returns a command's new output, waiting up to a second for some.
func (s Sandboxes) ReadOutput(ctx context.Context, c sandbox.Started) (out sandbox.Output, err error) {
	return out, s.at.Do(ctx, http.MethodPost, commandPath(c)+"/output", nil, &out)
}
