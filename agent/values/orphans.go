package values

import (
	"bytes"
	"maps"
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// The home of a key tells a value's node once that the key has been rebound or deleted. That message is lost if
// either node crashes or is declared dead at that moment. The value would then occupy memory for good and keep its
// node from draining. So after every such event a node asks the homes about all its values.

const (
	orphanBatch = 256 // values that are checked at a time
	orphanPause = 20 * time.Millisecond
)

// orphan is a value of this node that its key may no longer be bound to.
type orphan struct {
	object yr.ID
	key    []byte // full name
}

// orphanCheck is the progress of checking this node's values.
type orphanCheck struct {
	incarnations map[yr.Node]uint64 // of the last slot map
	slotsLeft    yr.Slot            // the values of the slots below it are still to be checked
	suspects     []orphan
	asking       int
}

// checkAfterLoss starts a check if a node of the last map is missing from m or has a new incarnation.
func (n *Node[W]) checkAfterLoss(m *yr.SlotMap) {
	before, now := n.orphans.incarnations, make(map[yr.Node]uint64, len(m.Nodes))
	for i := range m.Nodes {
		if node := &m.Nodes[i]; node.ID != "" {
			now[node.ID] = node.Incarnation
		}
	}
	n.orphans.incarnations = now
	maps.DeleteFunc(before, func(node yr.Node, incarnation uint64) bool { return now[node] == incarnation })
	if len(before) > 0 || before == nil {
		n.orphans.slotsLeft = yr.Slots
	}
}

// checkOrphans asks about the next values, and reports whether more remain. A question follows this node's earlier
// writes of the key, so a value that is still being bound is found.
func (n *Node[W]) checkOrphans() (more bool) {
	c := &n.orphans
	if c.slotsLeft > 0 && n.Objects().Kept() == 0 {
		c.slotsLeft = 0
	}
	for c.slotsLeft > 0 && len(c.suspects) < orphanBatch {
		c.slotsLeft--
		n.objects.eachNoteOf(c.slotsLeft, func(object yr.ID, r *keys.Record) {
			if !n.objects.staging[object] {
				c.suspects = append(c.suspects, orphan{object, bytes.Clone(r.Extra)})
			}
		})
	}
	batch := c.suspects[:min(len(c.suspects), orphanBatch-c.asking)]
	c.suspects = c.suspects[len(batch):]
	c.asking += len(batch)
	for _, o := range batch {
		tenant, key := cutName(o.key)
		n.Get(&keys.Get{Tenant: tenant, Keys: [][]byte{key}}, func(found []keys.Found) {
			c.asking--
			switch f := &found[0]; {
			case f.Code != yr.OK && f.Code != yr.ObjectNotFound:
				c.suspects = append(c.suspects, o)
			case f.Object != o.object:
				n.Unbound(o.key, o.object)
			}
		})
	}
	return c.slotsLeft > 0 || len(c.suspects) > 0
}

// Staging says whether a value is being written to the second level before its key is bound to it.
func (o *Objects[W]) Staging(object yr.ID, staging bool) {
	if staging {
		o.staging[object] = true
	} else {
		delete(o.staging, object)
	}
}
