// Package records serves programs' requests for the cluster's records. Each tenant has its own key space.
//
// Requests wait for the disks of several nodes, so each is accepted under the router's lock and then handled in its own goroutine.
package records

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"sync"
	"time"

	"yr/pkg/durable"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

const (
	// MaxPending limits a session's pending requests, including watches.
	MaxPending = 1024
	// MaxValue is the largest value in bytes. MaxValue plus responseBytes fits in a frame.
	MaxValue = 8 << 20
	// responseBytes is the target size of the values in one response.
	responseBytes = 4 << 20
	// defaultTimeout applies to requests without a timeout.
	defaultTimeout = time.Minute
	// prefix, followed by the tenant, starts the keys of programs' records.
	prefix = "programs/"
)

// Client gives one session access to its tenant's records.
type Client struct {
	store  durable.Store
	tenant yr.Tenant
	prefix string // of the tenant's keys
	ctx    context.Context
	cancel context.CancelFunc

	mu      sync.Mutex
	pending int
	watches map[uint32]*watch
}

// New returns the client of a session.
func New(store durable.Store, tenant yr.Tenant) *Client {
	c := &Client{store: store, tenant: tenant, prefix: prefix + url.PathEscape(string(tenant)) + "/", watches: make(map[uint32]*watch)}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Close cancels the session's pending requests without waiting for them.
func (c *Client) Close() { c.cancel() }

// Ask starts a request without blocking. respond is called once, from another goroutine. It is not called if Ask returns an error, or for a
// request that ends a watch.
func (c *Client) Ask(m *wirepb.RecordAsk, respond func(*wirepb.RecordAnswer)) error {
	if m.GetUnwatch() != 0 {
		c.unwatch(m.GetUnwatch())
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending == MaxPending {
		return yr.E("records", yr.RateLimited, "%d questions of this program wait for an answer, the most it may have", MaxPending)
	}
	c.pending++
	var followed *watch
	if m.GetWatch() != nil {
		followed = c.openWatch(m.GetWatch()) // synchronously, so that the next request can end the watch
	}
	go func() {
		var resp *wirepb.RecordAnswer
		var err error
		if followed != nil {
			resp, err = c.pollWatch(m.GetWatch().GetNumber(), followed)
		} else {
			resp, err = c.handle(m)
		}
		if err != nil {
			resp = &wirepb.RecordAnswer{Status: wire.StatusOf(publicError(err))}
		}
		c.mu.Lock()
		c.pending--
		c.mu.Unlock()
		respond(resp)
	}()
	return nil
}

func (c *Client) handle(m *wirepb.RecordAsk) (*wirepb.RecordAnswer, error) {
	timeout := time.Duration(m.GetTimeoutMs()) * time.Millisecond
	if timeout == 0 {
		timeout = defaultTimeout
	}
	ctx, cancel := context.WithTimeout(c.ctx, timeout)
	defer cancel()
	resp := &wirepb.RecordAnswer{}
	switch ask := m.GetAsk().(type) {
	case *wirepb.RecordAsk_Get:
		key, err := c.key(ask.Get)
		if err != nil {
			return nil, err
		}
		r, ok, err := c.store.Get(ctx, key)
		if ok {
			resp.Records = []*wirepb.Record{c.record(&r)}
		}
		return resp, err
	case *wirepb.RecordAsk_Range:
		return c.page(ctx, ask.Range)
	case *wirepb.RecordAsk_Apply:
		return c.apply(ctx, ask.Apply)
	case *wirepb.RecordAsk_Grant:
		lease, err := c.grant(ctx, time.Duration(ask.Grant)*time.Millisecond)
		resp.Lease = uint64(lease)
		return resp, err
	case *wirepb.RecordAsk_Renew:
		if err := c.checkLease(ctx, durable.Lease(ask.Renew)); err != nil {
			return nil, err
		}
		return resp, c.store.Renew(ctx, durable.Lease(ask.Renew))
	case *wirepb.RecordAsk_Revoke:
		if err := c.checkLease(ctx, durable.Lease(ask.Revoke)); errors.Is(err, yr.ObjectNotFound) {
			return resp, nil // the lease has already ended, or the request was resent
		} else if err != nil {
			return nil, err
		}
		return resp, c.store.Revoke(ctx, durable.Lease(ask.Revoke))
	}
	return nil, yr.E("records", yr.ParamInvalid, "this node does not know the question; install the same yr version on both sides")
}

func (c *Client) page(ctx context.Context, m *wirepb.RecordRange) (*wirepb.RecordAnswer, error) {
	from, to := c.prefix+string(m.GetFrom()), durable.PrefixEnd(c.prefix)
	if len(m.GetTo()) > 0 {
		to = c.prefix + string(m.GetTo())
	}
	p, err := c.store.Range(ctx, from, to, int(m.GetLimit()))
	if err != nil {
		return nil, err
	}
	resp := &wirepb.RecordAnswer{More: p.More, Revision: uint64(p.Revision)}
	for i := range p.Records {
		resp.Records = append(resp.Records, c.record(&p.Records[i]))
	}
	return resp, nil
}

func (c *Client) apply(ctx context.Context, m *wirepb.RecordTxn) (*wirepb.RecordAnswer, error) {
	var t durable.Txn
	for _, i := range m.GetConditions() {
		key, err := "", error(nil)
		if len(i.GetKey()) > 0 || i.GetLease() == 0 {
			key, err = c.key(i.GetKey())
		}
		if err != nil {
			return nil, err
		}
		t.If = append(t.If, durable.Condition{Key: key, Revision: durable.Revision(i.GetRevision()), Lease: durable.Lease(i.GetLease())})
	}
	for _, w := range m.GetWrites() {
		key, err := c.key(w.GetKey())
		if err != nil {
			return nil, err
		}
		if n := len(w.GetValue()); n > MaxValue {
			return nil, yr.E("records", yr.ParamInvalid, "the value of %q has %d bytes, at most %d are possible; keep large data in keys or files", w.GetKey(), n, MaxValue)
		}
		if lease := durable.Lease(w.GetLease()); lease != 0 && (len(t.Do) == 0 || t.Do[len(t.Do)-1].Lease != lease) {
			if err := c.checkLease(ctx, lease); err != nil {
				return nil, err
			}
		}
		t.Do = append(t.Do, durable.Write{
			Key: key, Value: w.GetValue(), Delete: w.GetDelete(), Lease: durable.Lease(w.GetLease()), TTL: time.Duration(w.GetTtlMs()) * time.Millisecond,
		})
	}
	result, err := c.store.Apply(ctx, t)
	if err != nil {
		return nil, err
	}
	resp := &wirepb.RecordAnswer{Held: result.OK, Revision: uint64(result.Revision)}
	size := 0
	for i := range result.Current {
		r := c.record(&result.Current[i])
		size += len(r.GetValue())
		if size > responseBytes {
			r.Value = nil
		}
		resp.Records = append(resp.Records, r)
	}
	return resp, nil
}

// key validates a program's key, and adds the tenant's prefix.
func (c *Client) key(key []byte) (string, error) {
	if limit := durable.MaxKey - len(c.prefix); len(key) == 0 || len(key) > limit {
		return "", yr.E("records", yr.ParamInvalid, "a key has %d bytes; 1 to %d are possible", len(key), limit)
	}
	return c.prefix + string(key), nil
}

func (c *Client) record(r *durable.Record) *wirepb.Record {
	return &wirepb.Record{
		Key: []byte(strings.TrimPrefix(r.Key, c.prefix)), Value: r.Value, Size: uint64(r.Size), //nolint:gosec // not negative
		Revision: uint64(r.Revision), Created: uint64(r.Created), Lease: uint64(r.Lease),
	}
}
