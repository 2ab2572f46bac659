package keys

import (
	"iter"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// When a node takes a value over from its copy, the value becomes a new object. Other nodes' copies of the former object,
// its origin, still have the right bytes. Homes and replicas remember origins so that those nodes stay replicas.

const (
	originTTL  = 600_000 // how long an origin is remembered, in ms
	maxOrigins = 8       // how many takeovers in a row a copy outlasts
)

func (rp *replicator) noteOrigin(object, origin yr.ID) {
	if _, known := rp.origins[object]; !known {
		rp.origins[object] = origin
		rp.late.add(rp.now+originTTL, func() { delete(rp.origins, object) })
	}
}

// originsOf yields the former objects that had the same bytes as an object, the latest first.
func (rp *replicator) originsOf(object yr.ID) iter.Seq[yr.ID] {
	return func(yield func(yr.ID) bool) {
		origin, ok := rp.origins[object]
		for i := 0; i < maxOrigins && ok && yield(origin); i++ {
			origin, ok = rp.origins[origin]
		}
	}
}

// originItems returns the items of a COPY frame that tell a replica the origins of an object.
func (rp *replicator) originItems(at yr.Slot, object yr.ID) (items []*wire.KeyItem) {
	for origin := range rp.originsOf(object) {
		items = append(items, &wire.KeyItem{Code: copyOrigin, Index: uint32(at), Object: object, Key: origin[:]})
		object = origin
	}
	return items
}

// tellOrigin records an object's origin here and at the replica of its slot.
func (rp *replicator) tellOrigin(at yr.Slot, object, origin yr.ID) {
	rp.noteOrigin(object, origin)
	if s := &rp.slots[at]; s.replicated() {
		rp.copyChange(s, rp.originItems(at, object)[0])
	}
}
