package slots

// A node's side of the slot map. The client of the leader and the simulation of keys both use it.

import (
	"maps"
	"slices"
	"time"

	"yr/master"
	"yr/pkg/yr"
)

// Follower has the map on which a node acts, its authority to do so, and its reports about replicas.
// It does no I/O and takes no lock. The zero value is ready to use.
type Follower struct {
	given *yr.SlotMap
	self  *yr.SlotNode // the entry of this incarnation in given, or nil

	acked   time.Time // when the last acknowledged heartbeat was sent
	version uint64    // of the leader's map then; the heartbeat extends the authority once that map is given
	outages uint64    // of this incarnation, by the same response
	lasting time.Time // the end of the authority

	reports map[yr.Slot]Report // that no map reflects yet
}

// Map returns the map on which the node acts, or nil.
func (f *Follower) Map() *yr.SlotMap { return f.given }

// Authority returns until when the node may decide about the slots of which it is the home.
func (f *Follower) Authority() time.Time { return f.lasting }

// Outages returns how often this incarnation was declared unreachable.
func (f *Follower) Outages() uint64 { return f.outages }

// LostAfter returns how long an acknowledged heartbeat lets the node act.
func (f *Follower) LostAfter() time.Duration {
	if f.self == nil {
		return master.LostAfter
	}
	return max(f.self.Timeouts.Unreachable, master.Silence) - master.StopMargin
}

// Registered begins an incarnation. A map that has it may have arrived before the leader's response.
func (f *Follower) Registered(node yr.Node, incarnation uint64) {
	f.EndAuthority()
	f.findSelf(node, incarnation)
}

// Acknowledged takes the leader's response to a heartbeat.
func (f *Follower) Acknowledged(sent time.Time, version, outages uint64) {
	f.acked, f.version, f.outages = sent, version, outages
	f.extend()
}

// EndAuthority is for an incarnation that is over, or about to be.
func (f *Follower) EndAuthority() { f.self, f.acked, f.lasting = nil, time.Time{}, time.Time{} }

// Give notes that the node acts on a map from now on.
func (f *Follower) Give(m *yr.SlotMap, node yr.Node, incarnation uint64) {
	f.given = m
	f.findSelf(node, incarnation)
	f.extend()
	maps.DeleteFunc(f.reports, func(slot yr.Slot, r Report) bool { return m.Since[slot] > r.Version })
}

// Report keeps a report about each of the slots until a map changes that slot.
func (f *Follower) Report(slots []yr.Slot, r Report) {
	if f.reports == nil {
		f.reports = make(map[yr.Slot]Report)
	}
	for _, r.Slot = range slots {
		f.reports[r.Slot] = r
	}
}

// Reports returns what the leader is to be told, in no order and without the node and its incarnation.
func (f *Follower) Reports() []Report { return slices.Collect(maps.Values(f.reports)) }

// extend lengthens the authority, unless the leader has a newer map, in which the slots may belong to another node.
// After an outage, the map that gives them away may not have been made yet.
func (f *Follower) extend() {
	if f.self != nil && f.self.Outages >= f.outages && f.given.Version >= f.version && !f.acked.IsZero() {
		f.lasting = f.acked.Add(f.LostAfter())
	}
}

func (f *Follower) findSelf(node yr.Node, incarnation uint64) {
	f.self = f.given.Member(node)
	if f.self == nil || f.self.Incarnation != incarnation || f.self.Unreachable() {
		f.self, f.lasting = nil, time.Time{}
	}
}
