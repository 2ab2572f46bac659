package stream

import (
	"maps"
	"math/rand/v2"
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

// newID returns a number that distinguishes a stream from earlier ones of its name, whose elements had the same IDs.
func newID() uint64 { return rand.Uint64() | 1 } //nolint:gosec // no secret

// ID returns the result of newID for a stream.
func (b *Broker) ID(k Key) (uint64, error) {
	s := b.streams[k]
	if s == nil {
		return 0, yr.E("ask about stream "+k.Name, yr.ObjectNotFound, "there is no such stream")
	}
	return s.id, nil
}

// Lag returns the number of elements that a subscription has not acknowledged.
func (b *Broker) Lag(k Key, subscription string) (uint64, error) {
	s := b.streams[k]
	if s == nil || s.consumers[subscription] == nil {
		return 0, yr.E("ask about stream "+k.Name, yr.ObjectNotFound, "it has no subscription %q", subscription)
	}
	return s.shown - s.consumers[subscription].acked, nil
}
