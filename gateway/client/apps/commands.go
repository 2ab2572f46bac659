package apps

// The requests whose responses carry the output of commands.

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"yr/gateway/httpapi"
	"yr/gateway/nodeclient"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// events reads a streamed response.
type events struct {
	io.Closer
	lines *json.Decoder
}

func (c *Client) stream(ctx context.Context, id appspec.ID, path string, q url.Values, body any) (*events, error) {
	sent, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	path = httpapi.ApplicationsPath + "/" + url.PathEscape(id.Name) + path
	at := c.at.With(http.Header{"X-Tenant-Id": {string(id.Tenant)}})
	resp, err := at.Send(ctx, http.MethodPost, path, q, sent) //nolint:bodyclose // the caller closes the events
	if err != nil {
		if reason := yr.Reason(err); strings.HasPrefix(reason, "there is no route") || strings.Contains(reason, unknownField) {
			return nil, yr.E("run commands", yr.VersionMismatch, "this node is too old (%s); upgrade all nodes", reason)
		}
		return nil, err
	}
	return &events{resp.Body, json.NewDecoder(resp.Body)}, nil
}

func (s *events) next() (e httpapi.ApplicationEvent, _ error) {
	if err := s.lines.Decode(&e); err != nil {
		return e, yr.E("read the output", yr.Communication, "the connection to the node has ended (%v), "+
			"which kills a running command; `yr apps show` says which release runs", err)
	}
	if e.Error != nil {
		return e, &yr.Error{Op: nodeclient.RemoteOp, Code: e.Error.Code, Msg: e.Error.Message}
	}
	return e, nil
}

// followRelease makes a release, and passes the output of its commands to req.Progress.
func (c *Client) followRelease(ctx context.Context, id appspec.ID, req appspec.Request) (appspec.Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, appspec.ChangeTimeout+time.Minute)
	defer cancel()
	query := url.Values{"follow": {"1"}}
	if req.DryRun {
		query.Set("dry_run", "1")
	}
	s, err := c.stream(ctx, id, "/releases", query, req)
	if err != nil {
		return appspec.Outcome{}, err
	}
	defer s.Close()
	for {
		e, err := s.next()
		if err != nil {
			return appspec.Outcome{}, err
		}
		if e.Outcome != nil {
			return *e.Outcome, nil
		}
		req.Progress(string(e.Stderr))
	}
}

// Command is a running one-off command. Close kills it.
type Command struct {
	*events
	client      *Client
	application appspec.ID
	id          string
}

// Run starts a command in the current release. The end of ctx kills the command.
func (c *Client) Run(ctx context.Context, id appspec.ID, want httpapi.SandboxCommand) (*Command, error) {
	s, err := c.stream(ctx, id, "/commands", nil, want)
	if err != nil {
		return nil, err
	}
	started, err := s.next()
	if err != nil {
		_ = s.Close()
		return nil, err
	}
	return &Command{events: s, client: c, application: id, id: started.Command}, nil
}

// ReadOutput waits about a second for output. The context of Run bounds the wait.
func (c *Command) ReadOutput(context.Context) (httpapi.CommandOutput, error) {
	e, err := c.next()
	return e.CommandOutput, err
}

// SendInput returns the number of bytes that the command has accepted.
func (c *Command) SendInput(ctx context.Context, in httpapi.CommandInput) (n int, err error) {
	if in.Kill {
		return 0, c.Close()
	}
	err = c.client.application(ctx, http.MethodPost, c.application, "/commands/"+url.PathEscape(c.id)+"/input", nil, in, &n)
	return n, err
}
