package route

import (
	"context"
	"os"

	"yr/agent/data"
	"yr/agent/keys"
	"yr/agent/values"
	"yr/pkg/yr"
	"yr/store"
)

// Keys and streams are those of agent/data, under a lock of its own. This is the router as it sees it.

// Data is the node's data system.
func (r *Router) Data() *data.System[waiter] { return r.data }

func (r *Router) newData() *data.System[waiter] {
	o := data.Options[waiter]{
		Node: r.opt.Node, Tag: r.opt.Tag, Router: dataHost{r}, Store: r.opt.Store, Second: r.opt.Second,
		StreamDir: r.opt.StreamDir, Log: r.opt.Log, Now: r.opt.Now,
		Objects: func(places keys.Table) *values.Objects[waiter] {
			r.values = values.NewObjects(values.ObjectOptions[waiter]{
				Host: valuesHost{r}, Names: r.names, Copies: r.cache, Places: places, Tag: r.opt.Tag, Log: r.opt.Log,
			})
			return r.values
		},
	}
	if r.opt.Cluster != nil {
		o.Leader = r.opt.Cluster
	}
	if !r.alone() {
		o.Registry = streamRegistry{r.opt.Registry, r}
	}
	return data.New(o)
}

// Slots is documented at data.System. A drain learns from the map which nodes stay.
func (r *Router) Slots(m *yr.SlotMap, incarnation uint64) {
	r.data.Slots(m, incarnation)
	r.turn(func() { r.drain.slots = m })
}

// dataHost is documented at data.Router.
type dataHost struct{ r *Router }

func (h dataHost) Lock() { h.r.begin() }

func (h dataHost) Unlock(dirty []data.Flusher) []data.Flusher { return h.r.finish(dirty) }

func (h dataHost) Meet(node yr.Node)                 { h.r.neighbour(node) }
func (h dataHost) Freed(lessee yr.ID, p yr.Place)    { h.r.tellFreed(lessee, p) }
func (h dataHost) MakeRoom(size uint64)              { h.r.makeRoom(size) }
func (h dataHost) Spills() bool                      { return h.r.spill.MayWrite() }
func (h dataHost) InOrder(f func(_ context.Context)) { h.r.registry.add(func() { f(h.r.ctx) }) }

func (h dataHost) Reach(tag yr.Tag, then func(yr.Node, error)) {
	h.r.reach(tag, func(n *neighbour, err error) {
		if err != nil {
			then("", err)
			return
		}
		then(n.node, nil)
	})
}

func (h dataHost) Home(object yr.ID) yr.Node {
	if !h.r.isRemote(object) {
		return h.r.opt.Node
	}
	if n := h.r.tagged[object.Tag()]; n != nil {
		return n.node
	}
	return ""
}

func (h dataHost) Bytes(ctx context.Context, object yr.ID) (f *os.File, offset, length int64, release func(), err error) {
	return h.r.Bytes(ctx, object)
}

func (h dataHost) Reserve(ctx context.Context, size uint64) (*store.Reservation, error) {
	return h.r.reserveRoom(ctx, size)
}

// streamRegistry also knows which nodes are gone.
type streamRegistry struct {
	Registry
	r *Router
}

func (g streamRegistry) Gone(ctx context.Context, node yr.Node, tag yr.Tag) bool {
	return g.r.nodeGone(ctx, nameRecord{Node: node, Instance: tag.NewID()})
}
