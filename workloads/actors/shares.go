package actors

// Tenants' shares of the stored messages, and of the deliveries that a node runs at once. All needs outbox.mu.

import (
	"strings"

	"yr/pkg/share"
	"yr/pkg/yr"
)

// systemCount is the number of stored messages of one system, and the tenant for which the meter counts them.
type systemCount struct {
	tenant   yr.Tenant
	messages int64
}

// outboxShares is what an outbox knows of tenants.
type outboxShares struct {
	meter   *share.Meter
	systems map[string]systemCount
	sending map[yr.Tenant]int              // deliveries in progress
	parked  map[yr.Tenant][]*deliveryQueue // ready, but waiting for one of those deliveries to end
}

func firstTenant(users []yr.Tenant) yr.Tenant {
	if len(users) == 0 {
		return yr.DefaultTenant
	}
	return users[0]
}

func (o *outbox) tenantOf(system string) yr.Tenant {
	return firstTenant(o.a.catalog.Load().systemTenants[system])
}

// payerOf returns the tenant whose share a message needs. It needs no lock.
func (o *outbox) payerOf(m *Message) yr.Tenant {
	if m.published() {
		return firstTenant(o.a.catalog.Load().topicTenants[m.Topic])
	}
	return o.tenantOf(m.To.System)
}

// countKey counts a record of the outbox that is added or removed.
func (o *outbox) countKey(key string, delta int64) {
	_, rest, _ := strings.Cut(strings.TrimPrefix(key, outboxPrefix), "/")
	o.count(actorOf(rest, "").System, delta)
}

// count also moves a system's messages to its present tenant, because the catalog may learn of a system after them.
func (o *outbox) count(system string, delta int64) {
	s := &o.shares
	old := s.systems[system]
	now := systemCount{o.tenantOf(system), old.messages + delta}
	s.meter.Add(old.tenant, -old.messages)
	s.meter.Add(now.tenant, now.messages)
	s.systems[system] = now
	if now.messages == 0 {
		delete(s.systems, system)
	}
}

// beginDelivery parks a queue and returns false if its tenant has its share of the senders.
func (o *outbox) beginDelivery(tenant yr.Tenant, q *deliveryQueue) bool {
	s, others := &o.shares, 0
	for other, n := range s.sending {
		if other != tenant {
			others += n
		}
	}
	if int64(s.sending[tenant]) >= share.Default(maxSenders, int64(others)) && o.a.opt.Shares.HasDefault(tenant) {
		s.parked[tenant] = append(s.parked[tenant], q)
		return false
	}
	s.sending[tenant]++
	return true
}

func (o *outbox) endDelivery(tenant yr.Tenant) {
	s := &o.shares
	s.sending[tenant]--
	if parked := s.parked[tenant]; len(parked) > 0 {
		o.ready, s.parked[tenant] = append(o.ready, parked[0]), parked[1:]
	}
}
