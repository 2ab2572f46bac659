package data

import (
	"context"
	"errors"
	"time"

	"yr/agent/keys"
	"yr/agent/values"
	"yr/pkg/suspend"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/store/binding"
)

// The wiring of keys. agent/keys decides what each key is bound to, and agent/values holds large values. keyset.go, keyget.go and keyask.go
// decode the requests of sessions.

// keyState is guarded by System.mu.
type keyState[W any] struct {
	*values.Node[W]
	large       *values.Objects[W] // access through System.objects
	table       *binding.Table     // what keys are bound to
	places      *binding.Table     // locations of large values; guarded by the router's lock
	second      secondLevel[W]     // zero without a second level
	loads       []slotLoad         // of the second level
	incarnation uint64             // of this node; 0 until known
	slots       *yr.SlotMap        // the latest slot map
	counts      keyCounts
	shares      tableShares[W]

	incrementReceipts, writeReceipts receiptSupport

	// Scratch buffers, so that large batches do not allocate per key.
	writes []keys.Write
	names  [][]byte
}

// defaultKeyTimeout applies to key requests without a timeout.
const defaultKeyTimeout = time.Minute

// openKeys opens the key tables, recovering those of the previous daemon.
func (d *System[W]) openKeys() (err error) {
	k := &d.keyState
	k.incrementReceipts.release, k.writeReceipts.release = promisesRelease, repeatedWritesRelease
	if k.places, err = binding.Open(d.opt.Store, "places"); err != nil {
		return err
	}
	k.places.Essential = true // A value whose location is not recorded would be lost in a crash.
	if k.table, err = binding.Open(d.opt.Store, "keys"); err != nil {
		return err
	}
	k.shares = tableShares[W]{d: d, accounts: map[string]*tableAccount{}}
	k.table.Observe(k.shares.count)
	o := keys.Options{Node: d.opt.Node, Tag: d.opt.Tag, Shares: d.opt.Store.Shares(), MayGrow: k.shares.mayGrow}
	if d.opt.Leader != nil {
		cluster := keyCluster[W]{d.opt.Leader, d}
		o.Cluster, o.Groups, o.ClusterTime = cluster, cluster, cluster.ClusterTime
		o.Suspended = suspend.Total
	}
	if d.opt.Second != nil {
		k.second = newSecondLevel(d, d.opt.Second)
		o.SecondLevel = k.second
	}
	d.lockRouter()
	k.large = d.opt.Objects(k.places) // before values.New, which resumes the previous daemon's saves
	k.Node = values.New(values.Options[W]{
		Host: valuesHost[W]{d}, Objects: k.large, Bound: &evictingTable[W]{Table: k.table, d: d}, Keys: o, Log: d.opt.Log,
		Memory: d.opt.Store.Meter(),
	})
	return d.loadKeys()
}

// objects takes the router's lock, and returns the large values.
func (d *System[W]) objects() *values.Objects[W] {
	d.lockRouter()
	return d.keyState.large
}

// valuesHost implements values.Host.
type valuesHost[W any] struct{ d *System[W] }

func (h valuesHost[W]) Now() time.Time                      { return h.d.now }
func (h valuesHost[W]) Later(after time.Duration, f func()) { h.d.after(after, f) }
func (h valuesHost[W]) Lock()                               { h.d.lockRouter() }

func (h valuesHost[W]) Load(full []byte, version uint64, done func(values.Loaded, error)) {
	b, k := h.d.keyState.second, secondKey(full)
	b.work(func(ctx context.Context) {
		l, err := b.load(ctx, k, version)
		h.d.withLock(func() { done(l, err) })
	})
}

// keys handles a key request.
//
// hot: once per request.
func (s *Session[W]) keys(h wire.Header, body []byte) error {
	s.keysAsked(h, body)
	switch h.Type { //nolint:exhaustive // the caller has looked
	case wire.KeySetType:
		return s.keySet(h.Flags, h.Corr, body)
	case wire.KeyGetType:
		return s.keyGet(h.Flags, h.Corr, body)
	case wire.KeyNamesType:
		return s.keyNames(h.Flags, h.Corr, body)
	}
	m := &wirepb.KeyAsk{}
	if err := wire.DecodeMessage(h.Type, body, m); err != nil {
		return err
	}
	s.keyAsk(h.Flags, h.Corr, m)
	return nil
}

// namespace returns the namespace of a request's keys: the tenant's own, or the tenant's hidden namespace, which only the SDK uses.
//
// hot: every key request.
func (s *Session[W]) namespace(flags uint8) yr.Tenant {
	if flags&wire.KeyHidden != 0 {
		return s.tenant.Hidden()
	}
	return s.tenant
}

// Check verifies the invariants that hold between critical sections.
func (d *System[W]) Check() (err error) {
	d.Whole(func() {
		k := &d.keyState
		err = errors.Join(k.table.Check(), k.places.Check(), k.large.Check(), d.streams.Check())
	})
	return err
}
