package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"yr/gateway/httpapi"
	"yr/gateway/nodeclient"
	"yr/pkg/yr"
)

// Function services, by the routes of openYuanrong's meta service and frontend.

const (
	functionsPath = "/serverless/v1/functions"

	// checkTimeout bounds loading the code of a function, with installing its packages.
	checkTimeout = 30 * time.Minute

	noSuchFunction = 4115
)

// ServiceError is an error from the meta service or the frontend. Its code is openYuanrong's, not a yr.Code: 4002 means that a handler
// raised an exception.
type ServiceError struct {
	Code    int
	Message string
}

func (r *ServiceError) Error() string { return fmt.Sprintf("%s (code %d)", r.Message, r.Code) }

// IsNoSuchFunction reports whether the meta service has not found a function.
func IsNoSuchFunction(err error) bool {
	r, ok := errors.AsType[*ServiceError](err)
	return ok && r.Code == noSuchFunction
}

func asServiceError(err error) error {
	if e, ok := errors.AsType[*yr.Error](err); ok && e.Op == nodeclient.RemoteOp {
		return &ServiceError{int(e.Code), e.Msg}
	}
	return err
}

// Description is a function with the fields of docs/http-workloads.md.
type Description map[string]any

// Text returns a string field, or "" if there is no such field.
func (d Description) Text(field string) string {
	text, _ := d[field].(string)
	return text
}

// Alias routes a name to versions of a function. In responses, the versions are URNs.
type Alias struct {
	Name    string        `json:"name"`
	Version string        `json:"functionVersion"`
	Weights []AliasWeight `json:"routingconfig,omitempty"`
	Rules   struct {
		Logic string   `json:"ruleLogic"`
		Rules []string `json:"rules"`
		Gray  string   `json:"grayVersion"`
	} `json:"routingRules,omitzero"`
}

// AliasWeight is a version's share of an alias.
type AliasWeight struct {
	Version string `json:"functionVersionUrn"`
	Percent int    `json:"weight"`
}

// metaResponse has the fields of all responses of the meta service.
type metaResponse struct {
	Function   Description
	Warnings   []string
	Released   string
	HasRuntime bool
	Alias      Alias
	Aliases    []Alias
	Result     struct {
		Functions []Description
		Total     int
	}
}

func (c *Client) meta(ctx context.Context, tenant yr.Tenant, method, path string, q url.Values, body any) (a metaResponse, err error) {
	timeout := changeTimeout
	if q.Has("check") {
		timeout = checkTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err = c.at.With(http.Header{"X-Tenant-Id": {string(tenant)}}).Exchange(ctx, method, functionsPath+path, q, body, &a)
	return a, asServiceError(err)
}

func pathOf(u yr.URN) string        { return "/" + url.PathEscape(u.Name) }
func versionOf(u yr.URN) url.Values { return url.Values{"versionNumber": {u.Version}} }

// Services lists the versions of functions that take requests.
func (c *Client) Services(ctx context.Context, f Filter) (page httpapi.Page[yr.ServiceView], err error) {
	return page, c.at.Get(ctx, "/yr/v1/services", f.query(), &page)
}

// Describe returns a version of a function, or the draft if u has no version.
func (c *Client) Describe(ctx context.Context, u yr.URN) (Description, error) {
	a, err := c.meta(ctx, u.Tenant, http.MethodGet, pathOf(u), versionOf(u), nil)
	return a.Function, err
}

// DescribeAll returns a page of a tenant's functions. Pages count from 1.
func (c *Client) DescribeAll(ctx context.Context, tenant yr.Tenant, page, size int) (some []Description, total int, err error) {
	a, err := c.meta(ctx, tenant, http.MethodGet, "", url.Values{"pageIndex": {strconv.Itoa(page)}, "pageSize": {strconv.Itoa(size)}}, nil)
	return a.Result.Functions, a.Result.Total, err
}

// HasRuntime reports whether the node can run workers in a runtime such as python3.12.
func (c *Client) HasRuntime(ctx context.Context, tenant yr.Tenant, runtime string) (bool, error) {
	a, err := c.meta(ctx, tenant, http.MethodGet, "", url.Values{"pageSize": {"1"}, "hasRuntime": {runtime}}, nil)
	return a.HasRuntime, err
}

// Deploy registers a function after checking that a worker can load its code. With update, it replaces an existing function of
// that name.
func (c *Client) Deploy(ctx context.Context, u yr.URN, d Description, update bool) (Description, error) {
	d = maps.Clone(d)
	d["name"] = u.Name
	method, path := http.MethodPost, ""
	if update {
		old, err := c.Describe(ctx, u.Draft())
		if err == nil {
			method, path, d["revisionId"] = http.MethodPut, pathOf(u), old["revisionId"]
		} else if !IsNoSuchFunction(err) {
			return nil, err
		}
	}
	a, err := c.meta(ctx, u.Tenant, method, path, url.Values{"check": {"1"}}, d)
	return a.release(), err
}

// Rollback brings back the previous release of a function. "released" says when that was made.
func (c *Client) Rollback(ctx context.Context, u yr.URN) (Description, error) {
	a, err := c.meta(ctx, u.Tenant, http.MethodPost, pathOf(u)+"/rollback", url.Values{"check": {"1"}}, nil)
	return a.release(), err
}

// release returns the function, with the response's warnings and release time as extra fields.
func (a metaResponse) release() Description {
	if a.Function != nil && len(a.Warnings) > 0 {
		a.Function["warnings"] = a.Warnings
	}
	if a.Function != nil && a.Released != "" {
		a.Function["released"] = a.Released
	}
	return a.Function
}

// Warnings returns the warnings of Deploy or Rollback.
func (d Description) Warnings() []string {
	warnings, _ := d["warnings"].([]string)
	return warnings
}

// ServiceLogs lists the instances of a function that have a log, the most recently written first.
func (c *Client) ServiceLogs(ctx context.Context, u yr.URN) (page httpapi.Page[httpapi.LogInstance], err error) {
	err = c.at.Get(ctx, "/yr/v1/services/logs", Filter{Tenant: u.Tenant, Name: u.Name + ":" + u.Version}.query(), &page)
	return page, err
}

// FlushLogs has all nodes store what services have printed so far.
func (c *Client) FlushLogs(ctx context.Context, u yr.URN) error {
	q := Filter{Tenant: u.Tenant, Name: u.Name}.query()
	q.Set("flush", "1")
	return c.at.Get(ctx, "/yr/v1/services/logs", q, &struct{}{})
}

// LogHistory returns the output of a function that was stored at or after a time.
func (c *Client) LogHistory(ctx context.Context, u yr.URN, since time.Time) (entries []httpapi.LogEntry, err error) {
	q := Filter{Tenant: u.Tenant, Name: u.Name + ":" + u.Version}.query()
	q.Set("since", since.UTC().Format(time.RFC3339Nano))
	err = c.at.Get(ctx, "/yr/v1/services/logs/history", q, &entries)
	return entries, err
}

// Publish publishes a function's draft as the version u. If u has no version, the cluster chooses one.
func (c *Client) Publish(ctx context.Context, u yr.URN, note string) (Description, error) {
	draft, err := c.Describe(ctx, u.Draft())
	if err != nil {
		return nil, err
	}
	body := Description{"revisionId": draft["revisionId"], "versionNumber": u.Version, "versionDesc": note}
	a, err := c.meta(ctx, u.Tenant, http.MethodPost, pathOf(u)+"/versions", nil, body)
	return a.Function, err
}

// Undeploy deletes a version, or the whole function if u names none.
func (c *Client) Undeploy(ctx context.Context, u yr.URN) error {
	_, err := c.meta(ctx, u.Tenant, http.MethodDelete, pathOf(u), versionOf(u), nil)
	return err
}

// Aliases lists the aliases of a function.
func (c *Client) Aliases(ctx context.Context, u yr.URN) ([]Alias, error) {
	a, err := c.meta(ctx, u.Tenant, http.MethodGet, pathOf(u)+"/aliases", nil, nil)
	return a.Aliases, err
}

// SetAlias makes or changes an alias.
func (c *Client) SetAlias(ctx context.Context, u yr.URN, alias Alias) (Alias, error) {
	a, err := c.meta(ctx, u.Tenant, http.MethodPut, pathOf(u)+"/aliases/"+url.PathEscape(alias.Name), nil, alias)
	return a.Alias, err
}

// DeleteAlias deletes an alias.
func (c *Client) DeleteAlias(ctx context.Context, u yr.URN, name string) error {
	_, err := c.meta(ctx, u.Tenant, http.MethodDelete, pathOf(u)+"/aliases/"+url.PathEscape(name), nil, nil)
	return err
}

// Invoke sends an event to a version or an alias, or to the draft if u has neither. The caller closes the body.
func (c *Client) Invoke(ctx context.Context, u yr.URN, event []byte, header http.Header) (*http.Response, error) {
	if u.Version == "" {
		u = u.Draft()
	}
	at := c.at.With(http.Header{"Content-Type": {"application/json"}}).With(header)
	resp, err := at.Send(ctx, http.MethodPost, functionsPath+"/"+url.PathEscape(u.String())+"/invocations", nil, event)
	return resp, asServiceError(err)
}

// AsyncResult returns the state and result of an asynchronous call.
func (c *Client) AsyncResult(ctx context.Context, id string) (result json.RawMessage, err error) {
	return result, c.at.Get(ctx, functionsPath+"/async-results/"+url.PathEscape(id), nil, &result)
}

// URL is where the gateway is, without a path; empty behind a Unix socket.
func (c *Client) URL() string { return c.at.URL() }
