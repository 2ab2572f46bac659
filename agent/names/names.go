// Package names claims the cluster-wide names of instances and resource groups in the registry.
//
// While a node is declared dead, others may claim and release its names. So its next incarnation keeps a name only if
// the record is unchanged, and replaces that record: a late attempt to remove the old record then has no effect.
// A tenant's requests reach the registry in order. Methods need the loop's lock, and their callbacks run under it.
package names

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"time"

	"yr/agent/loop"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// retryInterval is the time before a request that the registry has not answered is repeated or given up.
const retryInterval = time.Second

// maxOutage is how long Claim and Find wait for a leader.
const maxOutage = yr.DefaultDeadTimeout

// Registry stores one record for each name. Its methods may block.
type Registry interface {
	// Claim creates the record if the name is free, and otherwise returns the existing one.
	Claim(ctx context.Context, tenant yr.Tenant, namespace, name string, record []byte) (existing []byte, claimed bool, err error)
	// Replace swaps old for record, and reports whether old was still there.
	Replace(ctx context.Context, tenant yr.Tenant, namespace, name string, old, record []byte) (bool, error)
	Find(ctx context.Context, tenant yr.Tenant, namespace, name string) (record []byte, ok bool, err error)
	// Drop removes the record if it is still this one.
	Drop(ctx context.Context, tenant yr.Tenant, namespace, name string, record []byte) error
}

// Cluster is the leader's view of which nodes are alive.
type Cluster interface {
	// Locate returns the node with a tag. It may block.
	Locate(ctx context.Context, tag yr.Tag) (yr.Node, error)
	// Gone reports whether no live node has this name. It may block.
	Gone(ctx context.Context, node yr.Node) bool
	// Authority is the time before which the leader cannot declare this node dead.
	Authority() time.Time
}

// Key is a name.
type Key struct {
	Tenant          yr.Tenant
	Namespace, Name string
}

// Record is the stored holder of a name.
type Record struct {
	V        int     `json:"v"`
	Instance yr.ID   `json:"instance"` // or a resource group
	Node     yr.Node `json:"node"`
	Bundles  int     `json:"bundles,omitempty"`
	Claim    yr.ID   `json:"claim,omitzero"` // makes each record unique

	Expendable bool `json:"expendable,omitempty"` // the name is free while its node is unreachable
}

// Encode returns the stored form.
func (r Record) Encode() []byte {
	b, _ := json.Marshal(r) // strings and numbers always encode
	return b
}

// Client makes one node's requests to the registry.
type Client struct {
	loop     *loop.Loop
	registry Registry
	cluster  Cluster
}

// New returns a client. cluster is nil on a standalone node.
func New(l *loop.Loop, registry Registry, cluster Cluster) *Client {
	return &Client{l, registry, cluster}
}

func (c *Client) newRecord(r Record) []byte {
	r.V, r.Node, r.Claim = 1, c.loop.Node, c.loop.Tag.NewID()
	return r.Encode()
}

// isOutage reports whether no leader has answered, or the leader has not yet heard from this node again.
func isOutage(err error) bool { return yr.CodeOf(err) == yr.Communication }

// awaitLeader queues a request, and repeats it during an outage of up to maxOutage. Its tenant's later requests wait.
func (c *Client) awaitLeader(key Key, request func(context.Context) (Record, error), done func(Record, error)) {
	began := time.Now()
	c.loop.Serial(key.Tenant, func(ctx context.Context) {
		holder, err := request(ctx)
		for isOutage(err) && time.Since(began) < maxOutage && retry.Sleep(ctx, retryInterval) {
			holder, err = request(ctx)
		}
		c.loop.Do(func() { done(holder, err) })
	})
}

// Claim takes a name for claimant.Instance. If another node has the name, holder.Node is set.
func (c *Client) Claim(key Key, claimant Record, done func(record []byte, holder Record, err error)) {
	id, record := claimant.Instance, c.newRecord(claimant)
	c.awaitLeader(key,
		func(ctx context.Context) (Record, error) { return c.claim(ctx, key, id, record) },
		func(holder Record, err error) { done(record, holder, err) })
}

// claim replaces a stale record: one that a crash of this node has left, one of a dead node, or one for the same ID.
func (c *Client) claim(ctx context.Context, key Key, id yr.ID, record []byte) (Record, error) {
	for range 3 {
		old, claimed, err := c.registry.Claim(ctx, key.Tenant, key.Namespace, key.Name, record)
		if err != nil || claimed || bytes.Equal(old, record) { // the response to an earlier attempt may have been lost
			return Record{}, err
		}
		var holder Record
		if json.Unmarshal(old, &holder) == nil && holder.Node != c.loop.Node && holder.Instance != id && !c.holderDead(ctx, holder) {
			if c.cluster == nil {
				return Record{}, yr.E("claim", yr.InstanceDuplicated, "the name is taken by instance %s on node %s", holder.Instance, holder.Node)
			}
			return holder, nil
		}
		// In one step, because a lookup must never find the name of a recovered instance free.
		if replaced, err := c.registry.Replace(ctx, key.Tenant, key.Namespace, key.Name, old, record); err != nil || replaced {
			return Record{}, err
		}
	}
	return Record{}, yr.E("claim", yr.InstanceDuplicated, "others keep taking the name; try again")
}

// Release frees a name if it still has this record.
func (c *Client) Release(key Key, record []byte) {
	c.loop.Serial(key.Tenant, func(ctx context.Context) {
		switch err := c.registry.Drop(ctx, key.Tenant, key.Namespace, key.Name, record); {
		case isOutage(err): // The record is unique, so later requests and a shutdown need not wait for its removal.
			c.loop.Do(func() { c.loop.After(retryInterval, func() { c.Release(key, record) }) })
		case err != nil:
			c.loop.Log.Warn().Err(err).Str("name", key.Name).Msg("a name could not be released; the next claim will replace it")
		}
	})
}

// Renew replaces the record of a name in a new incarnation of this node. record is nil if id has lost the name.
func (c *Client) Renew(key Key, id yr.ID, done func(record []byte)) {
	c.loop.Serial(key.Tenant, func(ctx context.Context) {
		holder, old, err := c.read(ctx, key)
		record, replaced := c.newRecord(holder), false
		if holder.Instance == id && holder.Node == c.loop.Node {
			replaced, err = c.registry.Replace(ctx, key.Tenant, key.Namespace, key.Name, old, record)
		}
		c.loop.Do(func() {
			switch {
			case err != nil:
				c.loop.After(retryInterval, func() { c.Renew(key, id, done) })
			case replaced:
				done(record)
			default:
				done(nil)
			}
		})
	})
}

// read returns a zero holder if the name is free or its record is unreadable.
func (c *Client) read(ctx context.Context, key Key) (holder Record, raw []byte, err error) {
	raw, found, err := c.registry.Find(ctx, key.Tenant, key.Namespace, key.Name)
	if err != nil || !found || json.Unmarshal(raw, &holder) != nil {
		return Record{}, nil, err
	}
	return holder, raw, nil
}

// Find returns the holder of a name. Its Node is empty if the name is free or its node is dead.
func (c *Client) Find(key Key, done func(Record, error)) {
	c.awaitLeader(key, func(ctx context.Context) (Record, error) {
		holder, _, err := c.read(ctx, key)
		if holder.Node != "" && c.holderDead(ctx, holder) {
			holder.Node = ""
		}
		return holder, err
	}, done)
}

// FindPeer returns the holder of a name. Its Node is empty unless that is another node, and not dead.
func (c *Client) FindPeer(key Key, done func(Record, error)) {
	c.loop.Serial(key.Tenant, func(ctx context.Context) {
		holder, _, err := c.read(ctx, key)
		// A node that died before this one joined would never respond, and its death is not announced again.
		if holder.Node == c.loop.Node || holder.Node != "" && c.cluster.Gone(ctx, holder.Node) {
			holder.Node = ""
		}
		c.loop.Do(func() { done(holder, err) })
	})
}

// LeaseExpired reports whether the leader may have declared this node dead, so that others may have its names.
func (c *Client) LeaseExpired() bool {
	return c.cluster != nil && !c.loop.Now().Before(c.cluster.Authority())
}

// Verify checks that id still has a name. If the registry does not respond, it is assumed to.
func (c *Client) Verify(key Key, id yr.ID, done func(holds bool)) {
	c.loop.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, retryInterval)
		defer cancel()
		holder, _, err := c.read(ctx, key)
		c.loop.Do(func() { done(err != nil || holder.Instance == id) })
	})
}

// holderDead prefers the claim's tag, because a recovered instance keeps the tag of the node that it has outlived.
func (c *Client) holderDead(ctx context.Context, holder Record) bool {
	return c.Gone(ctx, holder.Node, cmp.Or(holder.Claim, holder.Instance).Tag())
}

// Gone reports whether the leader knows that a node is dead. It blocks, and is called without the lock.
func (c *Client) Gone(ctx context.Context, node yr.Node, tag yr.Tag) bool {
	if c.cluster == nil || node == c.loop.Node {
		return false
	}
	_, err := c.cluster.Locate(ctx, tag)
	return yr.CodeOf(err) == yr.ObjectNotFound || yr.CodeOf(err) == yr.InstanceExited
}
