// Package apps is the typed API client for applications and their secrets. Its types depend on the Go SDK, whose tests
// use package client, so it cannot be part of that package.
package apps

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/gateway/nodeclient"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// unknownField is in the error of a node that is older than a field of the request.
const unknownField = "read the request: json: unknown field"

// Client sends requests about applications.
type Client struct{ at *nodeclient.Client }

// Of returns a Client that uses the connection and the token of c.
func Of(c *client.Client) *Client { return &Client{c.Connection()} }

func (c *Client) application(ctx context.Context, method string, id appspec.ID, path string, q url.Values, body, into any) error {
	if method != http.MethodGet {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, appspec.ChangeTimeout+time.Minute)
		defer cancel()
	}
	path = strings.TrimSuffix(httpapi.ApplicationsPath+"/"+url.PathEscape(id.Name)+path, "/")
	err := c.at.With(http.Header{"X-Tenant-Id": {string(id.Tenant)}}).Exchange(ctx, method, path, q, body, into)
	if err != nil && strings.HasPrefix(yr.Reason(err), "there is no route") {
		return yr.E("applications", yr.VersionMismatch, "this node does not offer them; upgrade all nodes to yr 0.3.0 or newer")
	}
	return err
}

func wholeList() url.Values { return url.Values{"limit": {strconv.Itoa(httpapi.MaxLimit)}} }

// Applications lists a tenant's applications, or all that the token may see if tenant is empty.
func (c *Client) Applications(ctx context.Context, tenant yr.Tenant) (page httpapi.Page[appspec.View], err error) {
	return page, c.application(ctx, http.MethodGet, appspec.ID{Tenant: tenant}, "", wholeList(), nil, &page)
}

// Application returns an application with its current release.
func (c *Client) Application(ctx context.Context, id appspec.ID) (v appspec.View, err error) {
	return v, c.application(ctx, http.MethodGet, id, "", nil, nil, &v)
}

// Releases lists an application's releases, the newest first.
func (c *Client) Releases(ctx context.Context, id appspec.ID) (page httpapi.Page[appspec.ReleaseView], err error) {
	return page, c.application(ctx, http.MethodGet, id, "/releases", nil, nil, &page)
}

// Release makes a release of an uploaded package, and waits until it is current.
func (c *Client) Release(ctx context.Context, id appspec.ID, req appspec.Request) (out appspec.Outcome, err error) {
	if req.Progress != nil && (req.HasCommands() || len(req.Pip) > 0) {
		return c.followRelease(ctx, id, req)
	}
	err = c.application(ctx, http.MethodPost, id, "/releases", flagQuery("dry_run", req.DryRun), req, &out)
	if required := req.Python; required != "" && err != nil && strings.Contains(err.Error(), unknownField+` "python"`) {
		req.Python = "" // projects with requires-python must stay deployable on 0.3.0
		out, err = c.Release(ctx, id, req)
		out.Warnings = append(out.Warnings, "this node does not check for Python "+required+"; upgrade it to yr 0.4.0")
	}
	return out, err
}

// RollbackApplication releases a copy of an earlier release.
func (c *Client) RollbackApplication(ctx context.Context, id appspec.ID, to appspec.Rollback) (out appspec.Outcome, err error) {
	return out, c.application(ctx, http.MethodPost, id, "/rollback", nil, to, &out)
}

// RemoveApplication fails with KeyExists if the application has stored tasks or actors, unless deleteData is set.
func (c *Client) RemoveApplication(ctx context.Context, id appspec.ID, deleteData bool) error {
	return c.application(ctx, http.MethodDelete, id, "", flagQuery("delete_data", deleteData), nil, nil)
}

// Secrets lists the names of an application's secrets.
func (c *Client) Secrets(ctx context.Context, id appspec.ID) (page httpapi.Page[appspec.SecretView], err error) {
	return page, c.application(ctx, http.MethodGet, id, "/secrets", wholeList(), nil, &page)
}

// ChangeSecrets sets and deletes secrets.
func (c *Client) ChangeSecrets(ctx context.Context, id appspec.ID, changes appspec.SecretChanges) error {
	return c.application(ctx, http.MethodPatch, id, "/secrets", nil, changes, nil)
}

func flagQuery(name string, set bool) url.Values {
	if !set {
		return nil
	}
	return url.Values{name: {"1"}}
}
