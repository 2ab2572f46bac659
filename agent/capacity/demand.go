package capacity

import (
	"maps"
	"slices"
	"time"

	"yr/agent/loop"
	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/scheduler/fair"
)

// Each node divides its own resources. When the cluster is full, the leader names a random node that is large enough,
// and the waiting node sends it a DEMAND. That node hands workers over as for its own work, and responds when it holds
// enough. The worker is then requested as usual, and the same node is asked for the next one.

// demand is what peers have responded to the demands for one kind of worker.
type demand struct {
	planned   []response // of the peers on which workers are about to give way, the first such peer first
	granted   []response // of the peers that hold resources
	holders   string     // of the last peer that responded
	at        time.Time  // of the last response
	grantedAt time.Time  // of the last grant
}

type response struct {
	node yr.Node
	at   time.Time
}

// current drops the responses that their peers have forgotten.
func (l *Ledger) current(list []response) []response {
	return slices.DeleteFunc(list, func(r response) bool { return l.loop.Since(r.at) > demandTTL })
}

// updated renews, adds or removes a peer's response.
func (l *Ledger) updated(list []response, node yr.Node, keep bool) []response {
	list = l.current(list)
	i := slices.IndexFunc(list, func(r response) bool { return r.node == node })
	switch {
	case keep && i < 0:
		return append(list, response{node, l.loop.Now()})
	case keep:
		list[i].at = l.loop.Now()
	case i >= 0:
		return slices.Delete(list, i, i+1)
	}
	return list
}

// dependsOnInstances reports whether a node that the leader has named may cease to meet the claim's rules.
func (c *Claim) dependsOnInstances() bool {
	return slices.ContainsFunc(c.Options.GetAffinities(), func(a *wirepb.Affinity) bool {
		return scheduler.Kind(a.GetKind()) == scheduler.OfInstances
	})
}

// demandKey is the key that a claim has on other nodes.
func (c *Claim) demandKey() classKey { return classKey{owner: c.Owner, shape: c.Shape} }

// SendDemand asks the node that the leader has named with a refusal, if any, to hand workers over. It also renews one
// handover in progress for each wanted worker, because the calls that must end first may be long.
func (l *Ledger) SendDemand(node yr.Node, c *Claim) {
	l.sendDemand(node, c, 5)
	if c.dependsOnInstances() {
		return
	}
	wanted, planned := 1, l.demands[c.demandKey()].planned
	if k := l.queue.classes[c.key()]; k != nil {
		wanted = k.wanted()
	}
	for _, r := range planned[:min(wanted, len(planned))] {
		if r.node != node && l.loop.Since(r.at) <= demandTTL {
			l.sendDemand(r.node, c, 0)
		}
	}
}

// Gaining reports whether peers are handing workers over for a claim, and fewer of them than wanted. Further nodes
// would then probably do so too.
func (l *Ledger) Gaining(c *Claim, wanted int) bool {
	d := l.demands[c.demandKey()]
	return len(d.planned) < wanted && (len(d.planned) > 0 || l.loop.Since(d.grantedAt) < 2*demandTTL)
}

// DemandNext asks the peer that has handed a worker over for another one like it.
func (l *Ledger) DemandNext(c *Claim) {
	if !c.dependsOnInstances() {
		l.sendDemand(c.grantedBy, c, 0)
	}
}

// sendDemand waits briefly for the handshake of a new link.
func (l *Ledger) sendDemand(node yr.Node, c *Claim, attempts int) {
	if node == "" || node == l.node.ID || slices.Contains(c.Avoid, node) {
		return
	}
	if p := l.peers.Connect(node); p.Greeted() {
		options := placementOptions(c.Options)
		options.ServesOthers = c.IsFirstOfWorkload()
		p.Send(wire.Demand, 0, &wirepb.Demand{
			Tenant: string(c.Tenant), Account: c.Account, Priority: int64(c.Priority), Queue: []byte(c.Queue), Options: options,
		})
	} else if attempts > 0 {
		l.loop.After(loop.TickBusy, func() { l.sendDemand(node, c, attempts-1) })
	}
}

func ownerOf(m *wirepb.Demand) fair.Owner {
	return fair.Owner{
		Tenant: yr.Tenant(m.GetTenant()), Account: m.GetAccount(), Priority: int(m.GetPriority()), Queue: string(m.GetQueue()),
	}
}

// HandleDemand takes a peer's demand, or its response to one of this node.
func (l *Ledger) HandleDemand(p *peers.Peer, m *wirepb.Demand) {
	if m.GetGroup() != nil {
		l.handleGroupDemand(p.Node, m, func() { p.Send(wire.Demand, 0, m) })
		return
	}
	c := NewClaim(ownerOf(m), m.GetOptions())
	if m.GetResponse() {
		l.handleResponse(p.Node, &c, m)
		return
	}
	if l.loop.Recovering() {
		return
	}
	c.Peer = p.Node
	c.Assigned, m.Response, m.Holders = true, true, l.describeHolders(c.Tenant)
	k := l.classOf(&c)
	k.expectedUntil, k.grant = l.loop.Now().Add(demandTTL), func() { p.Send(wire.Demand, 0, m) }
	l.planHandover(k)
	m.Planned = k.planned
	p.Send(wire.Demand, 0, m)
	m.Granted = true
	if c.IsFirstOfWorkload() && l.mayBorrow(&c) {
		k.grant()
	} else {
		l.grantIfReady(k)
	}
}

// grantIfReady informs a peer once no busy worker has to give way. That may be so from the start: workers with short
// calls are often idle for a moment, which the leader never learns.
func (l *Ledger) grantIfReady(k *class) {
	if k.grant != nil && (len(k.held) > 0 || !k.claim.dependsOnInstances()) {
		if victims, enough := l.victims(k); enough && len(victims) == 0 {
			k.grant()
		}
	}
}

func (l *Ledger) handleResponse(node yr.Node, c *Claim, m *wirepb.Demand) {
	maps.DeleteFunc(l.demands, func(_ classKey, d demand) bool { return l.loop.Since(d.at) > demandTTL })
	d := l.demands[c.demandKey()]
	d.planned = l.updated(d.planned, node, m.GetPlanned() && !m.GetGranted())
	d.granted = l.updated(d.granted, node, m.GetGranted())
	if m.GetGranted() {
		d.grantedAt = l.loop.Now()
	}
	d.holders, d.at = m.GetHolders(), l.loop.Now()
	l.demands[c.demandKey()] = d
	if !m.GetGranted() {
		return
	}
	for key, k := range l.queue.classes {
		if key.shape == c.Shape && key.owner.Account == c.Account {
			l.retry(k)
		}
	}
}

// TakeGrant returns a peer that holds resources for a claim, once, or "".
func (l *Ledger) TakeGrant(c *Claim) yr.Node {
	d, found := l.demands[c.demandKey()]
	if !found {
		return ""
	}
	c.grantedBy, d.granted = "", l.current(d.granted)
	if len(d.granted) > 0 {
		c.grantedBy, d.granted = d.granted[0].node, d.granted[1:]
	}
	l.demands[c.demandKey()] = d
	return c.grantedBy
}
