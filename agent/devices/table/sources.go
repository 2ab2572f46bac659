package table

import (
	"cmp"
	"slices"
	"time"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Waiters for objects, and the choice of a source replica for each.

// waiter is a request for an object that has no source yet.
type waiter struct {
	*item
	name   name
	member *member
	serial uint64
	since  time.Time
	retry  bool // the first source failed, so fail instead of waiting if there is no other
}

func (t *Table) addWaiters(m *member, in *message) {
	for _, it := range in.GetItems() {
		if m.waiters[it.GetTicket()] != nil || m.replicas[it.GetTicket()] != nil {
			continue
		}
		t.serial++
		w := &waiter{item: it, name: name{m.Tenant, it.GetKey()}, member: m, serial: t.serial, since: t.now, retry: in.GetAgain()}
		m.waiters[it.GetTicket()] = w
		t.waiting[w.name] = append(t.waiting[w.name], w)
		t.woken = append(t.woken, w.name)
	}
}

func (t *Table) removeWaiter(w *waiter) {
	delete(w.member.waiters, w.GetTicket())
	t.waiting[w.name] = slices.DeleteFunc(t.waiting[w.name], func(v *waiter) bool { return v == w })
	if len(t.waiting[w.name]) == 0 {
		delete(t.waiting, w.name)
	}
}

// wake assigns sources to waiters in request order. A call therefore reads only from calls that were served before it, whichever keys they
// share, and receivers cannot deadlock.
func (t *Table) wake() {
	var wants []*waiter
	seen := map[name]bool{}
	for _, n := range t.woken {
		if len(t.waiting[n]) > 0 && !seen[n] {
			seen[n] = true
			wants = append(wants, t.waiting[n]...)
		}
	}
	t.woken = nil
	slices.SortFunc(wants, func(a, b *waiter) int { return cmp.Compare(a.serial, b.serial) })
	grants := map[*member]*message{}
	for _, w := range wants {
		result, err := t.grant(w)
		if err != nil {
			result = &item{Ticket: w.GetTicket(), Code: code(yr.CodeOf(err)), Text: err.Error()}
		}
		if result == nil {
			continue
		}
		t.removeWaiter(w)
		if grants[w.member] == nil {
			grants[w.member] = &message{Kind: wirepb.DeviceMessage_GRANT}
			t.send(w.member, grants[w.member])
		}
		grants[w.member].Items = append(grants[w.member].Items, result)
	}
}

// grant assigns a source to a waiter. It returns nil, nil if the waiter must keep waiting.
func (t *Table) grant(w *waiter) (*item, error) {
	var source *replica
	o := t.objects[w.name]
	if o != nil {
		if err := o.checkMatch(w); err != nil {
			return nil, err
		}
		source = o.choose(w)
	}
	if source == nil {
		if w.retry {
			return nil, yr.E(w.name.op(), yr.ObjectNotFound, "no other process holds it")
		}
		return nil, nil
	}
	source.readers++
	source.holder.readers++
	p := &replica{
		object: o, holder: w.member, ticket: w.GetTicket(), device: w.GetDevice(), source: source, from: source.holder.Member,
		serves: !o.once && slices.Equal(w.GetSizes(), o.sizes),
	}
	t.add(p)
	return &item{Ticket: p.ticket, Object: o.id, Copy: p.serves, Node: string(source.holder.Node), Member: source.holder.ID, Source: source.ticket}, nil
}

// checkMatch checks that an object has the kind and the sizes that a waiter expects.
func (o *object) checkMatch(w *waiter) error {
	op := o.name.op()
	switch {
	case o.once && !w.GetOnce():
		return yr.E(op, yr.ParamInvalid, "it was published; subscribe to it")
	case !o.once && w.GetOnce():
		return yr.E(op, yr.ParamInvalid, "it was set, not published; get it")
	case len(w.GetSizes()) != len(o.sizes):
		return yr.E(op, yr.ParamInvalid, "it has %d blobs, and %d were given to receive it", len(o.sizes), len(w.GetSizes()))
	}
	for i, size := range w.GetSizes() {
		// A published object is consumed by its receiver, so it must be read in full.
		if has := o.sizes[i]; w.GetOffset() > has || size > has-w.GetOffset() || o.once && size != has {
			return yr.E(op, yr.ParamInvalid, "blob %d has %d bytes, and %d from offset %d were asked for", i, has, size, w.GetOffset())
		}
	}
	return nil
}

// choose returns the best source for a waiter, or nil.
//
// Replicas on the receiver's node come first, complete ones before those still receiving, so that bytes enter a node only once. Among
// remote replicas, it prefers the node with the fewest outgoing transfers, which makes a broadcast a tree, and then the process with the
// fewest readers. The readers of other objects count last, which spreads the keys of one call over their holders.
// Ties go to the oldest replica.
func (o *object) choose(w *waiter) *replica {
	sending := map[yr.Node]int{}
	for _, p := range o.replicas {
		if p.source != nil && p.from.Node != p.holder.Node {
			sending[p.from.Node]++
		}
	}
	var best *replica
	var least [5]int
	for _, p := range o.replicas {
		if !p.usable() || slices.Contains(w.GetAvoid(), p.holder.ID) || o.once && p.readers > 0 || p.holder == w.member && p.source != nil {
			continue
		}
		receiving := 0
		if p.source != nil {
			receiving = 1
		}
		cost := [5]int{0, receiving}
		if p.holder.Node != w.member.Node {
			cost = [5]int{1, sending[p.holder.Node], p.readers, receiving, p.holder.readers}
		}
		if best == nil || slices.Compare(cost[:], least[:]) < 0 {
			best, least = p, cost
		}
	}
	return best
}

// usable reports whether a replica is complete, or is receiving from a usable replica.
func (p *replica) usable() bool {
	for ; p != nil; p = p.source {
		if p.gone || !p.serves {
			return false
		}
	}
	return true
}
