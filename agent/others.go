package agent

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"yr/agent/peers"
	"yr/agent/route"
	"yr/agent/workers"
	"yr/master"
	"yr/master/client"
	"yr/pkg/peer"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// others is the rest of the cluster as the router sees it: the leader's client
// knows where nodes are, pkg/peer carries frames and bytes between them.
type others struct {
	own    yr.Node
	client *client.Client
	peers  *peer.Peers

	mu     sync.Mutex
	sample []master.Neighbour // as last seen,
	heard  time.Time          // and when it was first
}

var _ route.Cluster = (*others)(nil)

func (o *others) Kick() { o.client.Kick() }

func (o *others) Sample() []workers.Candidate {
	sample := o.client.Sample()
	o.mu.Lock()
	if len(sample) != len(o.sample) || len(sample) > 0 && &sample[0] != &o.sample[0] {
		o.sample, o.heard = sample, time.Now()
	}
	heard := o.heard
	o.mu.Unlock()
	list := make([]workers.Candidate, 0, len(sample))
	for i := range sample {
		n := &sample[i]
		if n.ID == o.own {
			continue
		}
		list = append(list, workers.Candidate{ReportedAt: heard, Node: scheduler.Node{
			ID: n.ID, Capacity: n.Capacity, Available: n.Available, Labels: n.Labels, Cordoned: n.Cordoned,
		}})
	}
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

func (o *others) Tagged(tag yr.Tag) (yr.Node, bool) {
	n, ok := o.client.Find(tag)
	return n.ID, ok
}

func (o *others) Locate(ctx context.Context, tag yr.Tag) (yr.Node, error) {
	n, err := o.client.Locate(ctx, tag)
	if errors.Is(err, client.ErrGone) {
		return "", yr.E("locate", yr.ObjectNotFound, "no node of this cluster made it, or that node is lost")
	}
	return n.ID, err
}

func (o *others) Gone(ctx context.Context, node yr.Node) bool {
	_, err := o.client.LocateNode(ctx, node)
	return errors.Is(err, client.ErrGone)
}

func (o *others) Schedule(ctx context.Context, r scheduler.Request) (scheduler.Plan, error) {
	plan, _, err := o.client.Schedule(ctx, r)
	return plan, err
}

func (o *others) ScheduleGroup(ctx context.Context, g scheduler.Group) (scheduler.GroupPlan, error) {
	return o.client.ScheduleGroup(ctx, g)
}

// Authority, SlotsInSync and SlotsAlone are the client's.
func (o *others) Authority() time.Time { return o.client.Authority() }

// SlotsInSync is documented at Authority.
func (o *others) SlotsInSync(version uint64, slots []yr.Slot) { o.client.SlotsInSync(version, slots) }

// SlotsStalled is the client's.
func (o *others) SlotsStalled(version uint64, slots []yr.Slot) { o.client.SlotsStalled(version, slots) }

// SlotsAlone is documented at Authority.
func (o *others) SlotsAlone(version uint64, slots []yr.Slot) { o.client.SlotsAlone(version, slots) }

// ClusterTime reads the client's clock.
func (o *others) ClusterTime(now time.Time) time.Time { return o.client.Clock().At(now) }

// ChangeKeyGroups is the client's.
func (o *others) ChangeKeyGroups(ctx context.Context, change yr.KeyGroupChange) (uint64, error) {
	return o.client.ChangeKeyGroups(ctx, change)
}

// Link knows the address of any node that the leader named or that has connected
// here; for another one it is asked for.
func (o *others) Link(node yr.Node) peers.Link {
	n, ok := o.client.Node(node)
	l := o.peers.Link(node, n.Address)
	if !ok && l.Address() == "" {
		go func() {
			if n, err := o.client.LocateNode(context.Background(), node); err == nil {
				o.peers.Link(node, n.Address)
			}
		}()
	}
	return link{l}
}

// link gives pkg/peer's link the methods that the router uses.
type link struct{ *peer.Link }

func (l link) WaitWritable() { _ = l.WaitRoom(context.Background()) } // an error: the link is closed, and takes everything

// Met and Frames take what links bring.
func (a *Agent) Met(l *peer.Link, fresh bool) { a.router.Met(l.Node(), l.Incarnation(), fresh) }

// Frames is documented at Met.
func (a *Agent) Frames(l *peer.Link, frames []byte) error {
	return a.router.FromNode(l.Node(), frames)
}

// Watches reports whether something here must notice at once when a node falls silent.
func (a *Agent) Watches(node yr.Node) bool { return a.router.Watches(node) }

// NodeDead is told of a node's death; it, Isolated, Regained and Reborn are what
// the leader's client tells.
func (a *Agent) NodeDead(node yr.Node, incarnation uint64) { a.router.NodeDead(node, incarnation) }

// Isolated is documented at NodeDead.
func (a *Agent) Isolated() { a.router.Isolated() }

// Regained is documented at NodeDead.
func (a *Agent) Regained(wasUnreachable bool) {
	a.router.Regained(wasUnreachable)
	a.reviveOwnLater()
}

// Reborn is documented at NodeDead.
func (a *Agent) Reborn(incarnation uint64) {
	a.router.Reborn(incarnation)
	a.reviveOwnLater()
}

// Slots takes a new slot map: by it this node decides about keys when Slots returns.
func (a *Agent) Slots(m *yr.SlotMap) {
	a.opt.Peers.SetAddresses(m.Nodes)
	a.router.Slots(m, a.opt.Client.Incarnation())
	a.forgetDeparted(m)
	if a.opt.DeviceObjects != nil {
		a.opt.DeviceObjects.Slots(m)
	}
}

// Load is what this node reports to the leader.
func (a *Agent) Load() master.Load {
	l := a.router.Load()
	if until := a.drainsUntil.Load(); until != nil && time.Now().Before(*until) { // its replacement can boot meanwhile
		l.Demand = append(l.Demand, a.router.Displaced()...)
	}
	return master.Load{
		Available: l.Available, Devices: l.Devices, Workers: l.Workers, Pending: l.Pending, Store: a.router.Store(),
		Taken: l.Taken, Empty: l.Empty, Running: l.Running, Bundles: l.Bundles,
		IdleAvailable: l.Idle.Available, IdleDevices: l.Idle.Devices, Demand: l.Demand, IdleFor: l.IdleFor, Held: l.Held,
	}
}

// Where and Offer are the router's, for those who make instances on this node and share its room.
func (a *Agent) Where(ctx context.Context, tenant yr.Tenant, o *wirepb.Options) (yr.Placement, error) {
	return a.router.Where(ctx, tenant, o)
}

// Offer is documented at Where.
func (a *Agent) Offer(instance yr.ID, wanted func()) { a.router.Offer(instance, wanted) }

// Lenders is documented at Where.
func (a *Agent) Lenders() []yr.ID { return a.router.Lenders() }

// SetYielder is documented at Where.
func (a *Agent) SetYielder(instance yr.ID, yield func()) { a.router.SetYielder(instance, yield) }

// SetShortage is documented at Where.
func (a *Agent) SetShortage(key any, tenant yr.Tenant, o *wirepb.Options, lacking func() int, ttl time.Duration) {
	a.router.SetShortage(key, tenant, o, lacking, ttl)
}

// QueueSize counts the work of this node that waits for resources.
func (a *Agent) QueueSize() int { return a.router.QueueSize() }

// KeysHeld counts the keys whose home is this node, and the large values in its memory.
func (a *Agent) KeysHeld() (keys, values int) { return a.router.KeysHeld() }

// KeysUnsaved is the router's.
func (a *Agent) KeysUnsaved() (keys, values int) { return a.router.KeysUnsaved() }

// SessionCounters is the router's.
func (a *Agent) SessionCounters() []route.SessionCounters { return a.router.SessionCounters() }

// KeyLosses returns the losses of keys and values that this daemon has learned of.
func (a *Agent) KeyLosses() yr.KeyLosses { return a.router.KeyLosses() }

// Drain does what the leader asks of a node that is to get no new work, or is being emptied.
func (a *Agent) Drain(d master.Drain) {
	a.drainsUntil.Store(&d.Until)
	if wasDraining := a.draining.Swap(d.Draining); d.Draining && !wasDraining {
		select {
		case a.drainBegun <- struct{}{}:
		default:
		}
	}
	a.router.Drain(d.Cordoned, d.Draining, d.End)
}

// LendCPU lets other work use the CPU of an instance on this node, or takes the CPU back.
func (a *Agent) LendCPU(instance yr.ID, lend bool) { a.router.LendCPU(instance, lend) }

// AwaitRecovery returns when the agent knows the instances of the previous daemon.
func (a *Agent) AwaitRecovery(ctx context.Context) error { return a.router.AwaitRecovery(ctx) }
