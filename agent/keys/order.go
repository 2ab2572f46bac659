package keys

import "yr/pkg/yr"

// The requests of one node for one slot take effect in the order in which they were made. Links keep that order, but a
// home sends requests back while the slot is elsewhere, and the slot may return. Two rules keep a later request from
// overtaking one that was sent back:
//
//   - A home that has regained a slot also sends back every request that was made with a map from before that change.
//   - A sender whose map has changed a slot holds new requests until its earlier ones have their responses.

// requestOrder is a slot's state for these rules.
type requestOrder struct {
	inFlight  int32  // keys of this node's unanswered requests that hold later ones
	sentSince uint64 // the slot's SlotMap.Since when those requests were sent

	returned  bool   // this node may have sent requests back since it last became the home
	oldestMap uint64 // as the home, it sends back requests that were made with an older map
}

// becomeHome is called when this node becomes the home. since is the slot's SlotMap.Since.
func (o *requestOrder) becomeHome(since uint64) {
	if o.returned {
		o.returned, o.oldestMap = false, since
	}
}

// holdsLaterRequests is false for a request whose response may depend on later ones: a read that waits for a key, a
// latch, and a report of lost bytes, which waits until the nodes with copies have rebound their keys.
func (q *question) holdsLaterRequests() bool { return !q.waits && !q.endsSave() }

// endsSave reports whether a request can end the wait for a write-through. It names a version, so it needs no order.
func (q *question) endsSave() bool { return q.What == uint8(Lost) || q.What == askSaved }

// mayOvertake reports whether a request can go ahead of earlier ones, which may be waiting for it at the home.
func (as *asking) mayOvertake(q *question, at yr.Slot) bool {
	s := &as.slots[at]
	return q.endsSave() && s.home != nil && !s.home.dead && as.seats.isMember && s.toward == s.home
}

// mustPark reports whether a request for a slot has to wait for earlier requests, or for another home.
func (as *asking) mustPark(at yr.Slot) bool {
	s := &as.slots[at]
	if s.home == nil || s.home.dead || s.parked > 0 || !as.seats.isMember {
		return true
	}
	homeChanged := s.flying > 0 && s.toward != s.home
	mayHaveReturned := s.order.inFlight > 0 && s.order.sentSince != as.seats.since(at)
	return homeChanged || mayHaveReturned
}

// since returns the version of the map that last changed a slot.
func (t *seats) since(at yr.Slot) uint64 {
	if t.slots == nil {
		return 0
	}
	return t.slots.Since[at]
}
