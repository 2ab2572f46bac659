package table

import (
	"cmp"
	"slices"
	"time"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Who waits for an object, and from which place each of them reads.

// A want waits for a source.
type want struct {
	*item
	name   name
	by     *member
	serial uint64
	since  time.Time
	again  bool // its first source has failed: it takes what there is now, or nothing
}

func (t *Table) want(m *member, in *message) {
	for _, it := range in.GetItems() {
		if m.wants[it.GetTicket()] != nil || m.places[it.GetTicket()] != nil {
			continue
		}
		t.serial++
		w := &want{item: it, name: name{m.Tenant, it.GetKey()}, by: m, serial: t.serial, since: t.now, again: in.GetAgain()}
		m.wants[it.GetTicket()] = w
		t.waiting[w.name] = append(t.waiting[w.name], w)
		t.woken = append(t.woken, w.name)
	}
}

func (t *Table) forget(w *want) {
	delete(w.by.wants, w.GetTicket())
	t.waiting[w.name] = slices.DeleteFunc(t.waiting[w.name], func(v *want) bool { return v == w })
	if len(t.waiting[w.name]) == 0 {
		delete(t.waiting, w.name)
	}
}

// wake gives sources to those who can have one now, in the order in which they
// asked. So a call reads only from calls that were served before it, whichever keys
// they share, and receivers never wait for each other in a circle.
func (t *Table) wake() {
	var wants []*want
	seen := map[name]bool{}
	for _, n := range t.woken {
		if len(t.waiting[n]) > 0 && !seen[n] {
			seen[n] = true
			wants = append(wants, t.waiting[n]...)
		}
	}
	t.woken = nil
	slices.SortFunc(wants, func(a, b *want) int { return cmp.Compare(a.serial, b.serial) })
	grants := map[*member]*message{}
	for _, w := range wants {
		result, err := t.grant(w)
		if err != nil {
			result = &item{Ticket: w.GetTicket(), Code: code(yr.CodeOf(err)), Text: err.Error()}
		}
		if result == nil {
			continue
		}
		t.forget(w)
		if grants[w.by] == nil {
			grants[w.by] = &message{Kind: wirepb.DeviceMessage_GRANT}
			t.send(w.by, grants[w.by])
		}
		grants[w.by].Items = append(grants[w.by].Items, result)
	}
}

// grant returns neither an item nor an error for a want that goes on waiting.
func (t *Table) grant(w *want) (*item, error) {
	var source *place
	o := t.objects[w.name]
	if o != nil {
		if err := o.fits(w); err != nil {
			return nil, err
		}
		source = o.choose(w)
	}
	if source == nil {
		if w.again {
			return nil, yr.E(w.name.op(), yr.ObjectNotFound, "no other process holds it")
		}
		return nil, nil
	}
	source.readers++
	p := &place{
		object: o, holder: w.by, ticket: w.GetTicket(), device: w.GetDevice(), source: source, from: source.holder.Member,
		serves: !o.once && slices.Equal(w.GetSizes(), o.sizes),
	}
	t.add(p)
	return &item{Ticket: p.ticket, Object: o.id, Copy: p.serves, Node: string(source.holder.Node), Member: source.holder.ID, Source: source.ticket}, nil
}

// fits checks that an object is what a want takes it for.
func (o *object) fits(w *want) error {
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
		// What is published is gone afterwards, so it is taken whole.
		if has := o.sizes[i]; w.GetOffset() > has || size > has-w.GetOffset() || o.once && size != has {
			return yr.E(op, yr.ParamInvalid, "blob %d has %d bytes, and %d from offset %d were asked for", i, has, size, w.GetOffset())
		}
	}
	return nil
}

// choose returns the best source for a want, nil if there is none.
//
// One on the receiver's node comes first, even if it is still receiving: bytes
// enter a node once. There, one that is whole. Between nodes, the node that sends to
// the fewest others, so that a broadcast is a tree and not a star, and on it the
// process with the fewest readers. Then the oldest.
func (o *object) choose(w *want) *place {
	sending := map[yr.Node]int{}
	for _, p := range o.places {
		if p.source != nil && p.from.Node != p.holder.Node {
			sending[p.from.Node]++
		}
	}
	var best *place
	var least [4]int
	for _, p := range o.places {
		if !p.sound() || slices.Contains(w.GetAvoid(), p.holder.ID) || o.once && p.readers > 0 || p.holder == w.by && p.source != nil {
			continue
		}
		receiving := 0
		if p.source != nil {
			receiving = 1
		}
		cost := [4]int{0, receiving}
		if p.holder.Node != w.by.Node {
			cost = [4]int{1, sending[p.holder.Node], p.readers, receiving}
		}
		if best == nil || slices.Compare(cost[:], least[:]) < 0 {
			best, least = p, cost
		}
	}
	return best
}

// sound says whether a place has all bytes, or is getting them from one that is sound.
func (p *place) sound() bool {
	for ; p != nil; p = p.source {
		if p.gone || !p.serves {
			return false
		}
	}
	return true
}
