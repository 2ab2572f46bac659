package keys

import (
	"bytes"

	"yr/pkg/yr"
)

// A key that the second level has must go there too, also if its home dies first: else it would be
// back after a restart. So a tombstone stands in the table until then. That is a record which has
// long expired, which makes any home that has it remove it again.

// longAgo is when a tombstone has expired.
const longAgo = 1

// deletion is what the second level has yet to delete of a key.
type deletion struct {
	recall  // answers that wait for it
	upTo    uint64
	running int // requests
}

// remove unbinds a key for good.
func (n *Node) remove(slot yr.Slot, key []byte, r *Record) {
	if r.Expires == longAgo {
		if d := n.home.deletions[string(key)]; d != nil && d.upTo >= r.Version {
			n.replicas.promise.recalls = append(n.replicas.promise.recalls, &d.recall)
		} else {
			n.deleteStored(slot, key, r.Version)
		}
		return
	}
	object, nested, durable := r.Object, bytes.Clone(r.Extra), n.durable(r.Mode)
	tombstone := Record{
		Version: max(r.Version, n.records.nextVersion()-1), // above what was rolled back, and saved all the same
		Expires: longAgo, Mode: r.Mode, Consistency: r.Consistency, Flags: saved, Object: storedOnly,
	}
	expiredThereToo := r.Flags&saved != 0 && r.Expires != 0 && r.Expires <= n.now
	if !durable || expiredThereToo || n.rebind(slot, key, &tombstone) != nil {
		n.records.table.Delete(slot, key)
		n.replicas.tell(slot, copyDelete, key, nil)
		n.leases.recall(slot, key, tombstone.Consistency)
	}
	n.records.release(object, key)
	if durable {
		n.deleteStored(slot, key, tombstone.Version)
	}
	if len(nested) > 0 {
		n.embrace(askUnhold, key, nested)
	}
}

// deleteStored removes versions of a key from the second level, and then their tombstone. The present answer waits for it.
func (n *Node) deleteStored(slot yr.Slot, key []byte, upTo uint64) {
	d, key := n.home.deletions[string(key)], bytes.Clone(key)
	if d == nil {
		d = &deletion{}
		n.home.deletions[string(key)] = d
	}
	d.upTo, d.running = max(d.upTo, upTo), d.running+1
	n.replicas.promise.recalls = append(n.replicas.promise.recalls, &d.recall)
	n.secondLevel.Delete(key, d.upTo, func() { n.deleted(slot, key, d) })
}

func (n *Node) deleted(slot yr.Slot, key []byte, d *deletion) {
	if d.running--; d.running > 0 {
		return
	}
	n.turn()
	delete(n.home.deletions, string(key))
	switch r, ok := n.records.table.Get(slot, key); {
	case !ok || r.Expires != longAgo:
	case r.Version <= d.upTo && n.slots[slot].open && n.authority():
		n.records.table.Delete(slot, key)
		n.replicas.tell(slot, copyDelete, key, nil)
		n.replicas.promise.forget() // a replica that misses this has the tombstone
	default:
		n.home.timers.arm(slot, key, n.now)
	}
	n.readAgain(key)
	n.leases.settled(&d.recall)
	n.settle()
}
