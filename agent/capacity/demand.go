package capacity

import (
	"maps"
	"time"

	"yr/agent/loop"
	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler/fair"
)

// Each node divides its own resources. When the cluster is full, the leader names a random node that is large enough,
// and the waiting node sends it a DEMAND. That node hands workers over as for its own work, and responds when it holds
// enough. The worker is then requested as usual.

// response is the last response of any peer to a demand.
type response struct {
	node    yr.Node // holds resources for the demand; "" if none does
	holders string
	at      time.Time
}

// demandKey is the key that a claim has on other nodes.
func (c *Claim) demandKey() classKey { return classKey{owner: c.Owner, shape: c.Shape} }

// SendDemand asks the node that the leader has named with a refusal, if any, to hand workers over.
func (l *Ledger) SendDemand(node yr.Node, c *Claim) { l.sendDemand(node, c, 5) }

// sendDemand waits briefly for the handshake of a new link, which shows whether the node knows the frame.
func (l *Ledger) sendDemand(node yr.Node, c *Claim, attempts int) {
	if node == "" || node == l.node.ID {
		return
	}
	if p := l.peers.Connect(node); p.SharesFairly() {
		p.Send(wire.Demand, 0, &wirepb.Demand{
			Tenant: string(c.Tenant), Account: c.Account, Priority: int64(c.Priority), Queue: []byte(c.Queue), Options: placementOptions(c.Options),
		})
	} else if !p.Greeted() && attempts > 0 {
		l.loop.After(loop.TickBusy, func() { l.sendDemand(node, c, attempts-1) })
	}
}

// HandleDemand takes a peer's demand, or its response to one of this node.
func (l *Ledger) HandleDemand(p *peers.Peer, m *wirepb.Demand) {
	c := NewClaim(fair.Owner{Tenant: yr.Tenant(m.GetTenant()), Account: m.GetAccount(), Priority: int(m.GetPriority()), Queue: string(m.GetQueue())}, m.GetOptions())
	if m.GetResponse() {
		l.handleResponse(p.Node, &c, m)
		return
	}
	if l.loop.Recovering() {
		return
	}
	c.Assigned, m.Response, m.Holders = true, true, l.describeHolders(c.Tenant)
	p.Send(wire.Demand, 0, m)
	m.Granted = true
	k := l.classOf(&c)
	k.expectedUntil, k.grant = l.loop.Now().Add(demandTTL), func() { p.Send(wire.Demand, 0, m) }
	l.planHandover(k)
	l.grantIfReady(k)
}

func (l *Ledger) grantIfReady(k *class) {
	if k.grant != nil && len(k.held) > 0 {
		if victims, enough := l.victims(k); enough && len(victims) == 0 {
			k.grant()
		}
	}
}

func (l *Ledger) handleResponse(node yr.Node, c *Claim, m *wirepb.Demand) {
	maps.DeleteFunc(l.responses, func(_ classKey, r response) bool { return l.loop.Since(r.at) > demandTTL })
	if !m.GetGranted() {
		if l.responses[c.demandKey()].node == "" {
			l.responses[c.demandKey()] = response{"", m.GetHolders(), l.loop.Now()}
		}
		return
	}
	l.responses[c.demandKey()] = response{node, m.GetHolders(), l.loop.Now()}
	for key, k := range l.queue.classes {
		if key.shape == c.Shape && key.owner.Account == c.Account {
			l.retry(k)
		}
	}
}

// TakeGrant returns a peer that holds resources for a claim, once, or "".
func (l *Ledger) TakeGrant(c *Claim) yr.Node {
	r := l.responses[c.demandKey()]
	if r.node == "" || l.loop.Since(r.at) > demandTTL {
		return ""
	}
	delete(l.responses, c.demandKey())
	return r.node
}
