package admission

// Which requests a node accepts. That depends only on the bytes that cannot leave shared memory: values of keys that are
// not spilled, tables, streams, and the objects of which programs have views. All other bytes are in the way only for a
// time, so a file may stand in for them.

import "yr/store"

// neverFits reports whether a request is too large even for an empty node.
func (q *Queue) neverFits(r *Request) bool {
	capacity, share := q.host.Limits(r.Tenant)
	isNew := r.Need == store.ToWrite || r.Need == store.ToFinish
	return r.Size > capacity || isNew && r.Size > share
}

func (q *Queue) mayUseFile(r *Request) bool {
	capacity, share := q.host.Limits(r.Tenant)
	all, ofTenant := q.host.Fixed(r.Tenant)
	if hasShare := share < capacity && r.Need != store.ToKeep; !hasShare {
		return accepts(r, all, capacity)
	}
	// What other tenants have fixed does not count against a tenant's first half of the memory.
	isGuaranteed := accepts(r, ofTenant, min(share, capacity/2))
	return isGuaranteed || accepts(r, ofTenant, share) && accepts(r, all, capacity)
}

// accepts reports whether a limit allows a request beside the fixed bytes. Reads go further than writes, so that accepted
// data can be read. Results go further than reads, because their calls have run. Both have a bound only because a
// program could keep views of them without end.
func accepts(r *Request, fixed, limit uint64) bool {
	switch r.Need {
	case store.ToRead:
		return fixed <= limit+limit/4
	case store.ToFinish:
		return fixed <= 2*limit
	default:
		return fixed+r.Size <= limit
	}
}
