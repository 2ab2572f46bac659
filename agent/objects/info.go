package objects

import (
	"slices"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/store"
)

// Where objects are, for programs and for the placement of calls. Nothing here moves bytes.

// Nodes returns the node that has the primary copy of a ready object, and whether this node has another copy.
func (t *Table) Nodes(o *Object) (primary yr.Node, copyHere bool) {
	if node := sourceNode(o); node != "" {
		return node, !onlyAtPeer(o)
	}
	return t.loop.Node, false
}

// ProbablyOn reports whether a node has a ready object. A peer that was sent its location is assumed to have a copy.
func (t *Table) ProbablyOn(o *Object, node yr.Node) bool {
	if node == t.loop.Node {
		return !onlyAtPeer(o)
	}
	primary, _ := t.Nodes(o)
	return node == primary || t.references.MayHaveCopy(t.peers.Get(node), o.ID)
}

// HandleLocate responds with the sizes and nodes of objects, when all have a value or the request's time is over.
func (c *Client) HandleLocate(corr uint64, m *wirepb.Locate) error {
	ids := wire.IDs(m.GetIds())
	if len(ids)%yr.IDLen != 0 {
		return yr.E("locate objects", yr.FrameMalformed, "%d bytes are no list of identifiers", len(ids))
	}
	t, request := c.table, &locateRequest{client: c, corr: corr, ids: ids}
	request.advance()
	if !request.answered && m.GetTimeoutMs() >= 0 {
		t.loop.After(wire.Milliseconds(m.GetTimeoutMs()), request.respond)
	}
	return nil
}

// locateRequest is a Waiter for one object of a LOCATE at a time. The client holds the references.
type locateRequest struct {
	client   *Client
	corr     uint64
	ids      wire.IDs
	next     int // the index of the awaited object
	answered bool
}

func (r *locateRequest) ObjectReady(*Object)        { r.advance() }
func (r *locateRequest) FetchFailed(*Object, error) { r.advance() }

func (r *locateRequest) advance() {
	for ; r.next < r.ids.Len(); r.next++ {
		if o := r.client.table.Get(r.ids.At(r.next)); o != nil && o.State == store.Pending {
			o.Waiters = append(o.Waiters, r)
			return
		}
	}
	r.respond()
}

func (r *locateRequest) respond() {
	if r.answered {
		return
	}
	r.answered = true
	t, response := r.client.table, &wirepb.Located{}
	for _, id := range r.ids.List() {
		location := &wirepb.Location{}
		switch o := t.Get(id); {
		case o == nil:
		case o.State == store.Pending:
			o.Waiters = slices.DeleteFunc(o.Waiters, func(w Waiter) bool { return w == Waiter(r) })
		case o.State == store.Ready:
			primary, copyHere := t.Nodes(o)
			location.Size, location.Nodes = o.Size(), []string{string(primary)}
			if copyHere {
				location.Nodes = append(location.Nodes, string(t.loop.Node))
			}
		}
		response.Objects = append(response.Objects, location)
	}
	r.client.Send(wire.Located, r.corr, response)
}
