package stream

import (
	"maps"
	"slices"

	"yr/pkg/yr"
)

// Usage returns the bytes that all streams hold, and the stream that holds the most.
func (b *Broker) Usage() (total uint64, largest Key, size uint64) {
	for k, s := range b.streams {
		if s.replication == nil && s.used > size {
			largest, size = k, s.used
		}
	}
	return b.used, largest, size
}

func (s *Stream) view() yr.StreamView {
	v := yr.StreamView{
		Name: s.key.Name, Tenant: s.key.Tenant, Producers: len(s.producers), Consumers: s.b.Consumers(s.key),
		Held: yr.Elements{N: s.last - s.given, Bytes: s.used - min(s.used, 4*(s.last-s.given))}, Flow: s.flow,
		Subscriptions: make([]yr.SubscriptionView, 0, len(s.consumers)),
	}
	if c := s.config; c != nil {
		v.MaxBytes, v.PageSize, v.Retain, v.CleanUp, v.Durable = s.most(), c.Page, c.Retain, c.CleanUp, c.Durable
	}
	if r := s.replication; r != nil {
		v.Replicated, v.Held = true, yr.Elements{N: s.shown - s.given}
		if v.Held.N > 0 {
			v.Held.Bytes = r.written - r.freed
		}
	}
	v.State, v.Reason = s.status()
	for _, name := range slices.Sorted(maps.Keys(s.consumers)) {
		c := s.consumers[name]
		u := yr.SubscriptionView{Name: name, Acked: c.acked, Lag: s.shown - c.acked, Unread: s.shown - c.sent, Persistent: c.isPersistent()}
		if c.peer != nil {
			u.Node = c.peer.Node()
		}
		v.Lag = max(v.Lag, u.Lag)
		v.Subscriptions = append(v.Subscriptions, u)
	}
	return v
}
