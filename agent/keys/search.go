package keys

// Large values whose node has failed. Before a home gives such a value up, it asks every member for a copy. A node that
// has one rebinds the key to it before it responds. The request is a STALE frame with a flag.

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Values are the large values and the copies on this node.
type Values interface {
	// Has reports whether an object that was made here still exists.
	Has(object yr.ID) bool
	// Adopt rebinds keys to this node's copies of the objects, if it has any. done is called now or later.
	Adopt(objects []Wanted, done func())
	// Replicate copies another node's value into a new object of this node. done is called later.
	Replicate(c *SecondCopy, done func(second yr.ID, err error))
}

// Wanted is an object that a home searches for.
type Wanted struct {
	Lost yr.ID // the object of the key
	Copy yr.ID // the object of which a copy is wanted: Lost, or one of its origins
}

const (
	staleSearch = 1 << 0 // flag of a STALE frame: the items are objects to look for

	// missing is a flag of a Record: no member has its bytes, but an unreachable node may return with them.
	missing = 1 << 3

	// SearchTimeout is how long a home waits for a member. By then a silent one has been declared unreachable.
	SearchTimeout = silence*time.Millisecond + time.Second
	// A step of an audit ends with the slot in which it has found auditValues values or has seen auditRecords records.
	auditValues  = 256
	auditRecords = 16 << 10
	// auditRetry is the time, in ms, between attempts to audit while this node has no authority.
	auditRetry = 100
)

// searchState belongs to a home.
type searchState struct {
	requests map[uint64]*searchRequest // by the number of their frame
	reported []Stray                   // values that readers did not find, for the next search
	readers  *recall                   // the responses to those readers

	changed  uint64 // the last map in which a member has appeared or disappeared, or a loss was accepted
	auditing bool
}

// searchRequest is a request to one node.
type searchRequest struct {
	to      *peer
	items   []byte
	timeout *deadline
	done    func(absent []byte, timedOut bool) // absent: the objects that were made on that node and are gone
}

// searchResult sums up the responses of all nodes.
type searchResult struct {
	absent   map[yr.ID]bool // objects that their own nodes no longer have
	timedOut bool           // a live member did not respond, so nothing may be given up
}

// needsCopy reports whether the value of a record is lost with its bytes. An unsaved write-through is rolled back instead.
func (n *Node) needsCopy(r *Record) bool {
	return inMemory(r.Object) && r.Flags&saved == 0 && !n.isWriteThrough(r.Mode)
}

// searchForReader searches for a value whose bytes a reader did not find. The current response waits.
func (n *Node) searchForReader(key []byte, r *Record) {
	s := &n.searches
	if s.readers == nil {
		s.readers = &recall{}
		n.then(func() {
			list, readers := s.reported, s.readers
			s.reported, s.readers = nil, nil
			n.searchCopies(list, func() { n.leases.settled(readers) })
		})
	}
	s.reported = append(s.reported, Stray{Key: bytes.Clone(key), Object: r.Object})
	n.replicas.promise.recalls = append(n.replicas.promise.recalls, s.readers)
}

// searchCopies asks all members for copies. A value without one is lost, unless any node is unreachable.
func (n *Node) searchCopies(list []Stray, done func()) {
	requests := map[*peer][]Stray{}
	for _, p := range n.seats.tags {
		requests[p] = list
	}
	members := n.searches.changed
	n.search(requests, func(result *searchResult) {
		lost, conclusive := uint64(0), !result.timedOut && n.authority() && n.searches.changed == members
		for _, v := range list {
			at := yr.SlotOf("", v.Key)
			if !conclusive || !n.slots[at].open || n.ownerMayHave(v.Object, result) {
				n.slots[at].audited = 0
			} else if r, ok := n.lookup(at, v.Key); ok && r.Object == v.Object && n.needsCopy(&r) {
				if n.promote(at, v.Key, &r, result.absent[v.Object]) {
					continue
				}
				if len(n.seats.unreachable) > 0 {
					n.setMissing(v.Key, true)
					continue
				}
				if n.giveUpValue(at, v.Key, &r) {
					lost++
				} else {
					n.slots[at].audited = 0
				}
			}
		}
		n.replicas.promise.forget()
		n.announceLostValues(lost)
		done()
	})
}

// ownerMayHave reports whether the node that made an object is a member, and has not said that the object is gone.
// It may have returned during the search, and then it was not asked.
func (n *Node) ownerMayHave(object yr.ID, result *searchResult) bool {
	owner := n.seats.tags[object.Tag()]
	return n.values != nil && owner != nil && !owner.dead && !result.absent[object]
}

// search sends each node its list.
func (n *Node) search(lists map[*peer][]Stray, done func(*searchResult)) {
	result, pending := &searchResult{absent: map[yr.ID]bool{}}, 1
	responded := func(items []byte, timedOut bool) {
		result.timedOut = result.timedOut || timedOut
		for len(items) > 0 {
			var i wire.KeyItem
			items = next(items, &i)
			result.absent[i.Object] = true
		}
		pending--
		if pending == 0 {
			n.then(func() { done(result) })
		}
	}
	for _, p := range n.seats.known {
		if len(lists[p]) > 0 && !p.dead && n.values != nil {
			pending++
			n.beginSearch(p, lists[p], responded)
		}
	}
	responded(nil, false)
}

func (n *Node) beginSearch(to *peer, list []Stray, done func(absent []byte, timedOut bool)) {
	var items []byte
	for _, v := range list {
		items = wire.AppendKeyItem(items, &wire.KeyItem{Object: v.Object})
		for origin := range n.replicas.originsOf(v.Object) {
			items = wire.AppendKeyItem(items, &wire.KeyItem{Object: origin, Key: v.Object[:]})
		}
	}
	n.leases.recalled++
	number := n.leases.recalled
	timeout := n.late.add(n.now+SearchTimeout.Milliseconds(), func() {
		delete(n.searches.requests, number)
		done(nil, true)
	})
	n.searches.requests[number] = &searchRequest{to, items, timeout, done}
	n.sendSearch(to, number, items)
}

func (n *Node) sendSearch(to *peer, number uint64, items []byte) {
	if to == n.self {
		n.handleSearch(to, number, items)
		return
	}
	n.cluster.Send(to.node, func(dst []byte) []byte {
		return wire.AppendHomeNote(dst, wire.KeyStale, staleSearch, number, n.seats.version(), items)
	})
}

// handleSearch adopts this node's copies of the objects, and responds with its own objects that are gone.
func (n *Node) handleSearch(from *peer, number uint64, items []byte) {
	var foreign []Wanted
	var absent []byte
	for len(items) > 0 {
		var i wire.KeyItem
		items = next(items, &i)
		if i.Object.Tag() != n.self.tag {
			wanted := Wanted{Lost: i.Object, Copy: i.Object}
			if len(i.Key) == yr.IDLen { // the item is an origin of that object
				wanted.Lost = yr.ID(i.Key)
			}
			foreign = append(foreign, wanted)
		} else if !n.values.Has(i.Object) {
			absent = wire.AppendKeyItem(absent, &i)
		}
	}
	epoch := from.epoch
	n.values.Adopt(foreign, func() {
		if from == n.self {
			n.endSearch(number, absent)
			n.settle()
		} else if from.epoch == epoch {
			n.cluster.Send(from.node, func(dst []byte) []byte {
				return wire.AppendHomeNote(dst, wire.KeyForgotten, 0, number, n.seats.version(), absent)
			})
		}
	})
}

func (n *Node) endSearch(number uint64, absent []byte) {
	if r := n.searches.requests[number]; r != nil {
		delete(n.searches.requests, number)
		n.late.remove(r.timeout)
		r.done(absent, false)
	}
}

// retrySearches repeats the requests to a node whose link was reset, or ends them if the node is dead.
func (n *Node) retrySearches(p *peer) {
	for _, number := range slices.Sorted(maps.Keys(n.searches.requests)) {
		switch r := n.searches.requests[number]; {
		case r.to != p:
		case p.dead:
			n.endSearch(number, nil)
		default:
			n.sendSearch(p, number, r.items)
		}
	}
}

// startAudit checks that the large values of this home's keys have survived the changes of the membership, so that a
// loss is reported before a reader meets it.
func (n *Node) startAudit(delay int64) {
	if n.values != nil && n.cluster != nil && !n.searches.auditing {
		n.searches.auditing = true
		n.late.add(n.now+delay, func() { n.then(n.auditStep) })
	}
}

func (n *Node) auditStep() {
	continueAfter := func(delay int64) {
		n.searches.auditing = false
		n.startAudit(delay)
	}
	if !n.authority() {
		continueAfter(auditRetry)
		return
	}
	suspects, progressed := n.nextSuspects()
	if !progressed {
		n.searches.auditing = false
		return
	}
	byOwner := map[*peer][]Stray{}
	for _, v := range suspects {
		owner := n.seats.tags[v.Object.Tag()]
		byOwner[owner] = append(byOwner[owner], v)
	}
	n.search(byOwner, func(result *searchResult) {
		var gone []Stray
		for _, v := range suspects {
			switch {
			case !n.ownerMayHave(v.Object, result):
				gone = append(gone, v)
			case result.timedOut:
				n.slots[yr.SlotOf("", v.Key)].audited = 0
			default:
				n.setMissing(v.Key, false)
			}
		}
		n.searchCopies(gone, func() { continueAfter(1) })
	})
}

// nextSuspects scans some slots for values whose node has left or restarted since the slot's last audit.
func (n *Node) nextSuspects() (suspects []Stray, progressed bool) {
	seen := 0
	for i := yr.Slot(0); i < yr.Slots && len(suspects) < auditValues && seen < auditRecords; i++ {
		s := &n.slots[i]
		if !s.open || s.audited >= n.searches.changed {
			continue
		}
		n.records.each(i, func(key []byte, r *Record) {
			seen++
			if n.isAcceptedLoss(key, r) {
				n.home.timers.arm(i, key, n.wall)
			}
			if !n.needsCopy(r) {
				return
			}
			owner := n.seats.tags[r.Object.Tag()]
			if owner == nil || owner.joined > s.audited || r.Flags&missing != 0 {
				suspects = append(suspects, Stray{Key: bytes.Clone(key), Object: r.Object})
			}
		})
		s.audited, progressed = n.seats.version(), true
	}
	return suspects, progressed
}

func (n *Node) setMissing(key []byte, is bool) {
	at := yr.SlotOf("", key)
	old, ok := n.records.table.Get(at, key)
	if was := old.Flags&missing != 0; !ok || !n.slots[at].open || was == is || isLostValue(&old) {
		return
	}
	r := ownRecord(&old)
	r.Flags ^= missing
	_ = n.rebind(at, key, &r) // without memory, the next reader or audit searches again
	n.replicas.promise.forget()
}
