package values

import (
	"bytes"
	"slices"
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
	"yr/store"
)

// Value is the result of reading one key: inline bytes, a local object, or an error code.
type Value[W any] struct {
	Small  []byte
	Object *store.Name[W] // nil for a small value
	Code   yr.Code
	Tier   Tier // where the read found it first

	id      yr.ID // of the object, which may not be here
	version uint64
	size    uint64
	tried   bool // a fetch of the bytes was attempted
	stored  bool // only the second level has it
}

// Reader receives the result of a Read.
type Reader[W any] interface {
	// Answer receives the values in key order. They are valid only during the call. If any is an object, the router's lock is held.
	Answer(values []Value[W])
	// Gone reports whether the client has stopped waiting.
	Gone() bool
	// Slow is called if fetching the values may take seconds. See Read.InProgress.
	Slow()
}

// Read is a request for the values of keys.
type Read[W any] struct {
	Tenant   yr.Tenant
	Session  yr.ID
	Keys     [][]byte
	Deadline time.Time // wait for missing keys until then; zero: do not wait
	Reader   Reader[W]

	values    []Value[W]
	until     time.Time // the deadline for retrying values that have moved
	due       time.Time // the expected end of a slow read
	waits     int       // pending fetches and loads
	cause     error     // the error of a failed fetch
	responded bool

	next     int    // index of the next value to fetch
	inFlight uint64 // bytes of the pending fetches and loads
	reserved uint64 // bytes that it counts for in batches
	noMemory bool   // a value has found no room
}

const (
	// readRetryTimeout is how long a read retries values that keep moving.
	readRetryTimeout = time.Minute
	// readRetryDelay is the wait before retrying an unresponsive node.
	readRetryDelay = 100 * time.Millisecond
	// slowestRate is the lowest expected throughput of a disk or network, in bytes per second.
	slowestRate = 10_000_000
)

// InProgress reports whether a slow read is still worth waiting for.
func (r *Read[W]) InProgress(now time.Time) bool { return !r.responded && now.Before(r.due) }

// Read responds to a request once all its values are local, and reports whether that has already happened. In either case, the caller may
// reuse the request's slices after the critical section.
//
// hot: every read of keys.
func (n *Node[W]) Read(r *Read[W]) bool {
	r.until = n.host.Now().Add(readRetryTimeout)
	n.Get(&keys.Get{Tenant: r.Tenant, Session: r.Session, Keys: r.Keys, Deadline: r.Deadline}, func(found []keys.Found) { n.found(r, found) })
	if !r.responded {
		r.Keys = cloneKeys(r.Keys)
	}
	return r.responded
}

func cloneKeys(list [][]byte) [][]byte {
	all := bytes.Join(list, nil)
	own := make([][]byte, len(list))
	for i, key := range list {
		own[i], all = all[:len(key):len(key)], all[len(key):]
	}
	return own
}

// found continues a read once the keys' bindings are known.
//
// hot: every read of keys.
func (n *Node[W]) found(r *Read[W], found []keys.Found) {
	r.values = slices.Grow(n.values[:0], len(found))[:len(found)]
	n.values = nil // the response may reenter this function
	here := true
	for i := range found {
		v := &r.values[i]
		n.fill(v, &found[i])
		here = here && !v.stored && (v.id.IsZero() || v.Object != nil && v.Object.State == store.Ready && v.Object.Value.Kind != store.Away)
	}
	if here {
		n.respond(r)
		clear(r.values)
		n.values = r.values
		return
	}
	size := uint64(0)
	for i := range r.values {
		n.hold(&r.values[i])
		size += found[i].Size
	}
	if takes := time.Duration(size/slowestRate) * time.Second; takes > 0 {
		r.due = n.host.Now().Add(takes)
		r.until = r.due.Add(readRetryTimeout)
		r.Reader.Slow()
	}
	if n.admit(r, size) {
		n.gather(r)
	}
}

// fill sets v from a key's binding, borrowing the object if it is remote.
//
// hot: every key that is read.
func (n *Node[W]) fill(v *Value[W], f *keys.Found) {
	*v = Value[W]{}
	v.Small, v.id, v.version, v.Code, v.stored = f.Value, f.Object, f.Version, f.Code, f.Stored
	if !f.Object.IsZero() && f.Object != keys.Withdrawn && !n.isOutOfReach(f.Object) {
		v.Object = n.Objects().host.Borrow(v.id)
	}
	v.size, v.Tier = f.Size, tierOf(v)
}

// hold keeps a value valid beyond the current critical section.
func (n *Node[W]) hold(v *Value[W]) {
	v.Small = bytes.Clone(v.Small)
	if v.Object != nil {
		n.Objects().names.Hold(v.Object)
	}
}

func (n *Node[W]) respond(r *Read[W]) {
	r.responded = true
	r.Reader.Answer(r.values)
	n.endTurn(r)
}

// fetchable reports whether a fetch could still bring the object's bytes here.
func (v *Value[W]) fetchable() bool {
	o := v.Object
	return o.State == store.Pending || o.State == store.Ready && o.Value.Kind == store.Away && !v.tried
}

// gathered continues a read after all fetches have completed or failed.
func (n *Node[W]) gathered(r *Read[W]) {
	n.host.Lock()
	var lost []int
	for i := range r.values {
		v := &r.values[i]
		switch o := v.Object; {
		case v.stored && v.Code == yr.OK:
			lost = append(lost, i) // reloaded, so read it again
		case v.id.IsZero():
		case n.isOutOfReach(v.id):
			v.Code = yr.Unavailable
			lost = append(lost, i)
		case o == nil:
			v.Code = yr.ObjectNotFound
			lost = append(lost, i)
		case o.State == store.Failed:
			v.Code = o.Value.Code
			lost = append(lost, i)
		case v.fetchable():
			n.gather(r)
			return
		case o.Value.Kind == store.Away && r.cause == nil: // it has left memory again, or an earlier fetch failed
			lost = append(lost, i)
		case o.Value.Kind == store.Away:
			v.Code = yr.CodeOf(r.cause)
		}
	}
	if len(lost) > 0 && n.host.Now().Before(r.until) && !r.Reader.Gone() {
		n.reread(r, lost)
		return
	}
	for _, i := range lost {
		if v := &r.values[i]; v.Code == yr.OK || v.id == keys.Withdrawn { // must not look like an empty or missing value
			v.Code = yr.DeadlineExceeded
		}
	}
	n.respond(r)
	n.release(r)
}

// reread looks up the keys whose objects were unavailable. Usually they were rebound during the fetch. If instead the value was lost
// with its node, the primary has the key rebound to a copy, rolls it back, or deletes it.
func (n *Node[W]) reread(r *Read[W], lost []int) {
	var gone keys.Names
	list, reloaded := make([][]byte, len(lost)), true
	for j, i := range lost {
		v := &r.values[i]
		list[j], reloaded = bytes.Clone(r.Keys[i]), reloaded && v.stored // the frame's buffer may be reused before the retry
		if v.Code == yr.ObjectNotFound || v.Code == yr.Unavailable {
			gone.Keys, gone.Versions = append(gone.Keys, list[j]), append(gone.Versions, v.version)
		}
		if v.Object != nil {
			n.Objects().names.Unhold(v.Object) // a failed object is not fetched again while it is held
			v.Object = nil
		}
	}
	began := n.host.Now()
	read := func() {
		n.Get(&keys.Get{Tenant: r.Tenant, Session: r.Session, Keys: list}, func(found []keys.Found) {
			// If the key is unchanged after so long, a node that may have a copy does not respond to the primary.
			timedOut := n.host.Now().Sub(began) >= keys.SearchTimeout-time.Millisecond
			for j, i := range lost {
				v := &r.values[i]
				switch unchanged := v.id == found[j].Object; {
				case unchanged && v.Code == yr.Unavailable && n.isOutOfReach(v.id):
					*v = Value[W]{Code: yr.Unavailable}
				case unchanged && v.Code == yr.ObjectNotFound && timedOut:
					*v = Value[W]{Code: yr.DeadlineExceeded}
				default:
					tier := v.Tier
					n.fill(v, &found[j])
					v.Tier = tier
					n.hold(v)
				}
			}
			n.gather(r)
		})
	}
	switch {
	case len(gone.Keys) > 0:
		n.endTurn(r) // the search may wait for an unresponsive node
		gone.What, gone.Tenant, gone.Session = keys.Lost, r.Tenant, r.Session
		n.Names(&gone, func([]keys.Outcome, error) { read() })
	case reloaded:
		read()
	default:
		n.host.Later(readRetryDelay, read)
	}
}
