package objects

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/store"
)

// Handing objects over in a drain. Each peer that refers to an object takes its own copy and becomes a successor of the
// drained node. The drained node keeps the object, so reads in progress finish and a canceled drain has nothing to undo.

const (
	// batchObjects and batchBytes bound one request, so that a drain shows progress.
	batchObjects = 4096
	batchBytes   = 256 << 20
	// parallelFetches is the number of objects of one request that are fetched at a time.
	parallelFetches = 4
)

// handover is the progress of a drain between this node and one daemon of a peer.
type handover struct {
	taken    map[yr.ID]bool // by the peer
	inFlight bool
	reason   string // why the peer did not take all objects of the last request
	drained  bool   // the peer itself is or was being drained
}

// HandOver sends a HAND_OVER request after the results that are in flight. done is not called if the peer is lost.
func (t *Table) HandOver(p *peers.Peer, m *wirepb.HandOver, done func(*wirepb.HandedOver)) {
	response := &wirepb.HandedOver{}
	corr := p.Expect(response, func(err error) {
		if err == nil {
			done(response)
		}
	})
	t.AfterBorrows(func() {
		if p.Greeted() { // otherwise its daemon was restarted meanwhile
			p.Send(wire.HandOver, corr, m)
		}
	})
}

// remaining yields the objects that a peer refers to and has not taken.
func (c *Client) remaining(yield func(*Object) bool) {
	c.holder.Each(func(o *Object, _ uint32) bool { return c.handover.taken[o.ID] || yield(o) })
}

// OfferObjects asks a peer to take its next batch, unless a request is open. progress is called if it takes any object.
func (c *Client) OfferObjects(progress func()) {
	h := &c.handover
	if h.inFlight {
		return
	}
	batch := c.nextBatch()
	if len(batch.GetObjects()) == 0 {
		return
	}
	h.inFlight = true
	c.table.HandOver(c.Peer, batch, func(m *wirepb.HandedOver) {
		h.inFlight, h.reason = false, m.GetReason()
		if h.taken == nil {
			h.taken = make(map[yr.ID]bool)
		}
		for _, id := range wire.IDs(m.GetObjects()).List() {
			h.taken[id] = true
		}
		if len(m.GetObjects()) > 0 {
			progress()
		}
	})
}

// nextBatch puts the smallest objects first, so that an object that does not fit delays no other.
func (c *Client) nextBatch() *wirepb.HandOver {
	batch := &wirepb.HandOver{}
	var ready []*Object
	for o := range c.remaining {
		if o.State != store.Pending {
			ready = append(ready, o)
		}
		if len(ready) == batchObjects {
			break
		}
	}
	slices.SortFunc(ready, func(a, b *Object) int { return cmp.Compare(a.Size(), b.Size()) })
	var size uint64
	for _, o := range ready {
		size += o.Size()
		if size > batchBytes && len(batch.GetObjects()) > 0 {
			break
		}
		batch.Objects, batch.Tenants = append(batch.Objects, o.ID[:]...), append(batch.Tenants, string(o.Tenant))
	}
	return batch
}

// CancelDrain forgets which objects the peer has taken.
func (c *Client) CancelDrain() { c.handover = handover{drained: c.handover.drained} }

// MarkDrained records that the peer is being drained.
func (c *Client) MarkDrained() { c.handover.drained = true }

// DrainBlockers returns one entry for each peer that still depends on objects of this node.
func (t *Table) DrainBlockers() (list []yr.Remainder) {
	for p := range t.peers.All() {
		c := t.PeerClient(p)
		var count, size uint64
		var largest *Object
		for o := range c.remaining {
			count, size = count+1, size+o.Size()
			if largest == nil || o.Size() > largest.Size() {
				largest = o
			}
		}
		if largest == nil {
			continue
		}
		blocker := yr.Remainder{What: "object " + largest.ID.String(), Reason: c.handover.reason}
		if count > 1 {
			blocker.What += fmt.Sprintf(" and %d more", count-1)
		}
		blocker.What += fmt.Sprintf(" (%d bytes) for node %s", size, p.Node)
		list = append(list, blocker)
	}
	return list
}

// takeover is a drained peer's request to take objects.
type takeover struct {
	table    *Table
	left     []yr.ID
	tenants  []string // of left; empty if the peer does not say
	fetching int
	response wirepb.HandedOver
	respond  func(*wirepb.HandedOver)
}

// TakeOver copies objects from a drained peer, up to the first that does not fit.
func (t *Table) TakeOver(m *wirepb.HandOver, respond func(*wirepb.HandedOver)) {
	t.AfterAdmits((&takeover{table: t, left: wire.IDs(m.GetObjects()).List(), tenants: m.GetTenants(), respond: respond}).advance)
}

func (k *takeover) advance() {
	t := k.table
	for len(k.left) > 0 && k.fetching < parallelFetches {
		id := k.left[0]
		k.left = k.left[1:]
		var tenant yr.Tenant
		if len(k.tenants) > 0 {
			tenant, k.tenants = yr.Tenant(k.tenants[0]), k.tenants[1:]
		}
		switch o := t.Get(id); {
		case t.loop.Recovering(): // its references are not known yet
		case o == nil, t.values.Copied(id): // released, or the value of a key, which moves with the key
			k.response.Objects = append(k.response.Objects, id[:]...)
		case o.Value.Kind == store.Away && sourceNode(o) != "":
			k.fetch(o, tenant)
		default:
			t.Assign(o, tenant)
			k.take(o)
		}
	}
	if len(k.left) == 0 && k.fetching == 0 {
		k.respond(&k.response)
	}
}

func (k *takeover) fetch(o *Object, tenant yr.Tenant) {
	k.fetching++
	if o.Tenant == "" { // no process here has asked for it
		k.table.inheriting[o.ID] = true
		k.table.Assign(o, tenant)
	}
	k.table.Fetch(o, Callback(func(err error) {
		delete(k.table.inheriting, o.ID)
		k.fetching--
		if err == nil {
			k.take(o)
		} else {
			k.left = nil
			k.response.Reason = strings.ToValidUTF8(fmt.Sprintf("node %s cannot take object %s: %s", k.table.loop.Node, o.ID, yr.Reason(err)), "?")
		}
		k.advance()
	}))
}

func (k *takeover) take(o *Object) {
	t := k.table
	if o.State == store.Pending {
		return // the peer offers it again
	}
	if sourceNode(o) != "" {
		if o.Value.Kind != store.Shared || t.promoteCopy(o) != nil {
			return
		}
		// After a crash of the daemon, only the processes know where an object is.
		t.names.Holders(o, func(h *store.Holder[Waiter]) {
			if c := t.clients[h.ID.Prefix()]; c != nil && c.Evicts && !c.Remote && c.mayBeSent(o) {
				c.ObjectReady(o)
			}
		})
	}
	t.references.Inherit(o.ID)
	if t.peers.IsRemote(o.ID) {
		t.announceSuccessor(o.ID.Tag(), t.loop.Tag)
	}
	k.response.Objects = append(k.response.Objects, o.ID[:]...)
}

func (c *Client) mayBeSent(o *Object) bool { return !c.Bound || o.Tenant == c.Tenant || o.Tenant == "" }

// handedOver reports whether an earlier incarnation of this node may have handed an object to a successor.
//
// hot: once per reference that a client takes.
func (t *Table) handedOver(id yr.ID) bool {
	if !t.references.HasSuccessors(t.loop.Tag) || id.Tag() != t.loop.Tag || t.loop.Recovering() {
		return false
	}
	o := t.Get(id)
	return (o == nil || o.Owner().IsZero()) && t.clients[id.Prefix()] == nil
}

// Successors returns the known pairs of a home's tag and its successor's tag.
func (t *Table) Successors() []string { return t.successors }

// announceSuccessor informs all peers, before any reference to the successor's objects can reach them from this node.
func (t *Table) announceSuccessor(home, successor yr.Tag) {
	pair := home.String() + successor.String()
	if slices.Contains(t.successors, pair) {
		return
	}
	t.successors = append(t.successors, pair)
	for p := range t.peers.All() {
		SendSuccessors(p, pair)
	}
}

// SendSuccessors sends pairs of tags to a peer that has sent its handshake.
func SendSuccessors(p *peers.Peer, pairs ...string) {
	if p.Greeted() && len(pairs) > 0 {
		p.Send(wire.Heirs, 0, &wirepb.Heirs{Heirs: pairs})
	}
}

// HandleSuccessors records the successors that a peer knows.
func (t *Table) HandleSuccessors(pairs []string) error {
	for _, pair := range pairs {
		if len(pair) != 2*yr.TagLen {
			return yr.E("link", yr.FrameMalformed, "%.20q are not two tags", pair)
		}
		home, successor := yr.Tag([]byte(pair[:yr.TagLen])), yr.Tag([]byte(pair[yr.TagLen:]))
		if successor != t.loop.Tag {
			t.references.AddSuccessor(home, successor)
		}
	}
	return nil
}

// redirect points the objects whose bytes were on a drained peer to their lenders, which have taken copies.
func (t *Table) redirect(drained *peers.Peer) {
	for _, id := range t.filter(func(o *Object) bool { return sourceNode(o) == drained.Node }) {
		if lender, granted := t.references.From(id); granted && lender != drained {
			o := t.Get(id)
			v := o.Value
			v.Source = &store.Source{Node: lender.Node, Size: v.Source.Size}
			_ = t.names.Move(o, v) // it is ready, and keeps its size
		}
	}
}
