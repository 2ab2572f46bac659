package ownership

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"yr/pkg/durable"
	"yr/pkg/portable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// Causes for the end of a term.
var (
	ErrLeaseLost  = errors.New("this node's lease has ended")
	ErrHandedOver = errors.New("this node is being drained")
)

// Key identifies an owner record.
type Key struct {
	Name string
	// Packed selects the encoding of task records, a byte 1 followed by MessagePack, instead of JSON.
	Packed bool
}

// Owner is the node that owns a key.
type Owner struct {
	Node    yr.Node `json:"node"` // empty if the key has no owner
	Address string  `json:"address"`

	Lease durable.Lease `json:"-"`
	// Term is the revision of the owner record. It grows with every new owner, and serves as the fencing token for writes.
	Term durable.Revision `json:"-"`
}

func (k Key) encode(o Owner) (value []byte) {
	if k.Packed {
		value, _ = portable.Append([]byte{1}, o, nil)
	} else {
		value, _ = json.Marshal(o)
	}
	return value
}

func (k Key) decode(r durable.Record) (o Owner, err error) {
	if k.Packed && len(r.Value) > 0 {
		err = portable.Decode(r.Value[1:], &o, nil)
	} else {
		err = json.Unmarshal(r.Value, &o)
	}
	o.Lease, o.Term = r.Lease, r.Revision
	return o, err
}

// Owner reads the current owner of a key.
func (m *Member) Owner(ctx context.Context, k Key) (Owner, error) {
	r, found, err := m.Records.Get(ctx, k.Name)
	if err != nil || !found {
		return Owner{}, err
	}
	return k.decode(r)
}

// claim tries to acquire a key, and returns the resulting owner. It starts a new term if the key is free, is still in handoverTerm, or
// already names this node, as it may after a crash of the daemon.
func (m *Member) claim(ctx context.Context, k Key, handoverTerm durable.Revision) (Owner, error) {
	for {
		old, err := m.Owner(ctx, k)
		if err != nil || old.Node != "" && old.Node != m.Node && old.Term != handoverTerm {
			return old, err
		}
		own := Owner{Node: m.Node, Address: m.Address}
		if own.Lease, err = m.Lease(ctx); err != nil {
			return Owner{}, err
		}
		result, err := m.Records.Apply(ctx, durable.Txn{
			If: []durable.Condition{{Key: k.Name, Revision: old.Term}},
			Do: []durable.Write{{Key: k.Name, Value: k.encode(own), Lease: own.Lease}},
		})
		own.Term = result.Revision
		if err != nil || result.OK {
			return own, err
		}
	}
}

// release ends a term of this node. After an error, the node may still be the owner.
func (m *Member) release(ctx context.Context, k Key, own Owner) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_, err := m.Records.Apply(ctx, durable.Txn{
		If: []durable.Condition{{Key: k.Name, Revision: own.Term}},
		Do: []durable.Write{{Key: k.Name, Delete: true}},
	})
	return err
}

// Hold acquires a key if it is free, calls run, and then releases the key. The term's context ends with ctx, with ErrLeaseLost, or with
// ErrHandedOver when this node drains. A draining master keeps its keys if no other master is ready, just as it keeps the records.
func (m *Member) Hold(ctx context.Context, k Key, run func(term context.Context, own Owner)) error {
	if m.mustHandOver(ctx) {
		return ErrHandedOver
	}
	own, err := m.claim(ctx, k, 0)
	if err != nil || own.Node != m.Node {
		return err
	}
	term, cancel := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		cancel(m.watchTerm(term, own))
	}()
	m.held.Add(1)
	defer m.held.Add(-1)
	run(term, own)
	cancel(nil)
	<-watched
	for m.release(ctx, k, own) != nil && m.CurrentLease() == own.Lease && retry.Sleep(ctx, m.LeaseTTL/5) {
		continue
	}
	return nil
}

// watchTerm blocks until the term must end, and returns the cause.
func (m *Member) watchTerm(term context.Context, own Owner) error {
	for term.Err() == nil {
		changed := m.Changed()
		if m.CurrentLease() != own.Lease {
			return ErrLeaseLost
		}
		if m.mustHandOver(term) {
			return ErrHandedOver
		}
		var again <-chan time.Time
		if m.Draining() {
			again = time.After(m.LeaseTTL / 5)
		}
		select {
		case <-term.Done():
		case <-changed:
		case <-again:
		}
	}
	return nil
}

func (m *Member) mustHandOver(ctx context.Context) bool {
	if !m.Draining() {
		m.noSuccessor.Store(false)
		return false
	}
	masters, err := m.successors(ctx, true)
	m.noSuccessor.Store(err == nil && len(masters) == 0)
	return len(masters) > 0
}
