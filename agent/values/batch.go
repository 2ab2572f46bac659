package values

// Reads of many values. All values of a response are in memory at once, so a read that is larger than memory is refused,
// and large reads take turns. A read fetches a few values at a time, and stops when its client has left.

import (
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
	"yr/store"
)

const (
	// maxFetches is how many values one read fetches at a time.
	maxFetches = 64
	// A read of several values that need more than 1/batchShare of memory waits until the other such reads leave it room
	// within half of the memory. That share also bounds the bytes that one read has in flight.
	batchShare = 8
	// stallTimeout separates the checks whether such a read still finds room for its values.
	stallTimeout = 2 * time.Second
)

// batches are the large reads.
type batches[W any] struct {
	bytes   uint64 // of those that are fetching
	waiting []*Read[W]
}

// memoryNeeded returns the bytes of the distinct large values of a read.
func (r *Read[W]) memoryNeeded() (bytes uint64) {
	seen := make(map[string]bool, len(r.values))
	for i := range r.values {
		if v := &r.values[i]; (v.stored || !v.id.IsZero()) && !seen[string(r.Keys[i])] {
			seen[string(r.Keys[i])], bytes = true, bytes+v.size
		}
	}
	return bytes
}

// admit reports whether a read of about size bytes may fetch now. Otherwise the read was refused, or waits for its turn.
func (n *Node[W]) admit(r *Read[W], size uint64) bool {
	capacity, b := n.Objects().host.Capacity(), &n.batches
	if size <= capacity/batchShare || len(r.values) == 1 {
		return true
	}
	size = r.memoryNeeded()
	switch {
	case size > capacity:
		n.fail(r, yr.StoreFull)
		return false
	case r.reserved > 0:
		n.watch(r)
		return true
	}
	r.reserved = size
	if len(b.waiting) == 0 && b.fits(size, capacity) {
		b.bytes += size
		n.watch(r)
		return true
	}
	n.release(r)
	b.waiting = append(b.waiting, r)
	return false
}

func (b *batches[W]) fits(size, capacity uint64) bool {
	return b.bytes == 0 || b.bytes+size <= capacity/2
}

// watch fails a large read that has stalled for lack of memory, which others may be waiting for too.
func (n *Node[W]) watch(r *Read[W]) {
	next, waits := r.next, r.waits
	n.host.Later(stallTimeout, func() {
		switch stalled := r.waits > 0 && r.next == next && r.waits == waits; {
		case r.responded:
		case stalled && n.Objects().host.Exhausted():
			n.fail(r, yr.StoreFull)
		default:
			n.watch(r)
		}
	})
}

// endTurn lets the next large reads begin. They look their keys up again.
func (n *Node[W]) endTurn(r *Read[W]) {
	if r.reserved == 0 {
		return
	}
	b := &n.batches
	b.bytes, r.reserved = b.bytes-r.reserved, 0
	for len(b.waiting) > 0 && b.fits(b.waiting[0].reserved, n.Objects().host.Capacity()) {
		next := b.waiting[0]
		b.waiting, b.bytes = b.waiting[1:], b.bytes+next.reserved
		n.host.Later(0, func() {
			get := &keys.Get{Tenant: next.Tenant, Session: next.Session, Keys: next.Keys}
			n.Get(get, func(found []keys.Found) { n.found(next, found) })
		})
	}
}

// gather fetches the values that are not local, and then responds. All objects are held until then.
func (n *Node[W]) gather(r *Read[W]) {
	r.next, r.cause = 0, nil
	n.fetchMore(r)
}

func (n *Node[W]) fetchMore(r *Read[W]) {
	window := n.Objects().host.Capacity() / batchShare
	abandoned := len(r.values) > 1 && (r.noMemory || r.Reader.Gone())
	for ; !abandoned && r.next < len(r.values) && r.waits < maxFetches && r.inFlight <= window; r.next++ {
		n.fetchValue(r, r.next)
	}
	switch {
	case r.waits > 0:
	case abandoned && r.noMemory:
		n.fail(r, yr.StoreFull)
	case abandoned:
		n.fail(r, yr.DeadlineExceeded)
	default:
		n.gathered(r)
	}
}

// fetchValue starts to load or fetch one value, if that is needed.
func (n *Node[W]) fetchValue(r *Read[W], i int) {
	v := &r.values[i]
	size := v.size
	arrived := func(err error) {
		if r.responded {
			return
		}
		if v.stored {
			v.Code = yr.CodeOf(err)
		} else if err != nil {
			r.cause = err
		}
		r.noMemory = r.noMemory || yr.CodeOf(err) == yr.StoreFull
		r.waits, r.inFlight = r.waits-1, r.inFlight-size
		n.fetchMore(r)
	}
	switch {
	case v.stored:
		n.reload(r.Tenant, r.Keys[i], v.version, arrived)
	case v.Object == nil || !v.fetchable() || n.isOutOfReach(v.id):
		return
	default:
		n.Objects().names.Assign(v.Object, keys.TenantOf(FullName(nil, r.Tenant, nil)))
		v.tried = v.Object.State == store.Ready
		if !n.fetch(v.Object, arrived) {
			return
		}
	}
	r.waits, r.inFlight = r.waits+1, r.inFlight+size
}

// fail responds with one code for all keys.
func (n *Node[W]) fail(r *Read[W], code yr.Code) {
	n.release(r)
	for i := range r.values {
		r.values[i] = Value[W]{Code: code}
	}
	n.respond(r)
}

// release lets go of the objects that a read holds.
func (n *Node[W]) release(r *Read[W]) {
	for i := range r.values {
		if v := &r.values[i]; v.Object != nil {
			n.Objects().names.Unhold(v.Object)
			v.Object = nil
		}
	}
}
