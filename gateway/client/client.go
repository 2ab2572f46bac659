// Package client asks a gateway: the command line over the Unix socket, tests and
// other nodes over TCP.
//
//	c := client.Unix("/tmp/yr_sessions/latest/run/api.sock")
//	defer c.Close()
//	instances, err := c.Instances(ctx, client.Filter{State: "running"})
package client

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"yr/gateway/httpapi"
	"yr/gateway/nodeclient"
	"yr/pkg/yr"
)

// Client asks one gateway. It is safe for concurrent use.
type Client struct{ at *nodeclient.Client }

// Unix makes a client of the gateway behind a Unix socket.
func Unix(path string) *Client { return &Client{nodeclient.Unix(path)} }

// TCP makes a client of the gateway at an address, host:port. Proxies of the
// environment are not used: a cluster talks to itself.
func TCP(address, token string) *Client { return &Client{nodeclient.TCP(address, token, nil)} }

// TLS makes a client of a gateway that serves mutual TLS.
func TLS(address, token string, secure *tls.Config) *Client {
	return &Client{nodeclient.TCP(address, token, secure)}
}

// Connection returns the untyped client, for typed clients in other packages.
func (c *Client) Connection() *nodeclient.Client { return c.at }

// Close gives idle connections back.
func (c *Client) Close() { c.at.Close() }

// Filter chooses entries of a list. Empty fields choose all.
type Filter struct {
	Job    yr.Job
	Tenant yr.Tenant // of instances, workers and streams
	Name   string    // of streams
	State  string
	Node   yr.Node // where they run, of objects where they are at home
	Offset int
	Limit  int // 0: httpapi.DefaultLimit
}

func (f Filter) query() url.Values {
	q := url.Values{}
	for name, value := range map[string]string{"job": string(f.Job), "name": f.Name, "tenant": string(f.Tenant), "state": f.State, "node": string(f.Node)} {
		if value != "" {
			q.Set(name, value)
		}
	}
	if f.Offset != 0 {
		q.Set("offset", strconv.Itoa(f.Offset))
	}
	if f.Limit != 0 {
		q.Set("limit", strconv.Itoa(f.Limit))
	}
	return q
}

// Endpoint says where the node's Unix socket is.
func (c *Client) Endpoint(ctx context.Context) (e httpapi.Endpoint, err error) {
	return e, c.at.Get(ctx, "/yr/v1/endpoint", nil, &e)
}

// Nodes lists the machines of the cluster.
func (c *Client) Nodes(ctx context.Context) ([]yr.NodeView, error) {
	var page httpapi.Page[yr.NodeView]
	err := c.at.Get(ctx, "/yr/v1/nodes", Filter{Limit: httpapi.MaxLimit}.query(), &page)
	return page.Items, err
}

// Instances lists instances of users' classes.
func (c *Client) Instances(ctx context.Context, f Filter) (page httpapi.Page[yr.InstanceView], err error) {
	return page, c.at.Get(ctx, "/yr/v1/instances", f.query(), &page)
}

// SandboxInstances lists the instances that are sandboxes.
func (c *Client) SandboxInstances(ctx context.Context, f Filter) (page httpapi.Page[yr.InstanceView], err error) {
	return page, c.at.Get(ctx, "/yr/v1/sandboxes", f.query(), &page)
}

// Workers lists everything that has a process.
func (c *Client) Workers(ctx context.Context, f Filter) (page httpapi.Page[yr.InstanceView], err error) {
	return page, c.at.Get(ctx, "/yr/v1/workers", f.query(), &page)
}

// Calls lists calls that have not ended, the oldest first.
func (c *Client) Calls(ctx context.Context, f Filter) (page httpapi.Page[yr.CallView], err error) {
	return page, c.at.Get(ctx, "/yr/v1/calls", f.query(), &page)
}

// Objects lists objects that somebody refers to.
func (c *Client) Objects(ctx context.Context, f Filter) (page httpapi.Page[yr.ObjectView], err error) {
	return page, c.at.Get(ctx, "/yr/v1/objects", f.query(), &page)
}

// Functions lists registered functions.
func (c *Client) Functions(ctx context.Context, f Filter) (page httpapi.Page[yr.Function], err error) {
	return page, c.at.Get(ctx, "/yr/v1/functions", f.query(), &page)
}

// Groups lists resource groups.
func (c *Client) Groups(ctx context.Context, f Filter) (page httpapi.Page[yr.GroupView], err error) {
	return page, c.at.Get(ctx, "/yr/v1/groups", f.query(), &page)
}

// Devices lists who holds and who wants device objects.
func (c *Client) Devices(ctx context.Context, f Filter) (page httpapi.Page[yr.DeviceView], err error) {
	return page, c.at.Get(ctx, "/yr/v1/devices", f.query(), &page)
}

// Streams lists streams by their names.
func (c *Client) Streams(ctx context.Context, f Filter) (page httpapi.Page[yr.StreamView], err error) {
	return page, c.at.Get(ctx, "/yr/v1/streams", f.query(), &page)
}

// DeleteStream deletes a stream that nobody has open.
func (c *Client) DeleteStream(ctx context.Context, tenant yr.Tenant, name string) error {
	return c.at.Do(ctx, http.MethodDelete, "/yr/v1/streams", Filter{Tenant: tenant, Name: name}.query(), nil)
}

// DeleteSubscription deletes a subscription that has no consumer.
func (c *Client) DeleteSubscription(ctx context.Context, tenant yr.Tenant, stream, name string) error {
	query := Filter{Tenant: tenant, Name: stream}.query()
	query.Set("subscription", name)
	return c.at.Do(ctx, http.MethodDelete, "/yr/v1/streams/subscriptions", query, nil)
}

// Why explains what an id waits for, or why it ended.
func (c *Client) Why(ctx context.Context, id string) (e yr.Explanation, err error) {
	return e, c.at.Get(ctx, "/yr/v1/why/"+url.PathEscape(id), url.Values{"chain": {"1"}}, &e)
}

// Counters are the agent's counters.
func (c *Client) Counters(ctx context.Context) (counters map[string]uint64, err error) {
	return counters, c.at.Get(ctx, "/yr/v1/counters", nil, &counters)
}

// Load is what every node has counted until now.
func (c *Client) Load(ctx context.Context) (page httpapi.Page[yr.LoadView], err error) {
	return page, c.at.Get(ctx, "/yr/v1/load", Filter{Limit: httpapi.MaxLimit}.query(), &page)
}

// DebugCounters are the agent's counters and what the daemon's process holds:
// goroutines, fds, segments, workers, objects.
func (c *Client) DebugCounters(ctx context.Context) (counters map[string]uint64, err error) {
	return counters, c.at.Get(ctx, "/yr/v1/debug/counters", nil, &counters)
}

// GC makes the daemon collect garbage and give memory back. It returns the sizes of the heap.
func (c *Client) GC(ctx context.Context) (heap map[string]uint64, err error) {
	return heap, c.at.Do(ctx, http.MethodPost, "/yr/v1/debug/gc", nil, &heap)
}

// Config is the daemon's merged configuration as JSON.
func (c *Client) Config(ctx context.Context) (raw json.RawMessage, err error) {
	return raw, c.at.Get(ctx, "/yr/v1/config", nil, &raw)
}

// SetLogLevel changes the level of the daemon's logs.
func (c *Client) SetLogLevel(ctx context.Context, level string) error {
	return c.at.Do(ctx, http.MethodPost, "/yr/v1/debug/loglevel", url.Values{"level": {level}}, nil)
}

// MasterInfo is what `yr status` shows of the master.
func (c *Client) MasterInfo(ctx context.Context) (info httpapi.MasterInfo, err error) {
	return info, c.at.Get(ctx, "/global-scheduler/masterinfo", nil, &info)
}

// AgentCount is the number of live nodes.
func (c *Client) AgentCount(ctx context.Context) (n int, err error) {
	return n, c.at.Get(ctx, "/global-scheduler/queryagentcount", nil, &n)
}

// Resources is what the cluster and each node have to offer.
func (c *Client) Resources(ctx context.Context) (r httpapi.Resources, err error) {
	return r, c.at.Get(ctx, "/global-scheduler/resources", nil, &r)
}

// Storage asks what uses the masters' disks. Releases up to 0.2.0 lack the route.
func (c *Client) Storage(ctx context.Context) (s yr.Storage, err error) {
	return s, c.at.Get(ctx, "/yr/v1/storage", nil, &s)
}

// Summary adds up the summaries of all nodes that respond.
func (c *Client) Summary(ctx context.Context) (s yr.Summary, err error) {
	return s, c.at.Get(ctx, "/yr/v1/overview", nil, &s)
}

// Pools returns the work that waits for resources, and the node pools.
func (c *Client) Pools(ctx context.Context) (s yr.PoolStatus, err error) {
	return s, c.at.Get(ctx, "/yr/v1/pools", nil, &s)
}

// ChangePool changes a pool in the running cluster.
func (c *Client) ChangePool(ctx context.Context, change yr.PoolChange) error {
	return c.at.Exchange(ctx, http.MethodPost, "/yr/v1/pools", nil, change, &struct{}{})
}

// Healthy checks that the daemon serves.
func (c *Client) Healthy(ctx context.Context) error {
	return c.at.Get(ctx, "/global-scheduler/healthy", nil, nil)
}

// CheckContainers has the node start a container with each runtime. A finding without advice is good.
func (c *Client) CheckContainers(ctx context.Context) (findings []yr.Finding, err error) {
	err = c.at.Get(ctx, "/yr/v1/health/containers", nil, &findings)
	return findings, err
}

// Health asks the node what is wrong with its cluster or certificates. Released versions up to 0.1.0 lack the route.
func (c *Client) Health(ctx context.Context) (h yr.Health, err error) {
	return h, c.at.Get(ctx, "/yr/v1/health", nil, &h)
}

// LogOptions choose a part of a log.
type LogOptions struct {
	Follow bool
	Tail   int    // last lines of each file; negative: all
	Stream string // "out", "err"; "": both

	Timestamps bool      // for a deployed function: read its stored history
	Since      time.Time // with Timestamps
}

// Logs copies what the worker of an instance, call or worker id printed to w.
// Following ends without an error when the worker has ended or ctx is cancelled.
func (c *Client) Logs(ctx context.Context, id string, o LogOptions, w io.Writer) error {
	q := url.Values{}
	if o.Follow {
		q.Set("follow", "1")
	}
	if o.Tail >= 0 {
		q.Set("tail", strconv.Itoa(o.Tail))
	}
	if o.Stream != "" {
		q.Set("stream", o.Stream)
	}
	resp, err := c.at.Stream(ctx, http.MethodGet, "/yr/v1/logs/"+url.PathEscape(id), q)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	_, err = io.Copy(w, resp.Body)
	if err != nil && ctx.Err() == nil {
		return yr.E("logs", yr.Communication, "the log of worker %s broke off: node %s is no longer reached (%v)",
			resp.Header.Get("X-Yr-Worker"), resp.Header.Get("X-Yr-Node"), err)
	}
	return nil
}
