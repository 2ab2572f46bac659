// Package owners says which node has the queue of a function: the first that was asked for it, for
// as long as it lives and the function is used. That is a record under the node's lease.
package owners

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

const (
	ownerPrefix = "services/owners/"
	leasePrefix = "services/leases/"

	leaseTime  = 6 * time.Second // a second longer than a silent node counts as living
	renewEvery = time.Second
	askTimeout = 3 * time.Second
	unusedTime = 30 * time.Second // after which a function is given up, or its owner forgotten
)

// Owner is a node.
type Owner struct {
	Node    yr.Node       `json:"node"`
	Address string        `json:"address"`
	Lease   durable.Lease `json:"-"` // 0: the records did not answer, and this node stands in
}

// Table is what one node knows of owners. New, Run.
type Table struct {
	records durable.Store
	asking  singleflight.Group

	mu    sync.Mutex
	self  Owner
	known map[yr.URN]*entry // by draft
}

type entry struct {
	Owner
	used time.Time
}

// New makes the table of a node.
func New(records durable.Store, node yr.Node, address string) *Table {
	return &Table{records: records, self: Owner{Node: node, Address: address}, known: map[yr.URN]*entry{}}
}

func key(u yr.URN) string { return ownerPrefix + string(u.Tenant) + "/" + u.Name }

func leaseKey(l durable.Lease) string { return leasePrefix + strconv.FormatUint(uint64(l), 10) }

// Of returns the owner of a function, which is this node if it had none. While the records do
// not answer this node stands in: too many instances are better than no answer.
//
// hot: once per request.
func (t *Table) Of(u yr.URN, now time.Time) Owner {
	u = u.Draft()
	t.mu.Lock()
	if e := t.known[u]; e != nil {
		e.used = now
		t.mu.Unlock()
		return e.Owner
	}
	t.mu.Unlock()
	owner, _, _ := t.asking.Do(key(u), func() (any, error) {
		ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
		defer cancel()
		owner, err := t.claim(ctx, key(u))
		if err != nil {
			owner = Owner{Node: t.self.Node, Address: t.self.Address}
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		t.known[u] = &entry{owner, now}
		return owner, nil
	})
	return owner.(Owner)
}

// Has reports whether this node is known to be the owner.
func (t *Table) Has(u yr.URN) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.known[u.Draft()]
	return e != nil && e.Node == t.self.Node
}

// Doubt has the next Of ask the records, unless this node is the owner.
func (t *Table) Doubt(u yr.URN) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.known[u.Draft()]; e != nil && e.Node != t.self.Node {
		delete(t.known, u.Draft())
	}
}

func (t *Table) claim(ctx context.Context, key string) (Owner, error) {
	for {
		record, found, err := t.records.Get(ctx, key)
		if err != nil {
			return Owner{}, err
		}
		owner := Owner{Lease: record.Lease}
		// A record with this node's name is of a daemon that has crashed.
		if found && json.Unmarshal(record.Value, &owner) == nil && owner.Node != t.self.Node {
			return owner, nil
		}
		owner = Owner{Node: t.self.Node, Address: t.self.Address}
		if owner.Lease, err = t.Lease(ctx); err != nil {
			return owner, err
		}
		value, _ := json.Marshal(owner)
		result, err := t.records.Apply(ctx, durable.Txn{
			If: []durable.Condition{{Key: key, Revision: record.Revision}},
			Do: []durable.Write{{Key: key, Value: value, Lease: owner.Lease}},
		})
		if err != nil || result.OK {
			return owner, err
		}
	}
}

func (t *Table) lease() durable.Lease {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.self.Lease
}

// Lease returns the lease that ends with this daemon. It is granted when it is first needed.
func (t *Table) Lease(ctx context.Context) (durable.Lease, error) {
	lease, err, _ := t.asking.Do(leasePrefix, func() (any, error) {
		if lease := t.lease(); lease != 0 {
			return lease, nil
		}
		lease, err := t.records.Grant(ctx, leaseTime)
		if err == nil {
			_, err = t.records.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: leaseKey(lease), Value: []byte(t.self.Node), Lease: lease}}})
		}
		if err == nil {
			t.mu.Lock()
			t.self.Lease = lease
			t.mu.Unlock()
		}
		return lease, err
	})
	return lease.(durable.Lease), err
}

// Ended reports whether the daemon that had a lease is known to be gone.
func (t *Table) Ended(ctx context.Context, lease durable.Lease) bool {
	_, found, err := t.records.Get(ctx, leaseKey(lease))
	return err == nil && !found
}

// Run keeps the lease and the table true until ctx ends, and gives everything up then.
func (t *Table) Run(ctx context.Context) {
	tick := time.NewTicker(renewEvery)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case now := <-tick.C:
			step, cancel := context.WithTimeout(ctx, askTimeout)
			t.renew(step)
			t.release(step, now)
			t.refresh(step)
			cancel()
		}
	}
	if lease := t.lease(); lease != 0 {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), renewEvery)
		defer cancel()
		_ = t.records.Revoke(last, lease) // or it runs out
	}
}

func (t *Table) renew(ctx context.Context) {
	lease := t.lease()
	if lease == 0 || !errors.Is(t.records.Renew(ctx, lease), durable.ErrLeaseGone) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.self.Lease = 0
}

// release gives up what nobody asks for.
func (t *Table) release(ctx context.Context, now time.Time) {
	var txn durable.Txn
	t.mu.Lock()
	for u, e := range t.known {
		if now.Sub(e.used) < unusedTime || len(txn.Do) == durable.MaxTxn/2 {
			continue
		}
		delete(t.known, u)
		if e.Lease != 0 && e.Owner == t.self {
			txn.If = []durable.Condition{{Lease: e.Lease}}
			txn.Do = append(txn.Do, durable.Write{Key: key(u), Delete: true})
		}
	}
	t.mu.Unlock()
	if len(txn.Do) > 0 {
		_, _ = t.records.Apply(ctx, txn) // or this node stays the owner, which does no harm
	}
}

// refresh forgets the owners that the records no longer name.
func (t *Table) refresh(ctx context.Context) {
	t.mu.Lock()
	before := maps.Clone(t.known)
	t.mu.Unlock()
	leases := map[string]durable.Lease{}
	for from, more := ownerPrefix, len(before) > 0; more; {
		page, err := t.records.Range(ctx, from, durable.PrefixEnd(ownerPrefix), 0)
		if err != nil {
			return
		}
		for _, r := range page.Records {
			leases[r.Key], from = r.Lease, r.Key+"\x00"
		}
		more = page.More
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for u, e := range before {
		if t.known[u] == e && (e.Lease == 0 || leases[key(u)] != e.Lease) {
			delete(t.known, u)
		}
	}
}
