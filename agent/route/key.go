package route

import (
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

// keyring is guarded by Router.mu.
type keyring struct {
	*values.Node[waiter]
	table  *binding.Table // what keys are bound to
	places *binding.Table // where large values lie
	second secondLevel    // if there is one
	loads  []slotLoad     // of the second level
	next   time.Time      // when the clock ticks, at the latest
	life   uint64         // incarnation of this node, 0: not known yet
	slots  *yr.SlotMap    // the last one
	counts keyCounts
	met    map[yr.Node]bool // nodes that this daemon has been linked with

	// Scratch, so that a batch of ten thousand keys allocates nothing for each.
	writes []keys.Write
	names  [][]byte
}

// keyPatience is how long a question about keys may take that names no time.
const keyPatience = time.Minute

// openKeys finds what an earlier daemon knew of keys, if there was one.
func (r *Router) openKeys() (err error) {
	k := &r.keyring
	if k.places, err = binding.Open(r.opt.Store, "places"); err != nil {
		return err
	}
	if k.table, err = binding.Open(r.opt.Store, "keys"); err != nil {
		return err
	}
	r.now = r.opt.Now()
	k.met = map[yr.Node]bool{}
	k.next = r.now.Add(tickIdle)
	o := keys.Options{Node: r.opt.Node, Tag: r.opt.Tag}
	if r.opt.Cluster != nil {
		o.Cluster = keyCluster{r.opt.Cluster, r}
	}
	r.mu.Lock() // what it begins in the background may come back at once
	defer r.mu.Unlock()
	if r.opt.Second != nil {
		k.second = newSecondLevel(r, r.opt.Second)
		o.SecondLevel = k.second
	}
	k.Node = values.New(values.Options[waiter]{Host: valuesHost{r}, Names: r.names, Copies: r.cache, Places: k.places, Bound: k.table, Keys: o, Log: r.opt.Log})
	return nil
}

// keys handles a question about keys.
//
// hot: once per question.
func (s *Session) keys(h wire.Header, body []byte) error {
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
func (s *Session) realm(flags uint8) yr.Tenant {
	if flags&wire.KeyHidden != 0 {
		return s.job.tenant.Hidden()
	}
	return s.job.tenant
}

// tickKeys does what time brings about and says when to look again.
func (r *Router) tickKeys() time.Duration {
	if next := r.keyring.Tick(); next != 0 {
		return min(next, tickIdle)
	}
	return tickIdle
}

// by has the clock tick at a time, or soon after.
func (r *Router) by(t time.Time) {
	if t.Before(r.keyring.next) {
		r.keyring.next = t
		r.soon()
	}
}

// checkKeys verifies the tables of keys; Check calls it.
func (r *Router) checkKeys() error {
	k := &r.keyring
	return errors.Join(k.table.Check(), k.places.Check(), k.Check())
}
