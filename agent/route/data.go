package route

import (
	"context"
	"time"

	"yr/agent/data"
	"yr/agent/loop"
	"yr/agent/names"
	"yr/agent/objects"
	"yr/agent/peers"
	"yr/pkg/yr"
)

// Data is the node's data system: its keys and streams, under a lock of their own.
func (r *Router) Data() *data.System[objects.Waiter] { return r.data }

// KeysHeld counts the keys whose home is this node, and the large values in its memory.
func (r *Router) KeysHeld() (keys, values int) {
	r.data.Whole(func() { keys, values = r.data.Held() })
	return keys, values
}

// KeysUnsaved is KeysHeld without what the second level is known to have.
func (r *Router) KeysUnsaved() (keys, values int) {
	r.data.Whole(func() { keys, values = r.data.Unsaved() })
	return keys, values
}

// KeyLosses returns the losses of keys and values that this daemon has learned of.
func (r *Router) KeyLosses() yr.KeyLosses { return r.data.KeyLosses() }

// AwaitSuccessor is data.System.AwaitSuccessor.
func (r *Router) AwaitSuccessor(ctx context.Context) { r.data.AwaitSuccessor(ctx) }

// SaveKeys is data.System.SaveKeys. Call it after Rest.
func (r *Router) SaveKeys(ctx context.Context) (discarded int, why error) {
	return r.data.SaveKeys(ctx, r.objects)
}

// SetOffload is objects.Table.SetOffload.
func (r *Router) SetOffload(offload func(bytes uint64) bool) {
	r.loop.Do(func() { r.objects.SetOffload(offload) })
}

func (r *Router) newData() *data.System[objects.Waiter] {
	o := data.Options[objects.Waiter]{
		Node: r.opt.Node, Tag: r.opt.Tag, Router: dataHost{r.loop, r.objects, r.peers}, Store: r.opt.Store, Second: r.opt.Second,
		StreamDir: r.opt.StreamDir, Space: r.opt.StreamSpace, DiskShares: r.opt.DiskShares,
		Records: r.opt.StreamRecords, SecondHolder: r.opt.SecondHolder,
		Persistence: r.opt.Persistence, RequireRelease: r.opt.RequireRelease,
		Log: r.opt.Log, Now: time.Now, Objects: r.objects.KeyValues, Leader: r.opt.Cluster,
	}
	if !r.peers.Standalone() {
		o.Registry = streamRegistry{r.opt.Registry, r.names}
	}
	return data.New(o)
}

// dataHost implements data.Router.
type dataHost struct {
	*loop.Loop
	*objects.Table
	peers *peers.Table
}

func (h dataHost) OpenLink(node yr.Node)                             { h.peers.Connect(node) }
func (h dataHost) Freed(lessee yr.ID, p yr.Place)                    { h.SendFreed(lessee, p) }
func (h dataHost) InOrder(tenant yr.Tenant, f func(context.Context)) { h.Serial(tenant, f) }

func (h dataHost) Reach(tag yr.Tag, done func(yr.Node, error)) {
	h.peers.Resolve(tag, func(p *peers.Peer, err error) {
		if err != nil {
			done("", err)
			return
		}
		done(p.Node, nil)
	})
}

func (h dataHost) Home(object yr.ID) yr.Node {
	if !h.peers.IsRemote(object) {
		return h.Node
	}
	if p := h.peers.ByTag(object.Tag()); p != nil {
		return p.Node
	}
	return ""
}

// streamRegistry is a registry that also knows which nodes are dead.
type streamRegistry struct {
	names.Registry
	client *names.Client
}

// Gone goes by the tag alone, because this node may have the name of a node whose disk was lost.
func (g streamRegistry) Gone(ctx context.Context, _ yr.Node, tag yr.Tag) bool {
	return g.client.Gone(ctx, "", tag)
}
