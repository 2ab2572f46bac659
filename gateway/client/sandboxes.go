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

// Sandboxes are those of one tenant. Its methods take a sandbox's ID or name.
type Sandboxes struct{ at *ask.Asker }

// Sandboxes asks about those of a tenant.
func (c *Client) Sandboxes(tenant yr.Tenant) Sandboxes {
	return Sandboxes{c.at.With(http.Header{"X-Tenant-Id": {string(tenant)}})}
}

func sandboxPath(id string) string { return sandbox.Path + "/" + url.PathEscape(id) }

func commandPath(c sandbox.Started) string { return sandboxPath(c.Sandbox) + "/commands/" + c.Number }

// Create returns when a new one runs.
func (s Sandboxes) Create(ctx context.Context, w sandbox.Wanted) (made sandbox.Created, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(w.CreateTimeout)*time.Second+changeTimeout)
	defer cancel()
	var e sandbox.Envelope
	if err = s.at.Exchange(ctx, http.MethodPost, sandbox.Path, nil, w, &e); err == nil {
		err = json.Unmarshal(e.Data, &made)
	}
	return made, err
}

// List shows those of a namespace; empty: of all.
func (s Sandboxes) List(ctx context.Context, namespace string) (page answer.Page[yr.InstanceView], err error) {
	return page, s.at.Get(ctx, sandbox.Path, url.Values{"namespace": {namespace}}, &page)
}

// Find shows one.
func (s Sandboxes) Find(ctx context.Context, id string) (v yr.InstanceView, err error) {
	return v, s.at.Get(ctx, sandboxPath(id), nil, &v)
}

// Delete ends one, and all that runs in it.
func (s Sandboxes) Delete(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	return s.at.Do(ctx, http.MethodDelete, sandboxPath(id), nil, nil)
}

// Start runs a command in one.
func (s Sandboxes) Start(ctx context.Context, id string, c sandbox.Command) (started sandbox.Started, err error) {
	return started, s.at.Exchange(ctx, http.MethodPost, sandboxPath(id)+"/commands", nil, c, &started)
}

// Tell gives a command input, and returns how many bytes it took.
func (s Sandboxes) Tell(ctx context.Context, c sandbox.Started, in sandbox.Input) (taken int, err error) {
	err = s.at.Exchange(ctx, http.MethodPost, commandPath(c)+"/input", nil, in, &taken)
	return taken, err
}

// Hear waits a moment for a command's output.
func (s Sandboxes) Hear(ctx context.Context, c sandbox.Started) (out sandbox.Output, err error) {
	return out, s.at.Do(ctx, http.MethodPost, commandPath(c)+"/output", nil, &out)
}
