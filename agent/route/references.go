package route

import (
	"bytes"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// References across nodes. Who has one, and what waits for it, is decided by
// agent/references; here are the frames between nodes and the objects that they are of.

// Borrow asks the node for a reference to an object that is at home there.
func (n *neighbour) Borrow(id yr.ID) {
	n.queue(func(dst []byte) []byte { return wire.AppendIDs(dst, wire.Borrow, 0, []yr.ID{id}) })
}

// Release gives a reference back.
func (n *neighbour) Release(id yr.ID) {
	n.queue(func(dst []byte) []byte { return wire.AppendIDs(dst, wire.Release, 0, []yr.ID{id}) })
}

// Forget says that an object is gone, of which the node may have a copy.
func (n *neighbour) Forget(id yr.ID) {
	n.queue(func(dst []byte) []byte { return wire.AppendIDs(dst, wire.Forget, 0, []yr.ID{id}) })
}

// referencesHost is the router as agent/references sees it.
type referencesHost struct{ r *Router }

func (h referencesHost) Home(object yr.ID, then func(*neighbour, error)) {
	h.r.reach(object.Tag(), then)
}

func (h referencesHost) Lost(object yr.ID, cause error) { h.r.loseName(object, cause) }

// isRemote reports whether an object is at home on another node.
func (r *Router) isRemote(id yr.ID) bool {
	return r.opt.Cluster != nil && id.Tag() != r.opt.Tag
}

// borrow returns the name of an object, and sees to it that this node has a reference at
// its home. nil: there is no such object here, and no other node can have it.
func (r *Router) borrow(id yr.ID) *store.Name[waiter] {
	if !r.isRemote(id) && !r.bequeathed(id) {
		return r.names.Get(id)
	}
	r.names.Expect(id)
	r.references.Borrow(id)
	return r.names.Get(id) // it has an error and is gone if no node can have made it
}

// lastReference breaks a cycle. The bytes of a result stay where they were made, held by the node
// that asked for it; whoever reads it there has that node borrow it in turn. When only the hold is
// left, each would keep the object for the other.
//
// hot: about once per object.
func (r *Router) lastReference(n *store.Name[waiter]) {
	if n.Value.Kind != store.Shared && n.Value.Kind != store.Away {
		return
	}
	if from, _ := r.references.From(n.ID); !r.references.Has(n.ID) || from != nil && from.tag != n.ID.Tag() {
		return
	}
	for _, other := range r.neighbours {
		if other.peer.holder.References(n) > 0 {
			r.references.GiveBack(n.ID)
			return
		}
	}
}

// borrowed takes a BORROW frame: the node has a reference to each from now on, and
// is sent their values when they are ready.
func (n *neighbour) borrowed(body []byte) error {
	list, err := wire.DecodeIDs(body)
	if err != nil {
		return err
	}
	var lent, gone []yr.ID
	for _, id := range list.List() {
		more := uint32(1)
		if name := n.r.names.Get(id); name != nil && n.r.recovery != nil && n.peer.holder.References(name) > 0 {
			more = 0 // it asks again for what it had, and a restarted daemon has heard of that already
		}
		n.drain.objects.Lent(id)
		if !n.mayBorrow(id) || n.peer.holder.Retain(id, more) != nil {
			gone = append(gone, id)
		} else {
			lent = append(lent, id)
		}
	}
	n.queue(func(dst []byte) []byte { return wire.AppendLent(dst, lent, gone) })
	for _, id := range lent {
		n.peer.push(id)
	}
	return nil
}

// lent takes a LENT frame.
func (n *neighbour) lent(body []byte) error {
	lent, gone, err := wire.DecodeLent(body)
	if err != nil {
		return err
	}
	r := n.r
	for _, id := range lent.List() {
		switch {
		case r.references.Granted(n, id):
			if !r.values.Copied(id) {
				_ = r.cache.Release(id, 1) // a copy that somebody refers to lives as long as they do; of others nothing is cached
			}
		case r.recovery == nil:
			n.Release(id) // nobody waits for it any more
		}
	}
	for _, id := range gone.List() {
		r.references.Refused(n, id, yr.E("get "+id.String(), yr.ObjectNotFound,
			"no such object on node %s, where it was made: it was released, or its job has ended; keep a reference as long as it is needed", n.node))
	}
	return nil
}

// loseName gives a name whose value will not come, or is not to be had any more, an error.
func (r *Router) loseName(id yr.ID, cause error) {
	n := r.names.Get(id)
	if n == nil {
		return
	}
	if r.remake(n, cause) {
		return
	}
	v := ownValue(&wire.Value{Kind: wire.Failed, Code: yr.CodeOf(cause), Data: []byte(cause.Error())})
	r.names.Hold(n)
	var err error
	switch {
	case n.State == store.Pending:
		err = r.names.Set(n, v, nil)
	case n.Value.Kind == store.Away:
		err = r.names.Move(n, v)
	case n.Value.Source != nil && n.Value.Source.Node != "": // what was a copy is all that is left
		err = r.names.Move(n, store.Value{Kind: store.Shared, Place: n.Value.Place})
		r.spill.Placed(n)
	}
	if err != nil {
		r.opt.Log.Error().Err(err).Stringer("object", id).Msg("a lost object could not be marked")
	}
	r.serve(n)
	r.names.Unhold(n)
}

// borrowKept is told that a session takes a reference: to an object of another
// node, this node needs one too.
//
// hot: every reference that a session takes.
func (r *Router) borrowKept(id yr.ID) {
	if id.Tag() != r.opt.Tag && r.isRemote(id) && r.sessions[id.Prefix()] == nil || r.bequeathed(id) {
		r.borrow(id)
	}
}

// admit takes references that came inside values, and goes on when this node
// has them itself. The sender holds them until then.
func (r *Router) admit(from *neighbour, id yr.ID, values []wire.Value, then func(values []wire.Value)) {
	waits := 0
	for i := range values {
		waits += r.awaitBorrowed(values[i].Contains, nil)
	}
	if waits == 0 {
		then(values)
		return
	}
	kept := cloneValues(values)
	var inner []*store.Name[waiter]
	goOn := func() {
		if waits--; waits > 0 {
			return
		}
		then(kept)
		for _, n := range inner {
			r.names.Unhold(n)
		}
	}
	waits = 1 // not before all are asked
	for i := range kept {
		for _, c := range kept[i].Contains.List() {
			if n := r.names.Get(c); n != nil {
				r.names.Hold(n) // until the value that contains it is set
				inner = append(inner, n)
			}
		}
		waits += r.awaitBorrowed(kept[i].Contains, goOn)
	}
	goOn()
}

// cloneValues copies what aliases a read buffer.
func cloneValues(values []wire.Value) []wire.Value {
	kept := make([]wire.Value, len(values))
	for i, v := range values {
		v.Data, v.Contains = bytes.Clone(v.Data), bytes.Clone(v.Contains)
		kept[i] = v
	}
	return kept
}

// awaitBorrowed borrows objects, and has then run, if it is not nil, for each whose answer
// is not here yet. It returns how many those are.
func (r *Router) awaitBorrowed(list wire.IDs, then func()) (waits int) {
	for i := range list.Len() {
		if id := list.At(i); r.isRemote(id) || r.bequeathed(id) {
			r.names.Expect(id)
			if r.references.Await(id, then) {
				waits++
			}
		}
	}
	return waits
}

// object takes an OBJECT frame: the value of something borrowed.
func (n *neighbour) object(body []byte) error {
	var v wire.Value
	id, _, err := wire.DecodeObject(body, &v)
	if err != nil {
		return err
	}
	r := n.r
	if from, _ := r.references.From(id); from != n {
		if r.recovery != nil && !r.references.Has(id) {
			return r.borrowedBefore(n, id, &v)
		}
		return nil // nobody needs it any more
	}
	r.admit(n, id, []wire.Value{v}, func(values []wire.Value) { r.arrived(n, id, &values[0]) })
	return nil
}

// arrived gives a borrowed object its value, or its new place.
func (r *Router) arrived(from *neighbour, id yr.ID, v *wire.Value) {
	n := r.names.Get(id)
	if n == nil || n.State == store.Failed || n.State == store.Ready && n.Value.Kind != store.Away {
		return
	}
	value := r.located(from, v)
	r.names.Hold(n)
	var err error
	switch {
	case n.State == store.Pending:
		err = r.names.Set(n, value, v.Contains.List())
	case n.Value.Kind == store.Away && !r.transfers.Has(id):
		err = r.names.Move(n, value)
	}
	if err != nil {
		r.opt.Log.Error().Err(err).Stringer("object", id).Msg("a borrowed object could not be given its value")
	}
	r.serve(n)
	r.names.Unhold(n)
}

// located turns a value that came over a link into one of the object table. A
// node that is not known here is not looked for: the sender can always be asked.
func (r *Router) located(from *neighbour, v *wire.Value) store.Value {
	if v.Kind != wire.Away {
		return ownValue(v)
	}
	source := v.Source()
	node, place := from.node, source.Place
	if at := r.tagged[source.Tag]; at != nil {
		node = at.node
	} else if source.Tag != from.tag {
		place = yr.Place{} // of somebody else's memory
	}
	return store.Value{Kind: store.Away, Source: &store.Source{Node: node, Place: place, Size: source.Size}}
}

// take gives a name the value that another node made for it. The bytes, and what
// is inside, are held there for this node.
func (r *Router) take(from *neighbour, n *store.Name[waiter], v *wire.Value) error {
	if v.Kind == wire.Away {
		r.references.Kept(from, n.ID)
	}
	if err := r.names.Set(n, r.located(from, v), v.Contains.List()); err != nil {
		return err
	}
	if v.Kind != wire.Away && v.Contains.Len() > 0 {
		id := n.ID                                             // by then the name may be another object's
		r.references.WhenAnswered(func() { from.Release(id) }) // what is inside is held here then
	}
	r.serve(n)
	return nil
}

// valueFor is a value as another node is told of it.
func (r *Router) valueFor(to *neighbour, n *store.Name[waiter]) wire.Value {
	switch n.Value.Kind {
	case store.Shared:
		r.references.Copied(to, n.ID)
		return wire.AwayValue(wire.Source{ID: n.ID, Size: n.Value.Place.Length, Tag: r.opt.Tag, Place: n.Value.Place})
	case store.Away:
		source := wire.Source{ID: n.ID, Size: n.Value.Source.Size, Tag: r.opt.Tag} // on this node's disk
		if node := n.Value.Source.Node; node != "" {
			if at := r.neighbours[node]; at != nil && at.tag != (yr.Tag{}) {
				source.Tag, source.Place = at.tag, n.Value.Source.Place
			}
		}
		r.references.Copied(to, n.ID)
		return wire.AwayValue(source)
	case store.Inline, store.Error:
	}
	return r.wireValue(n)
}

// returnValues gives back what a node kept for us in vain.
func (r *Router) returnValues(from *neighbour, id yr.ID, values []wire.Value) {
	for k := range values {
		if at, _ := r.references.From(id.Return(k)); at == from {
			continue // said again after a restart: it is kept there once, and in use
		}
		if v := &values[k]; v.Kind == wire.Away || v.Contains.Len() > 0 {
			from.Release(id.Return(k))
		}
	}
}

// lostText is what is said of an object whose bytes went with a node.
const lostText = "object %s is lost: %s; results of functions with retry_times would be made again"

// referencesLost ends what this node had at one that is lost.
func (r *Router) referencesLost(n *neighbour, cause error) {
	r.references.NodeLost(n, func(id yr.ID) {
		r.loseName(id, yr.E("get "+id.String(), yr.Communication, lostText, id, yr.Reason(cause)))
	})
	r.sourcesLost(n, cause)
}

// sourcesLost marks what had its only bytes on a lost node.
func (r *Router) sourcesLost(n *neighbour, cause error) {
	var lost []yr.ID
	r.names.Each(func(name *store.Name[waiter]) bool {
		v := &name.Value
		if name.State != store.Ready || v.Source == nil || v.Source.Node != n.node || r.references.Has(name.ID) {
			return true
		}
		lost = append(lost, name.ID)
		return true
	})
	for _, id := range lost {
		r.loseName(id, yr.E("get "+id.String(), yr.Communication, lostText, id, yr.Reason(cause)))
		_ = r.cache.Release(id, 1) // nobody would say when it is to be forgotten
	}
}
