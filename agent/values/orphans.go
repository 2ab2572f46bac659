package values

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// A key's primary notifies the value's node once when the key is rebound or deleted. That message is lost if either node crashes or is
// declared dead at that moment. The value would then leak, and block its node's drain. After every such event, a node therefore checks all
// its values with their primaries.

const (
	orphanBatch    = 256 // values that are checked at a time
	orphanInterval = 20 * time.Millisecond
)

// orphan is a value of this node that its key may no longer be bound to.
type orphan struct {
	object yr.ID
	key    []byte // full name
}

// orphanCheck is the progress of checking this node's values.
type orphanCheck struct {
	incarnations map[yr.Node][2]uint64 // Incarnation and Returned in the last slot map
	slotsLeft    yr.Slot               // the values of the slots below it are still to be checked
	suspects     []orphan
	inFlight     int

	wasUnreachable bool // this node, in the last slot map
}

// checkAfterLoss starts a check if a node of the last map is missing from m, has a new incarnation or had an outage.
func (n *Node[W]) checkAfterLoss(m *yr.SlotMap) {
	before, now := n.orphans.incarnations, make(map[yr.Node][2]uint64, len(m.Nodes))
	for i := range m.Nodes {
		if node := &m.Nodes[i]; node.ID != "" && !node.Unreachable() {
			now[node.ID] = [2]uint64{node.Incarnation, node.Returned}
		}
	}
	n.orphans.incarnations = now
	maps.DeleteFunc(before, func(node yr.Node, incarnation [2]uint64) bool { return now[node] == incarnation })
	if len(before) > 0 || before == nil || n.orphans.wasUnreachable {
		n.orphans.slotsLeft = yr.Slots
	}
	n.orphans.wasUnreachable = slices.ContainsFunc(m.Nodes, func(o yr.SlotNode) bool { return o.Tag == n.tag && o.Unreachable() })
}

// checkOrphans checks the next batch of values, and reports whether more remain. A value whose write has no response yet is checked
// later, so that it is not mistaken for an orphan.
func (n *Node[W]) checkOrphans() (more bool) {
	c := &n.orphans
	if c.slotsLeft > 0 && n.Objects().Kept() == 0 {
		c.slotsLeft = 0
	}
	for c.slotsLeft > 0 && len(c.suspects) < orphanBatch {
		c.slotsLeft--
		n.objects.eachLocationIn(c.slotsLeft, func(object yr.ID, r *keys.Record) {
			if !n.objects.staging[object] && !n.mayBeRecorded(object) {
				c.suspects = append(c.suspects, orphan{object, bytes.Clone(r.Extra)})
			}
		})
	}
	batch := c.suspects[:min(len(c.suspects), orphanBatch-c.inFlight)]
	c.suspects = c.suspects[len(batch):]
	var beingBound map[yr.ID]bool
	if len(batch) > 0 {
		beingBound = n.ObjectsBeingBound()
	}
	for _, o := range batch {
		if beingBound[o.object] {
			c.suspects = append(c.suspects, o)
			continue
		}
		c.inFlight++
		tenant, key := cutName(o.key)
		n.Stat(tenant, key, func(s *keys.Stat, err error) {
			c.inFlight--
			switch {
			case err != nil && !hasNoValue(err):
				c.suspects = append(c.suspects, o)
			case err != nil || s.Object != o.object && s.Second != o.object:
				n.Unbound(o.key, o.object)
			}
		})
	}
	return c.slotsLeft > 0 || len(c.suspects) > 0
}

// hasNoValue reports whether the error of a lookup proves that the key is bound to no object.
func hasNoValue(err error) bool {
	return yr.CodeOf(err) == yr.ObjectNotFound || yr.CodeOf(err) == yr.KeyLost
}

// Staging sets whether a value is exempt from the check, because its key is yet to be bound to it.
func (o *Objects[W]) Staging(object yr.ID, staging bool) {
	if staging {
		o.staging[object] = true
	} else {
		delete(o.staging, object)
	}
}
