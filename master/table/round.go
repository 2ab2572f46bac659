package table

// One round of planning the slot map. The leader's service and the simulation of keys both use it.

import (
	"yr/master/slots"
	"yr/pkg/yr"
)

// maxSlotReports bounds the reports of one round. Nodes repeat those that a map does not reflect.
const maxSlotReports = 64 << 10

// Round has the inputs of the next slot map. The zero value is an open round.
//
// Its owner adds reports and confirmations, calls Table.CloseRound and Plan, and stores the map with the planner's
// fallbacks. Only then may nodes get the map, and the answers to their confirmations.
type Round struct {
	reports   []slots.Report
	groups    []yr.KeyGroupChange
	confirmed map[yr.Node]uint64 // the version of the newest map that each node has confirmed

	// CloseRound copies these from the table, so that Plan needs no lock. See slots.Planner.
	members []yr.SlotNode
	blank   map[yr.Node]bool

	previous *yr.SlotMap // the map on which the confirmations took effect
}

// Report adds what the home of a slot says about its replica.
func (r *Round) Report(report slots.Report) {
	if len(r.reports) < maxSlotReports {
		r.reports = append(r.reports, report)
	}
}

// ChangeGroups adds a request about the groups of replicated keys.
func (r *Round) ChangeGroups(change yr.KeyGroupChange) { r.groups = append(r.groups, change) }

// Confirm adds that a node is about to act on a map that leaves it the only copy of a slot (see slots.MustConfirm).
func (t *Table) Confirm(r *Round, node yr.Node, incarnation, version uint64) error {
	if !t.Alive(node, incarnation) {
		return yr.E("confirm the slot map", yr.Communication, "node %s was declared unreachable or dead", node)
	}
	if r.confirmed == nil {
		r.confirmed = make(map[yr.Node]uint64)
	}
	r.confirmed[node] = max(r.confirmed[node], version)
	return nil
}

// CloseRound gives a round the present members. Later reports and confirmations belong to the next round.
func (t *Table) CloseRound(r *Round) {
	r.members, r.blank = t.Members(), make(map[yr.Node]bool)
	for _, member := range r.members {
		if t.nodes[member.ID].Blank {
			r.blank[member.ID] = true
		}
	}
}

// Members returns the number of members in a closed round.
func (r *Round) Members() int { return len(r.members) }

// Plan returns the map that follows last, which may be nil. changed is false if that map says nothing new.
func (r *Round) Plan(p *slots.Planner, last *yr.SlotMap, minVersion uint64) (next *yr.SlotMap, changed bool) {
	p.Blank = r.blank
	r.previous = last
	for node, version := range r.confirmed {
		p.Fallbacks.Confirm(last, node, version)
	}
	if last != nil {
		minVersion = max(minVersion, last.Version+1)
	}
	next, changed = p.Next(last, minVersion, r.members, r.reports)
	groupsChanged := slots.ChangeGroups(next, r.groups)
	return next, changed || groupsChanged
}

// MayAct is the answer to a confirmation in a round that has been planned and stored.
func (r *Round) MayAct(node yr.Node, version uint64) error {
	if r.previous != nil && slots.HadOutageAfter(r.previous, node, version) {
		return yr.E("confirm the slot map", yr.Communication, "node %s has been unreachable since that map", node)
	}
	return nil
}
