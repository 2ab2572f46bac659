package stream

// The index behind the list of streams.

import (
	"cmp"
	"sort"

	"yr/pkg/listing"
	"yr/pkg/yr"
)

// The states of a stream in its list.
const (
	stateReady  = "ready"
	stateStuck  = "stuck"  // its disk takes nothing now
	stateBroken = "broken" // its stored elements do not fit into shared memory
)

// Filter selects streams. An empty field selects all.
type Filter struct {
	Name   string
	Tenant yr.Tenant
	State  string
}

func newIndex() *listing.Index[Filter, *Stream] {
	byName := func(a, b *Stream) int {
		return cmp.Or(cmp.Compare(a.key.Name, b.key.Name), cmp.Compare(a.key.Tenant, b.key.Tenant))
	}
	return listing.New(byName, func(s *Stream) []Filter {
		return []Filter{{}, {Tenant: s.key.Tenant}, {State: s.listedAs}, {Tenant: s.key.Tenant, State: s.listedAs}}
	})
}

// Views shows the first streams that live here, ordered by name and tenant, and counts all that the filter selects.
func (b *Broker) Views(node yr.Node, f Filter, limit int) (page []yr.StreamView, total int) {
	all := b.index.Select(Filter{Tenant: f.Tenant, State: f.State})
	if f.Name != "" {
		all = all[sort.Search(len(all), func(i int) bool { return all[i].key.Name >= f.Name }):]
		all = all[:sort.Search(len(all), func(i int) bool { return all[i].key.Name > f.Name })]
	}
	for _, s := range all[:min(limit, len(all))] {
		v := s.view()
		v.Node = node
		page = append(page, v)
	}
	return page, len(all)
}

func (s *Stream) status() (state, reason string) {
	switch {
	case len(s.unplaced) > 0:
		return stateBroken, noRoomToReplay
	case s.stuck != nil:
		return stateStuck, s.stuck.Error()
	}
	return stateReady, ""
}

// updateIndex must follow each change of what status reads.
func (s *Stream) updateIndex() {
	if state, _ := s.status(); state != s.listedAs && !s.gone {
		s.b.index.Remove(s)
		s.listedAs = state
		s.b.index.Add(s)
	}
}
