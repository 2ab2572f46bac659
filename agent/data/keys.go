package data

import (
	"context"
	"errors"
	"time"

	"yr/agent/keys"
	"yr/agent/values"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/store/binding"
)

// Keys, as far as this node has to do with them. What each key is bound to is
// decided by agent/keys, and agent/values has the bytes of large values; this is what
// they stand on, and the frames of sessions that become their questions (keyset.go,
// keyget.go, keyask.go).

// keyring is guarded by System.mu.
type keyring[W any] struct {
	*values.Node[W]
	large  *values.Objects[W] // see objects
	table  *binding.Table     // what keys are bound to
	places *binding.Table     // where large values lie; under the router's lock
	second secondLevel[W]     // if there is one
	loads  []slotLoad         // of the second level
	life   uint64             // incarnation of this node, 0: not known yet
	slots  *yr.SlotMap        // the last one
	counts keyCounts

	// Scratch, so that a batch of ten thousand keys allocates nothing for each.
	writes []keys.Write
	names  [][]byte
}

// keyPatience is how long a question about keys may take that names no time.
const keyPatience = time.Minute

// openKeys finds what an earlier daemon knew of keys, if there was one.
func (d *System[W]) openKeys() (err error) {
	k := &d.keyring
	if k.places, err = binding.Open(d.opt.Store, "places"); err != nil {
		return err
	}
	if k.table, err = binding.Open(d.opt.Store, "keys"); err != nil {
		return err
	}
	o := keys.Options{Node: d.opt.Node, Tag: d.opt.Tag}
	if d.opt.Leader != nil {
		o.Cluster = keyCluster[W]{d.opt.Leader, d}
	}
	if d.opt.Second != nil {
		k.second = newSecondLevel(d, d.opt.Second)
		o.SecondLevel = k.second
	}
	d.lock()
	k.large = d.opt.Objects(k.places) // first: New saves values again that an earlier daemon was saving
	k.Node = values.New(values.Options[W]{Host: valuesHost[W]{d}, Objects: k.large, Bound: k.table, Keys: o, Log: d.opt.Log})
	return nil
}

// objects returns the large values, with the router's lock.
func (d *System[W]) objects() *values.Objects[W] {
	d.lock()
	return d.keyring.large
}

// valuesHost is the data system as agent/values sees it.
type valuesHost[W any] struct{ d *System[W] }

func (h valuesHost[W]) Now() time.Time                      { return h.d.now }
func (h valuesHost[W]) Later(after time.Duration, f func()) { h.d.later(after, f) }
func (h valuesHost[W]) Lock()                               { h.d.lock() }

func (h valuesHost[W]) Load(full []byte, version uint64, done func(values.Loaded, error)) {
	b, k := h.d.keyring.second, secondKey(full)
	b.work(func(ctx context.Context) {
		l, err := b.load(ctx, k, version)
		h.d.turn(func() { done(l, err) })
	})
}

// keys handles a question about keys.
//
// hot: once per question.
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

// realm is whose keys a question is about: its tenant's, or those that the SDK keeps
// for the tenant, which no key of a program can name.
//
// hot: every question about keys.
func (s *Session[W]) realm(flags uint8) yr.Tenant {
	if flags&wire.KeyHidden != 0 {
		return s.tenant.Hidden()
	}
	return s.tenant
}

// Check verifies what must hold between turns.
func (d *System[W]) Check() (err error) {
	d.Whole(func() {
		k := &d.keyring
		err = errors.Join(k.table.Check(), k.places.Check(), k.large.Check(), d.streams.Check())
	})
	return err
}
