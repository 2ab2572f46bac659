package route

import (
	"fmt"
	"slices"

	"yr/agent/drain"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/store"
)

// Objects that this node refers to at one that is being drained: it takes copies of its own, and
// says so to whom it may pass the references. agent/references asks such heirs.

// inheritAtOnce is how many objects of one question are fetched at a time.
const inheritAtOnce = 4

// held yields the objects that the node has references to here.
func (n *neighbour) held(yield func(drain.Object) bool) {
	n.peer.holder.Each(func(name *store.Name[waiter], _ uint32) bool {
		return yield(drain.Object{ID: name.ID, Size: name.Size(), Pending: name.State == store.Pending})
	})
}

func packed(list []yr.ID) []byte {
	b := make([]byte, 0, len(list)*yr.IDLen)
	for i := range list {
		b = append(b, list[i][:]...)
	}
	return b
}

// inheritance is one question for objects.
type inheritance struct {
	r        *Router
	left     []yr.ID
	fetching int
	result   wirepb.HandedOver
	answer   func(*wirepb.HandedOver)
}

// inherit takes objects, up to the first one for which there is no room.
func (r *Router) inherit(list []yr.ID, answer func(*wirepb.HandedOver)) {
	h := &inheritance{r: r, left: list, answer: answer}
	r.afterResults(h.goOn)
}

// afterResults runs f when the results that have come until now were taken. They wait for the
// references inside them, until the end of the turn in which the last of those is granted.
func (r *Router) afterResults(f func()) { r.references.WhenAnswered(func() { r.later(0, f) }) }

func (h *inheritance) goOn() {
	r := h.r
	for len(h.left) > 0 && h.fetching < inheritAtOnce {
		id := h.left[0]
		h.left = h.left[1:]
		switch n := r.names.Get(id); {
		case r.recovery != nil: // who refers to it is not known yet
		case n == nil, r.values.Copied(id): // released by now, or a key's, whose home moves it
			h.result.Objects = append(h.result.Objects, id[:]...)
		case n.State == store.Ready && n.Value.Kind == store.Away && n.Value.Source.Node != "":
			h.fetch(n)
		default:
			h.take(n)
		}
	}
	if len(h.left) == 0 && h.fetching == 0 {
		h.answer(&h.result)
	}
}

func (h *inheritance) fetch(n *store.Name[waiter]) {
	r := h.r
	h.fetching++
	wait := &awaited{waits: 1}
	wait.then = func() { // n is held while those who wait are told
		h.fetching--
		if wait.err == nil {
			h.take(n)
		} else {
			h.left = nil
			h.result.Reason = wire.StatusOf(fmt.Errorf("node %s cannot take object %s: %s", r.opt.Node, n.ID, yr.Reason(wait.err))).GetMessage()
		}
		h.goOn()
	}
	r.transfers.Want(n, waiter{result: wait})
}

// take makes a copy this node's own: it is not given up when memory is short, but goes to disk.
func (h *inheritance) take(n *store.Name[waiter]) {
	r := h.r
	if n.State == store.Pending {
		return // it is asked for again
	}
	if v := n.Value; v.Source != nil && v.Source.Node != "" {
		if v.Kind != store.Shared || r.names.Move(n, store.Value{Kind: store.Shared, Place: v.Place}) != nil {
			return
		}
		r.spill.Placed(n)
		r.tellPlace(n)
	}
	r.references.Inherit(n.ID)
	if r.isRemote(n.ID) {
		r.tellHeir(n.ID.Tag(), r.opt.Tag)
	}
	h.result.Objects = append(h.result.Objects, n.ID[:]...)
}

// tellPlace tells the programs that refer to an object where it lies, as if they had asked: after a
// crash of the daemon only they know.
func (r *Router) tellPlace(n *store.Name[waiter]) {
	r.names.Holders(n, func(h *store.Holder[waiter]) {
		if s := r.sessions[h.ID.Prefix()]; s != nil && s.evicts && !s.remote {
			s.sendObject(n)
		}
	})
}

// mayBorrow reports whether the node may have a reference here. What this node only borrows
// itself it does not lend: two that look for an heir would wait for each other.
func (n *neighbour) mayBorrow(id yr.ID) bool {
	r := n.r
	if !r.isRemote(id) || r.recovery != nil || r.references.Inherited(id) {
		return true
	}
	name := r.names.Get(id)
	return name != nil && n.peer.holder.References(name) > 0
}

// bequeathed reports whether an object may be one of a former life of this node, which others have now.
//
// hot: every reference that a session takes.
func (r *Router) bequeathed(id yr.ID) bool {
	if !r.references.HasHeirs(r.opt.Tag) || id.Tag() != r.opt.Tag || r.recovery != nil {
		return false
	}
	n := r.names.Get(id)
	return (n == nil || n.Owner().IsZero()) && r.sessions[id.Prefix()] == nil
}

// tellHeir tells all neighbours of an heir, before any reference to its objects reaches them from here.
func (r *Router) tellHeir(home, heir yr.Tag) {
	pair := home.String() + heir.String()
	if slices.Contains(r.drain.heirs, pair) {
		return
	}
	r.drain.heirs = append(r.drain.heirs, pair)
	for _, n := range r.neighbours {
		n.tellHeirs([]string{pair})
	}
}

func (n *neighbour) tellHeirs(heirs []string) {
	if n.drain.knows && len(heirs) > 0 {
		n.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Heirs, 0, &wirepb.Heirs{Heirs: heirs}) })
	}
}

// heardOfHeirs takes what another node tells of them.
func (r *Router) heardOfHeirs(heirs []string) error {
	for _, pair := range heirs {
		if len(pair) != 2*yr.TagLen {
			return yr.E("link", yr.FrameMalformed, "%.20q are not two tags", pair)
		}
		home, heir := yr.Tag([]byte(pair[:yr.TagLen])), yr.Tag([]byte(pair[yr.TagLen:]))
		if heir != r.opt.Tag {
			r.references.Heir(home, heir)
		}
	}
	return nil
}

// redirect is for a drained node that is gone. What had its bytes there, and is lent by another
// node, has them at that one now.
func (r *Router) redirect(gone *neighbour) {
	var moved []*store.Name[waiter]
	r.names.Each(func(n *store.Name[waiter]) bool {
		if n.State == store.Ready && n.Value.Source != nil && n.Value.Source.Node == gone.node {
			moved = append(moved, n)
		}
		return true
	})
	for _, n := range moved {
		if from, granted := r.references.From(n.ID); granted && from != gone {
			v := n.Value
			v.Source = &store.Source{Node: from.node, Size: v.Source.Size}
			_ = r.names.Move(n, v) // it is ready, and keeps its size
		}
	}
}
